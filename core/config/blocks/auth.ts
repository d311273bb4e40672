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
    lokitsOnly: true,
  }),
  setting("write", "strings", {
    default: [],
    description: `Write permission: ${TENANT_LIST}`,
    lokitsOnly: true,
  }),
  setting("admin", "strings", {
    default: [],
    description: `Permission to change rules and delete requests: ${TENANT_LIST}, which also allows operator routes`,
    lokitsOnly: true,
  }),
  setting("selectors", "strings", {
    default: [],
    description:
      'Limits reads to the streams that match any of these selectors, such as `{namespace="shop"}`',
    lokitsOnly: true,
  }),
  setting("rule_namespaces", "strings", {
    default: [],
    description:
      "Namespaces whose rules may be changed in the tenants of `read`; `selectors` limit those rules",
    lokitsOnly: true,
  }),
  setting("default_tenant", "string", {
    default: "",
    description: "Tenant of requests without `X-Scope-OrgID`; by default the only tenant listed",
    lokitsOnly: true,
  }),
];

const USER: readonly KeyDefinition[] = [
  setting("name", "string", { default: "", description: "User name", lokitsOnly: true }),
  setting("password_hash", "secret", {
    default: "",
    description: "A bcrypt or argon2 hash, from `lokits hash-password`",
    lokitsOnly: true,
  }),
  setting("password_hash_file", "string", {
    default: "",
    description: "File that contains the password hash",
    lokitsOnly: true,
  }),
  ...GRANTS,
];

const TOKEN: readonly KeyDefinition[] = [
  setting("name", "string", {
    default: "",
    description: "Identifies the caller in the server's log",
    lokitsOnly: true,
  }),
  setting("sha256", "secret", {
    default: "",
    description: "The bearer token's SHA-256 in hex",
    lokitsOnly: true,
  }),
  setting("token_file", "string", {
    default: "",
    description: "File that contains the bearer token in plain text",
    lokitsOnly: true,
  }),
  ...GRANTS,
];

const CERTIFICATE: readonly KeyDefinition[] = [
  setting("name", "string", {
    default: "",
    description: "Identifies the caller in the server's log",
    lokitsOnly: true,
  }),
  setting("common_name", "string", {
    default: "",
    description: "Common name of the certificate's subject",
    lokitsOnly: true,
  }),
  setting("alt_name", "string", {
    default: "",
    description:
      "A subject alternative name, such as `DNS:host`, `URI:spiffe://…`, `email:…`, `IP:…`",
    lokitsOnly: true,
  }),
  setting("sha256", "string", {
    default: "",
    description: "The certificate's fingerprint, as openssl prints it",
    lokitsOnly: true,
  }),
  ...GRANTS,
];

const GROUP: readonly KeyDefinition[] = [
  setting("name", "string", {
    default: "",
    description: "The group's name or ID, as the identity provider reports it",
    lokitsOnly: true,
  }),
  ...GRANTS,
];

const JWT: readonly KeyDefinition[] = [
  setting("issuer", "string", {
    default: "",
    flag: "auth.jwt.issuer",
    description: "Required `iss` claim; also used to discover the signing keys",
    lokitsOnly: true,
  }),
  setting("audience", "strings", {
    default: [],
    flag: "auth.jwt.audience",
    description: "Accepted values of the `aud` claim",
    lokitsOnly: true,
  }),
  setting("jwks_url", "url", {
    default: "",
    flag: "auth.jwt.jwks-url",
    description: "URL of the signing keys; by default from the issuer's OpenID configuration",
    lokitsOnly: true,
  }),
  setting("jwks_file", "string", {
    default: "",
    flag: "auth.jwt.jwks-file",
    description: "JWKS file with the signing keys",
    lokitsOnly: true,
  }),
  setting("public_key_file", "string", {
    default: "",
    flag: "auth.jwt.public-key-file",
    description: "PEM file with a single public signing key",
    lokitsOnly: true,
  }),
  setting("algorithms", "strings", {
    default: ["RS256", "ES256", "EdDSA"],
    flag: "auth.jwt.algorithms",
    description: "Accepted signature algorithms",
    lokitsOnly: true,
  }),
  setting("clock_skew", "duration", {
    default: "30s",
    flag: "auth.jwt.clock-skew",
    description: "Tolerance when checking `exp` and `nbf`",
    lokitsOnly: true,
  }),
  setting("name_claim", "string", {
    default: "sub",
    flag: "auth.jwt.name-claim",
    description: "Identifies the caller in the server's log",
    lokitsOnly: true,
  }),
  setting("tenants_claim", "string", {
    default: "tenants",
    flag: "auth.jwt.tenants-claim",
    description:
      "Claim that lists tenants with read and write permission, as an array or separated by spaces",
    lokitsOnly: true,
  }),
  setting("groups_claim", "string", {
    default: "groups",
    flag: "auth.jwt.groups-claim",
    description: "Claim that lists the caller's groups, for `auth.groups`",
    lokitsOnly: true,
  }),
  setting("assume_email_verified", "bool", {
    default: "true",
    flag: "auth.jwt.assume-email-verified",
    description:
      "Lets the claims `email` and `phone_number` give permissions if the token does not say whether they are verified",
    lokitsOnly: true,
  }),
  setting("read_claim", "string", {
    default: "",
    flag: "auth.jwt.read-claim",
    description: "Claim that lists tenants with read permission",
    lokitsOnly: true,
  }),
  setting("write_claim", "string", {
    default: "",
    flag: "auth.jwt.write-claim",
    description: "Claim that lists tenants with write permission",
    lokitsOnly: true,
  }),
  setting("admin_claim", "string", {
    default: "",
    flag: "auth.jwt.admin-claim",
    description: "Claim that lists tenants with admin permission",
    lokitsOnly: true,
  }),
  ...GRANTS,
];

const OIDC: readonly KeyDefinition[] = [
  setting("issuer", "string", {
    default: "",
    flag: "auth.oidc.issuer",
    description: "The OpenID Connect provider through which users log in to the web UI",
    lokitsOnly: true,
  }),
  setting("client_id", "string", {
    default: "",
    flag: "auth.oidc.client-id",
    description: "The client ID that is registered at the provider",
    lokitsOnly: true,
  }),
  setting("client_secret", "secret", {
    default: "",
    flag: "auth.oidc.client-secret",
    description: "The client's secret; none for a public client",
    lokitsOnly: true,
  }),
  setting("client_secret_file", "string", {
    default: "",
    flag: "auth.oidc.client-secret-file",
    description: "A file with the client's secret",
    lokitsOnly: true,
  }),
  setting("ui_url", "string", {
    default: "",
    flag: "auth.oidc.ui-url",
    description:
      "The address at which browsers open the web UI; the redirect URI is `auth/callback` below it",
    lokitsOnly: true,
  }),
  setting("scopes", "strings", {
    default: ["openid", "profile", "email"],
    flag: "auth.oidc.scopes",
    description: "Requested scopes; some providers report groups only with the scope `groups`",
    lokitsOnly: true,
  }),
  setting("name_claim", "string", {
    default: "email",
    flag: "auth.oidc.name-claim",
    description: "Claim with the user's name; `sub` is used if it is missing",
    lokitsOnly: true,
  }),
  setting("groups_claim", "string", {
    default: "groups",
    flag: "auth.oidc.groups-claim",
    description: "Claim that lists the user's groups, for `auth.groups`",
    lokitsOnly: true,
  }),
  setting("assume_email_verified", "bool", {
    default: "false",
    flag: "auth.oidc.assume-email-verified",
    description:
      "Lets the claims `email` and `phone_number` give permissions if the provider does not say whether they are verified",
    lokitsOnly: true,
  }),
  setting("allowed_domains", "strings", {
    default: [],
    flag: "auth.oidc.allowed-domains",
    description:
      "If set, only accounts of these domains may log in, by the claim `hd` or a verified address",
    lokitsOnly: true,
  }),
  setting("session_secret", "secret", {
    default: "",
    flag: "auth.oidc.session-secret",
    description:
      "Encrypts session cookies: at least 32 random characters, the same on all replicas",
    lokitsOnly: true,
  }),
  setting("session_secret_file", "string", {
    default: "",
    flag: "auth.oidc.session-secret-file",
    description: "A file with the session secret",
    lokitsOnly: true,
  }),
  setting("session_duration", "duration", {
    default: "12h",
    flag: "auth.oidc.session-duration",
    description: "Time until a user must log in again",
    lokitsOnly: true,
  }),
  ...GRANTS,
];

export const AUTH: readonly KeyDefinition[] = [
  setting("realm", "string", {
    default: "lokits",
    flag: "auth.realm",
    description: "Realm name that a browser shows when it asks for a password",
    lokitsOnly: true,
  }),
  setting("open_paths", "strings", {
    default: ["/ready", "/metrics", "/services", "/loki/api/v1/status/buildinfo"],
    flag: "auth.open-paths",
    description: "Paths that need no authentication",
    lokitsOnly: true,
  }),
  setting("failures_max", "int", {
    default: "10",
    flag: "auth.failures-max",
    description:
      "Failed attempts from one address within `failures_window` before it gets 429; 0 for no limit",
    lokitsOnly: true,
  }),
  setting("failures_window", "duration", {
    default: "1m",
    flag: "auth.failures-window",
    description: "Period in which failed attempts are counted",
    lokitsOnly: true,
  }),
  setting(
    "users",
    { list: USER },
    { description: "Users for HTTP basic authentication", lokitsOnly: true },
  ),
  setting("tokens", { list: TOKEN }, { description: "Bearer tokens", lokitsOnly: true }),
  ...under("jwt", JWT),
  ...under("oidc", OIDC),
  setting(
    "groups",
    { list: GROUP },
    {
      description:
        "Permissions of the identity provider's groups; a member of several gets them all",
      lokitsOnly: true,
    },
  ),
  setting(
    "certificates",
    { list: CERTIFICATE },
    {
      description: "Client certificates by name or fingerprint; the first match applies",
      lokitsOnly: true,
    },
  ),
  ...under("client_certificate", GRANTS),
];
