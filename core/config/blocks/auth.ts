/**
 * `auth`: credentials and their tenant permissions. It is a lokits extension; without it, requests
 * are not authenticated.
 */
import { type KeyDefinition, under } from "../key-definition.ts";

const ANY = "tenants by id, `*` for all";

/** The permissions of a credential. */
const GRANTS: readonly KeyDefinition[] = [
  ["read", "strings", [], "", { ours: `read permission: ${ANY}` }],
  ["write", "strings", [], "", { ours: `write permission: ${ANY}` }],
  [
    "admin",
    "strings",
    [],
    "",
    {
      ours: `permission to change rules and delete requests: ${ANY}, which also allows operator routes`,
    },
  ],
  [
    "default_tenant",
    "string",
    "",
    "",
    { ours: "tenant of requests without `X-Scope-OrgID`; by default the only tenant listed" },
  ],
];

const USER: readonly KeyDefinition[] = [
  ["name", "string", "", "", { ours: "user name" }],
  [
    "password_hash",
    "secret",
    "",
    "",
    { ours: "a bcrypt or argon2 hash, from `lokits hash-password`" },
  ],
  ["password_hash_file", "string", "", "", { ours: "a file with the hash" }],
  ...GRANTS,
];

const TOKEN: readonly KeyDefinition[] = [
  ["name", "string", "", "", { ours: "identifies the caller in the server's log" }],
  ["sha256", "secret", "", "", { ours: "the bearer token's SHA-256 in hex" }],
  ["token_file", "string", "", "", { ours: "a file with the token itself" }],
  ...GRANTS,
];

const CERTIFICATE: readonly KeyDefinition[] = [
  ["name", "string", "", "", { ours: "identifies the caller in the server's log" }],
  ["common_name", "string", "", "", { ours: "common name of the certificate's subject" }],
  [
    "alt_name",
    "string",
    "",
    "",
    { ours: "a subject alternative name, such as `DNS:host`, `URI:spiffe://…`, `email:…`, `IP:…`" },
  ],
  ["sha256", "string", "", "", { ours: "the certificate's fingerprint, as openssl prints it" }],
  ...GRANTS,
];

const JWT: readonly KeyDefinition[] = [
  [
    "issuer",
    "string",
    "",
    "auth.jwt.issuer",
    { ours: "required `iss` claim; also used to discover the signing keys" },
  ],
  ["audience", "strings", [], "auth.jwt.audience", { ours: "accepted values of the `aud` claim" }],
  [
    "jwks_url",
    "url",
    "",
    "auth.jwt.jwks-url",
    { ours: "URL of the signing keys; by default from the issuer's OpenID configuration" },
  ],
  ["jwks_file", "string", "", "auth.jwt.jwks-file", { ours: "the keys as a JWKS file" }],
  ["public_key_file", "string", "", "auth.jwt.public-key-file", { ours: "one key in PEM" }],
  [
    "algorithms",
    "strings",
    ["RS256", "ES256", "EdDSA"],
    "auth.jwt.algorithms",
    { ours: "accepted signature algorithms" },
  ],
  [
    "clock_skew",
    "duration",
    "30s",
    "auth.jwt.clock-skew",
    { ours: "tolerance when checking `exp` and `nbf`" },
  ],
  [
    "name_claim",
    "string",
    "sub",
    "auth.jwt.name-claim",
    { ours: "identifies the caller in the server's log" },
  ],
  [
    "tenants_claim",
    "string",
    "tenants",
    "auth.jwt.tenants-claim",
    {
      ours: "claim that lists tenants with read and write permission, as an array or separated by spaces",
    },
  ],
  [
    "read_claim",
    "string",
    "",
    "auth.jwt.read-claim",
    { ours: "claim that lists tenants with read permission" },
  ],
  [
    "write_claim",
    "string",
    "",
    "auth.jwt.write-claim",
    { ours: "claim that lists tenants with write permission" },
  ],
  [
    "admin_claim",
    "string",
    "",
    "auth.jwt.admin-claim",
    { ours: "claim that lists tenants with admin permission" },
  ],
  ...GRANTS,
];

export const AUTH: readonly KeyDefinition[] = [
  ["realm", "string", "lokits", "auth.realm", { ours: "shown when a browser asks for a password" }],
  [
    "open_paths",
    "strings",
    ["/ready", "/metrics", "/services", "/loki/api/v1/status/buildinfo"],
    "auth.open-paths",
    { ours: "paths that need no authentication" },
  ],
  [
    "failures_max",
    "int",
    "10",
    "auth.failures-max",
    {
      ours: "failed attempts from one address within `failures_window` before it gets 429; 0 for no limit",
    },
  ],
  [
    "failures_window",
    "duration",
    "1m",
    "auth.failures-window",
    { ours: "period in which failed attempts are counted" },
  ],
  ["users", { list: USER }, undefined, "", { ours: "users for HTTP basic authentication" }],
  ["tokens", { list: TOKEN }, undefined, "", { ours: "bearer tokens" }],
  ...under("jwt", JWT),
  [
    "certificates",
    { list: CERTIFICATE },
    undefined,
    "",
    {
      ours: "client certificates by name or fingerprint; the first match applies",
    },
  ],
  ...under("client_certificate", GRANTS),
];
