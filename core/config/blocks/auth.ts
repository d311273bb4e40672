/**
 * Declares the settings of `auth`: credentials, and what each may do for which tenants. The block
 * is a lokits extension. Without it, requests are not authenticated.
 */
import { type KeyDefinition, setting, under, withFlagPrefix } from "../key-definition.ts";

const flagged = withFlagPrefix("auth.");
const jwtSetting = withFlagPrefix("auth.jwt.");
const oidcSetting = withFlagPrefix("auth.oidc.");

const TENANT_LIST = "tenants by id, `*` for all";

/** The permissions of a credential. */
const GRANTS: readonly KeyDefinition[] = [
  setting("read", "strings", {
    description: `Read permission: ${TENANT_LIST}`,
  }),
  setting("write", "strings", {
    description: `Write permission: ${TENANT_LIST}`,
  }),
  setting("admin", "strings", {
    description: `Permission to change rules and delete requests: ${TENANT_LIST}, which also allows operator routes`,
  }),
  setting("selectors", "strings", {
    description:
      'Limits reads to the streams that match any of these selectors, such as `{namespace="shop"}`',
  }),
  setting("rule_namespaces", "strings", {
    description:
      "Namespaces whose rules may be changed in the tenants of `read`; `selectors` limit those rules",
  }),
  setting("default_tenant", "string", {
    description: "Tenant of requests without `X-Scope-OrgID`; by default the only tenant listed",
  }),
];

const USER: readonly KeyDefinition[] = [
  setting("name", "string", { description: "User name" }),
  setting("password_hash", "secret", {
    description: "A bcrypt or argon2 hash, from `lokits hash-password`",
  }),
  setting("password_hash_file", "string", {
    description: "File that contains the password hash",
  }),
  ...GRANTS,
];

const TOKEN: readonly KeyDefinition[] = [
  setting("name", "string", {
    description: "Identifies the caller in the server's log",
  }),
  setting("sha256", "secret", {
    description: "The bearer token's SHA-256 in hex",
  }),
  setting("token_file", "string", {
    description: "File that contains the bearer token in plain text",
  }),
  ...GRANTS,
];

const CERTIFICATE: readonly KeyDefinition[] = [
  setting("name", "string", {
    description: "Identifies the caller in the server's log",
  }),
  setting("common_name", "string", {
    description: "Common name of the certificate's subject",
  }),
  setting("alt_name", "string", {
    description:
      "A subject alternative name, such as `DNS:host`, `URI:spiffe://…`, `email:…`, `IP:…`",
  }),
  setting("sha256", "string", {
    description: "The certificate's fingerprint, as openssl prints it",
  }),
  ...GRANTS,
];

const GROUP: readonly KeyDefinition[] = [
  setting("name", "string", {
    description: "The group's name or ID, as the identity provider reports it",
  }),
  ...GRANTS,
];

const JWT: readonly KeyDefinition[] = [
  jwtSetting("issuer", "string", {
    description: "Required `iss` claim; also used to discover the signing keys",
  }),
  jwtSetting("audience", "strings", {
    description: "Accepted values of the `aud` claim",
  }),
  jwtSetting("jwks_url", "url", {
    default: "",
    description: "URL of the signing keys; by default from the issuer's OpenID configuration",
  }),
  jwtSetting("jwks_file", "string", {
    description: "JWKS file with the signing keys",
  }),
  jwtSetting("public_key_file", "string", {
    description: "PEM file with a single public signing key",
  }),
  jwtSetting("algorithms", "strings", {
    default: ["RS256", "ES256", "EdDSA"],
    description: "Accepted signature algorithms",
  }),
  jwtSetting("clock_skew", "duration", {
    default: "30s",
    description: "Tolerance when checking `exp` and `nbf`",
  }),
  jwtSetting("name_claim", "string", {
    default: "sub",
    description: "Identifies the caller in the server's log",
  }),
  jwtSetting("tenants_claim", "string", {
    default: "tenants",
    description:
      "Claim that lists tenants with read and write permission, as an array or separated by spaces",
  }),
  jwtSetting("groups_claim", "string", {
    default: "groups",
    description: "Claim that lists the caller's groups, for `auth.groups`",
  }),
  jwtSetting("assume_email_verified", "bool", {
    default: "true",
    description:
      "Lets the claims `email` and `phone_number` give permissions if the token does not say whether they are verified",
  }),
  jwtSetting("read_claim", "string", {
    description: "Claim that lists tenants with read permission",
  }),
  jwtSetting("write_claim", "string", {
    description: "Claim that lists tenants with write permission",
  }),
  jwtSetting("admin_claim", "string", {
    description: "Claim that lists tenants with admin permission",
  }),
  ...GRANTS,
];

const OIDC: readonly KeyDefinition[] = [
  oidcSetting("issuer", "string", {
    description: "The OpenID Connect provider through which users log in to the web UI",
  }),
  oidcSetting("client_id", "string", {
    description: "The client ID that is registered at the provider",
  }),
  oidcSetting("client_secret", "secret", {
    description: "The client's secret; none for a public client",
  }),
  oidcSetting("client_secret_file", "string", {
    description: "A file with the client's secret",
  }),
  oidcSetting("ui_url", "string", {
    description:
      "The address at which browsers open the web UI; the redirect URI is `auth/callback` below it",
  }),
  oidcSetting("scopes", "strings", {
    default: ["openid", "profile", "email"],
    description: "Requested scopes; some providers report groups only with the scope `groups`",
  }),
  oidcSetting("name_claim", "string", {
    default: "email",
    description: "Claim with the user's name; `sub` is used if it is missing",
  }),
  oidcSetting("groups_claim", "string", {
    default: "groups",
    description: "Claim that lists the user's groups, for `auth.groups`",
  }),
  oidcSetting("assume_email_verified", "bool", {
    description:
      "Lets the claims `email` and `phone_number` give permissions if the provider does not say whether they are verified",
  }),
  oidcSetting("allowed_domains", "strings", {
    description:
      "If set, only accounts of these domains may log in, by the claim `hd` or a verified address",
  }),
  oidcSetting("session_secret", "secret", {
    description:
      "Encrypts session cookies: at least 32 random characters, the same on all replicas",
  }),
  oidcSetting("session_secret_file", "string", {
    description: "A file with the session secret",
  }),
  oidcSetting("session_duration", "duration", {
    default: "12h",
    description: "Time until a user must log in again",
  }),
  ...GRANTS,
];

export const AUTH: readonly KeyDefinition[] = [
  flagged("realm", "string", {
    default: "lokits",
    description: "Realm name that a browser shows when it asks for a password",
  }),
  flagged("open_paths", "strings", {
    default: ["/ready", "/metrics", "/services", "/loki/api/v1/status/buildinfo"],
    description: "Paths that need no authentication",
  }),
  flagged("failures_max", "int", {
    default: "10",
    description:
      "Failed attempts from one address within `failures_window` before it gets 429; 0 for no limit",
  }),
  flagged("failures_window", "duration", {
    default: "1m",
    description: "Period in which failed attempts are counted",
  }),
  setting("users", { list: USER }, { description: "Users for HTTP basic authentication" }),
  setting("tokens", { list: TOKEN }, { description: "Bearer tokens" }),
  ...under("jwt", JWT),
  ...under("oidc", OIDC),
  setting(
    "groups",
    { list: GROUP },
    {
      description:
        "Permissions of the identity provider's groups; a member of several gets them all",
    },
  ),
  setting(
    "certificates",
    { list: CERTIFICATE },
    {
      description: "Client certificates by name or fingerprint; the first match applies",
    },
  ),
  ...under("client_certificate", GRANTS),
];
