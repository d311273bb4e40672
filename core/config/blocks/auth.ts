/**
 * Declares the settings of `auth`: credentials, and what each may do for which tenants. The block
 * is a lokits extension. Without it, requests are not authenticated.
 */
import { type KeyDefinition, setting, under } from "../key-definition.ts";

const TENANT_LIST = "tenants by id, `*` for all";

/** The permissions of a credential. */
const GRANTS: readonly KeyDefinition[] = [
  setting("read", "strings", {
    default: [],
    description: `Read permission: ${TENANT_LIST}`,
  }),
  setting("write", "strings", {
    default: [],
    description: `Write permission: ${TENANT_LIST}`,
  }),
  setting("admin", "strings", {
    default: [],
    description: `Permission to change rules and delete requests: ${TENANT_LIST}, which also allows operator routes`,
  }),
  setting("selectors", "strings", {
    default: [],
    description:
      'Limits reads to the streams that match any of these selectors, such as `{namespace="shop"}`',
  }),
  setting("rule_namespaces", "strings", {
    default: [],
    description:
      "Namespaces whose rules may be changed in the tenants of `read`; `selectors` limit those rules",
  }),
  setting("default_tenant", "string", {
    default: "",
    description: "Tenant of requests without `X-Scope-OrgID`; by default the only tenant listed",
  }),
];

const USER: readonly KeyDefinition[] = [
  setting("name", "string", { default: "", description: "User name" }),
  setting("password_hash", "secret", {
    default: "",
    description: "A bcrypt or argon2 hash, from `lokits hash-password`",
  }),
  setting("password_hash_file", "string", {
    default: "",
    description: "File that contains the password hash",
  }),
  ...GRANTS,
];

const TOKEN: readonly KeyDefinition[] = [
  setting("name", "string", {
    default: "",
    description: "Identifies the caller in the server's log",
  }),
  setting("sha256", "secret", {
    default: "",
    description: "The bearer token's SHA-256 in hex",
  }),
  setting("token_file", "string", {
    default: "",
    description: "File that contains the bearer token in plain text",
  }),
  ...GRANTS,
];

const CERTIFICATE: readonly KeyDefinition[] = [
  setting("name", "string", {
    default: "",
    description: "Identifies the caller in the server's log",
  }),
  setting("common_name", "string", {
    default: "",
    description: "Common name of the certificate's subject",
  }),
  setting("alt_name", "string", {
    default: "",
    description:
      "A subject alternative name, such as `DNS:host`, `URI:spiffe://…`, `email:…`, `IP:…`",
  }),
  setting("sha256", "string", {
    default: "",
    description: "The certificate's fingerprint, as openssl prints it",
  }),
  ...GRANTS,
];

const GROUP: readonly KeyDefinition[] = [
  setting("name", "string", {
    default: "",
    description: "The group's name or ID, as the identity provider reports it",
  }),
  ...GRANTS,
];

const JWT: readonly KeyDefinition[] = [
  setting("issuer", "string", {
    default: "",
    flag: "auth.jwt.issuer",
    description: "Required `iss` claim; also used to discover the signing keys",
  }),
  setting("audience", "strings", {
    default: [],
    flag: "auth.jwt.audience",
    description: "Accepted values of the `aud` claim",
  }),
  setting("jwks_url", "url", {
    default: "",
    flag: "auth.jwt.jwks-url",
    description: "URL of the signing keys; by default from the issuer's OpenID configuration",
  }),
  setting("jwks_file", "string", {
    default: "",
    flag: "auth.jwt.jwks-file",
    description: "JWKS file with the signing keys",
  }),
  setting("public_key_file", "string", {
    default: "",
    flag: "auth.jwt.public-key-file",
    description: "PEM file with a single public signing key",
  }),
  setting("algorithms", "strings", {
    default: ["RS256", "ES256", "EdDSA"],
    flag: "auth.jwt.algorithms",
    description: "Accepted signature algorithms",
  }),
  setting("clock_skew", "duration", {
    default: "30s",
    flag: "auth.jwt.clock-skew",
    description: "Tolerance when checking `exp` and `nbf`",
  }),
  setting("name_claim", "string", {
    default: "sub",
    flag: "auth.jwt.name-claim",
    description: "Identifies the caller in the server's log",
  }),
  setting("tenants_claim", "string", {
    default: "tenants",
    flag: "auth.jwt.tenants-claim",
    description:
      "Claim that lists tenants with read and write permission, as an array or separated by spaces",
  }),
  setting("groups_claim", "string", {
    default: "groups",
    flag: "auth.jwt.groups-claim",
    description: "Claim that lists the caller's groups, for `auth.groups`",
  }),
  setting("assume_email_verified", "bool", {
    default: "true",
    flag: "auth.jwt.assume-email-verified",
    description:
      "Lets the claims `email` and `phone_number` give permissions if the token does not say whether they are verified",
  }),
  setting("read_claim", "string", {
    default: "",
    flag: "auth.jwt.read-claim",
    description: "Claim that lists tenants with read permission",
  }),
  setting("write_claim", "string", {
    default: "",
    flag: "auth.jwt.write-claim",
    description: "Claim that lists tenants with write permission",
  }),
  setting("admin_claim", "string", {
    default: "",
    flag: "auth.jwt.admin-claim",
    description: "Claim that lists tenants with admin permission",
  }),
  ...GRANTS,
];

const OIDC: readonly KeyDefinition[] = [
  setting("issuer", "string", {
    default: "",
    flag: "auth.oidc.issuer",
    description: "The OpenID Connect provider through which users log in to the web UI",
  }),
  setting("client_id", "string", {
    default: "",
    flag: "auth.oidc.client-id",
    description: "The client ID that is registered at the provider",
  }),
  setting("client_secret", "secret", {
    default: "",
    flag: "auth.oidc.client-secret",
    description: "The client's secret; none for a public client",
  }),
  setting("client_secret_file", "string", {
    default: "",
    flag: "auth.oidc.client-secret-file",
    description: "A file with the client's secret",
  }),
  setting("ui_url", "string", {
    default: "",
    flag: "auth.oidc.ui-url",
    description:
      "The address at which browsers open the web UI; the redirect URI is `auth/callback` below it",
  }),
  setting("scopes", "strings", {
    default: ["openid", "profile", "email"],
    flag: "auth.oidc.scopes",
    description: "Requested scopes; some providers report groups only with the scope `groups`",
  }),
  setting("name_claim", "string", {
    default: "email",
    flag: "auth.oidc.name-claim",
    description: "Claim with the user's name; `sub` is used if it is missing",
  }),
  setting("groups_claim", "string", {
    default: "groups",
    flag: "auth.oidc.groups-claim",
    description: "Claim that lists the user's groups, for `auth.groups`",
  }),
  setting("assume_email_verified", "bool", {
    default: "false",
    flag: "auth.oidc.assume-email-verified",
    description:
      "Lets the claims `email` and `phone_number` give permissions if the provider does not say whether they are verified",
  }),
  setting("allowed_domains", "strings", {
    default: [],
    flag: "auth.oidc.allowed-domains",
    description:
      "If set, only accounts of these domains may log in, by the claim `hd` or a verified address",
  }),
  setting("session_secret", "secret", {
    default: "",
    flag: "auth.oidc.session-secret",
    description:
      "Encrypts session cookies: at least 32 random characters, the same on all replicas",
  }),
  setting("session_secret_file", "string", {
    default: "",
    flag: "auth.oidc.session-secret-file",
    description: "A file with the session secret",
  }),
  setting("session_duration", "duration", {
    default: "12h",
    flag: "auth.oidc.session-duration",
    description: "Time until a user must log in again",
  }),
  ...GRANTS,
];

export const AUTH: readonly KeyDefinition[] = [
  setting("realm", "string", {
    default: "lokits",
    flag: "auth.realm",
    description: "Realm name that a browser shows when it asks for a password",
  }),
  setting("open_paths", "strings", {
    default: ["/ready", "/metrics", "/services", "/loki/api/v1/status/buildinfo"],
    flag: "auth.open-paths",
    description: "Paths that need no authentication",
  }),
  setting("failures_max", "int", {
    default: "10",
    flag: "auth.failures-max",
    description:
      "Failed attempts from one address within `failures_window` before it gets 429; 0 for no limit",
  }),
  setting("failures_window", "duration", {
    default: "1m",
    flag: "auth.failures-window",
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
