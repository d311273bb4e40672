/**
 * Validates `auth` and the access control keys of `server`, so that a mistake in them stops the
 * start instead of granting access. Each `…Problems` function returns one area's error messages.
 * The exported predicates tell the server which authentication methods are configured.
 */

import { quote } from "../lib/go/quote.ts";
import { parseNetwork } from "../lib/net/addresses.ts";
import { splitList } from "../lib/text/split-list.ts";
import { storedTenant } from "../model/tenant.ts";
import { CERTIFICATE_FIELDS, normalizeDigest } from "../ports/authentication.ts";
import type { Config } from "./config.ts";
import {
  enabledListeners,
  type ListenerBlock,
  TLS_SUITES,
  TLS_VERSIONS,
  toOpenSslVersion,
} from "./tls.ts";
import type { Item } from "./value.ts";

/** Matches a bcrypt or argon2 hash. */
const HASH = /^(\$2[aby]\$\d\d\$[./A-Za-z0-9]{53}|\$argon2(id|i|d)\$.+)$/;
const SHA256 = /^[\da-fA-F]{64}$/;
/**
 * Only public key algorithms are allowed, because a shared secret would let any verifier sign
 * tokens.
 */
const ALGORITHM = /^((RS|PS|ES)(256|384|512)|EdDSA|Ed25519)$/;
const KEY_SOURCES = ["jwks_url", "jwks_file", "public_key_file"] as const;
const GRANTS = ["read", "write", "admin"] as const;
/** The blocks of `auth` that give a permission to everyone whom they authenticate. */
const PERMISSION_BLOCKS = ["jwt", "oidc", "client_certificate"];
/**
 * Quotes, commas and spaces are excluded, since they would make a certificate's list of names
 * ambiguous.
 */
const ALT_NAME = /^(DNS|URI|email|IP):[^",\s]+$/;
const CLIENT_AUTH = "server.http_tls_config.client_auth_type";

export function authProblems(config: Config): string[] {
  const problems = [
    ...userProblems(config.items("auth.users")),
    ...tokenProblems(config.items("auth.tokens")),
    ...certificateProblems(config.items("auth.certificates")),
    ...jwtProblems(config),
    ...oidcProblems(config),
    ...groupProblems(config),
    ...PERMISSION_BLOCKS.flatMap((block) =>
      selectorProblems(block, (key) => config.list(`auth.${block}.${key}`)),
    ),
    ...listenerProblems(config),
    ...clusterAuthProblems(config),
  ];
  if (config.bool("lbac.enabled") && !config.bool("auth_enabled")) {
    problems.push("lbac.enabled needs auth_enabled: true, because label policies name tenants");
  }
  const tenant = config.text("no_auth_tenant");
  if (storedTenant(tenant) === undefined || tenant.includes("|")) {
    problems.push(`no_auth_tenant is ${quote(tenant)}, want one valid tenant ID`);
  }
  const isUsed = !config.isDefaultBelow("auth");
  if (isUsed && !hasAuthentication(config)) {
    problems.push(
      "auth accepts no credentials: it needs users, tokens, jwt with an issuer or a key, oidc, certificates or client_certificate",
    );
  }
  return problems;
}

/**
 * Reports whether any authentication method is configured. Without one, all requests are trusted,
 * as in Loki.
 */
export function hasAuthentication(config: Config): boolean {
  return (
    config.items("auth.users").length > 0 ||
    config.items("auth.tokens").length > 0 ||
    acceptsJwt(config) ||
    acceptsOidc(config) ||
    acceptsCertificates(config)
  );
}

export function hasClusterSecret(config: Config): boolean {
  return CLUSTER_SECRETS.some((key) => config.text(key) !== "");
}

const CLUSTER_SECRETS = ["cluster_auth.secret", "cluster_auth.secret_file"];
const CLUSTER_MODES = ["enforce", "send", "accept", "open"];

function clusterAuthProblems(config: Config): string[] {
  const mode = config.text("cluster_auth.mode");
  if (!CLUSTER_MODES.includes(mode))
    return [`cluster_auth.mode is ${quote(mode)}, want ${CLUSTER_MODES.join(", ")}`];
  if (CLUSTER_SECRETS.every((key) => config.text(key) !== ""))
    return ["cluster_auth has secret and secret_file, want one"];
  if (hasClusterSecret(config))
    return mode === "open"
      ? ["cluster_auth.mode open would ignore the secret: remove one of them"]
      : [];
  return mode === "send" || mode === "accept"
    ? [`cluster_auth.mode ${mode} needs secret or secret_file`]
    : [];
}

export function acceptsJwt(config: Config): boolean {
  return ["issuer", ...KEY_SOURCES].some((key) => config.text(`auth.jwt.${key}`) !== "");
}

export function acceptsOidc(config: Config): boolean {
  return !config.isDefaultBelow("auth.oidc");
}

function acceptsCertificates(config: Config): boolean {
  return config.items("auth.certificates").length > 0 || acceptsAnyCertificate(config);
}

/** Reports whether any certificate from the client CA is accepted, whatever its subject. */
export function acceptsAnyCertificate(config: Config): boolean {
  return !config.isDefaultBelow("auth.client_certificate");
}

function userProblems(users: readonly Item[]): string[] {
  const names = new Set<unknown>();
  return users.flatMap((user, index) => {
    const path = `users[${index}]`;
    const problems = credentialProblems(user, path, ["password_hash", "password_hash_file"]);
    const { name, password_hash: hash } = user;
    if (name === "" || String(name).includes(":")) {
      problems.push(`${path}.name is ${quote(String(name))}, want a text without a colon`);
    }
    if (names.has(name)) problems.push(`${path}.name ${quote(String(name))} is duplicated`);
    names.add(name);
    if (hash !== "" && !isPasswordHash(String(hash))) {
      problems.push(`${path}.password_hash must be a bcrypt or argon2 hash, not a password`);
    }
    return problems;
  });
}

export function isPasswordHash(text: string): boolean {
  return HASH.test(text);
}

function tokenProblems(tokens: readonly Item[]): string[] {
  return tokens.flatMap((token, index) => {
    const path = `tokens[${index}]`;
    const problems = credentialProblems(token, path, ["sha256", "token_file"]);
    if (token["sha256"] !== "" && !SHA256.test(String(token["sha256"]))) {
      problems.push(`${path}.sha256 must have 64 hex digits`);
    }
    return problems;
  });
}

function certificateProblems(certificates: readonly Item[]): string[] {
  return certificates.flatMap((certificate, index) => {
    const path = `certificates[${index}]`;
    const problems = credentialProblems(certificate, path, CERTIFICATE_FIELDS);
    const altName = String(certificate["alt_name"]);
    const digest = String(certificate["sha256"]);
    if (altName !== "" && !ALT_NAME.test(altName)) {
      problems.push(
        `${path}.alt_name is ${quote(altName)}, want DNS:…, URI:…, email:… or IP:… without quotes and commas`,
      );
    }
    if (digest !== "" && !SHA256.test(normalizeDigest(digest))) {
      problems.push(`${path}.sha256 must have 64 hex digits`);
    }
    return problems;
  });
}

/** A credential needs exactly one of the `sources` keys, and at least one permission. */
function credentialProblems(item: Item, path: string, sources: readonly string[]): string[] {
  const problems: string[] = [];
  const configured = sources.filter((source) => item[source] !== "");
  if (configured.length !== 1) {
    problems.push(`${path}: set either ${sources.join(" or ")}`);
  }
  return [...problems, ...permissionProblems(item, path)];
}

function permissionProblems(item: Item, path: string): string[] {
  const getList = (key: string) => item[key] as readonly string[];
  if (GRANTS.every((key) => getList(key).length === 0)) {
    return [`${path} has no permissions: set read, write or admin`];
  }
  return selectorProblems(path, getList);
}

function selectorProblems(path: string, getList: (key: string) => readonly string[]): string[] {
  const namespaces = getList("rule_namespaces");
  // Such names need no escapes, so a gateway and the server behind it read the same one from a path.
  const invalid = namespaces.find((name) => !/^\w[\w.-]*$/.test(name));
  if (invalid !== undefined)
    return [`${path}.rule_namespaces has ${quote(invalid)}, want letters, digits, _, . and -`];
  if (namespaces.length > 0 && getList("read").length === 0 && path !== "jwt")
    return [`${path}.rule_namespaces apply only to ${path}.read, which is empty`];
  if (getList("selectors").length === 0) return [];
  if (getList("admin").length > 0) {
    return [
      `${path} has selectors and admin, but rules and deletes reach all streams: remove one, or replace admin with rule_namespaces`,
    ];
  }
  // A JWT can get its tenants from a claim instead of `read`.
  if (getList("read").length === 0 && path !== "jwt") {
    return [`${path}.selectors limit only ${path}.read, which is empty`];
  }
  return [];
}

function groupProblems(config: Config): string[] {
  const groups = config.items("auth.groups");
  if (groups.length > 0 && !acceptsJwt(config) && !acceptsOidc(config))
    return ["groups needs jwt or oidc"];
  return groups.flatMap((group, index) => {
    const path = `groups[${index}]`;
    return group["name"] === "" ? [`${path}.name is empty`] : permissionProblems(group, path);
  });
}

function jwtProblems(config: Config): string[] {
  const text = (key: string) => config.text(`auth.jwt.${key}`);
  const problems: string[] = [];
  if (!acceptsJwt(config)) {
    if (config.isDefaultBelow("auth.jwt")) return [];
    return ["jwt has no keys: set issuer, jwks_url, jwks_file or public_key_file"];
  }
  const configured = KEY_SOURCES.filter((key) => text(key) !== "");
  if (configured.length > 1) problems.push(`jwt has ${configured.join(" and ")}, want one of them`);
  if (text("issuer") === "")
    problems.push("jwt.issuer is empty: tokens of any issuer would be accepted");
  if (config.list("auth.jwt.audience").length === 0) {
    problems.push("jwt.audience is empty: tokens for any audience would be accepted");
  }
  for (const key of ["issuer", "jwks_url"] as const) {
    const url = text(key);
    // The issuer must be a URL only if the keys are discovered from it.
    const isFetched = key === "jwks_url" ? url !== "" : configured.length === 0 && url !== "";
    if (isFetched && !isSafeUrl(url)) {
      problems.push(`jwt.${key} has to be an https URL; http is accepted for this machine only`);
    }
  }
  const algorithms = config.list("auth.jwt.algorithms");
  if (algorithms.length === 0) problems.push("jwt.algorithms is empty");
  for (const name of algorithms.filter((name) => !ALGORITHM.test(name))) {
    problems.push(
      `jwt.algorithms has ${quote(name)}, want RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512 or EdDSA`,
    );
  }
  return problems;
}

function oidcProblems(config: Config): string[] {
  if (!acceptsOidc(config)) return [];
  const text = (key: string) => config.text(`auth.oidc.${key}`);
  const problems: string[] = [];
  for (const key of ["issuer", "ui_url"]) {
    const url = text(key);
    if (!isSafeUrl(url) || !URL.canParse(url) || /[?#@;]/.test(url)) {
      problems.push(
        `oidc.${key} must be an https URL without a query; http is accepted for this machine only`,
      );
    }
  }
  if (text("client_id") === "") problems.push("oidc.client_id is empty");
  for (const key of ["client_secret", "session_secret"]) {
    if (text(key) !== "" && text(`${key}_file`) !== "")
      problems.push(`oidc has ${key} and ${key}_file, want one`);
  }
  if (text("session_secret") === "" && text("session_secret_file") === "") {
    problems.push(
      "oidc needs session_secret or session_secret_file; create one with openssl rand -hex 32",
    );
  }
  if (!config.list("auth.oidc.scopes").includes("openid"))
    problems.push("oidc.scopes must include openid");
  if (config.ms("auth.oidc.session_duration") <= 0)
    problems.push("oidc.session_duration must be positive");
  for (const domain of config.list("auth.oidc.allowed_domains")) {
    if (!/^[^\s@*/.][^\s@*/]*$/.test(domain))
      problems.push(`oidc.allowed_domains has ${quote(domain)}, want a domain such as example.org`);
  }
  const grantsEveryone = GRANTS.some((key) => config.list(`auth.oidc.${key}`).length > 0);
  const isGoogle = /^https:\/\/accounts\.google\.com\/?$/.test(text("issuer"));
  if (grantsEveryone && isGoogle && config.list("auth.oidc.allowed_domains").length === 0) {
    problems.push(
      "oidc gives its permissions to every Google account: set oidc.allowed_domains, or list addresses in groups with oidc.groups_claim: email",
    );
  }
  if (!grantsEveryone && config.items("auth.groups").length === 0) {
    problems.push("oidc gives no permissions: set groups, or oidc.read for everyone who logs in");
  }
  return problems;
}

/** Accepts HTTPS, or HTTP to a loopback host. */
function isSafeUrl(url: string): boolean {
  return /^https:\/\/|^http:\/\/(localhost|127\.0\.0\.1|\[::1\])([:/]|$)/.test(url);
}

const ADMIN_ROUTE_MODES = ["loopback", "signed-in", "open"];

function listenerProblems(config: Config): string[] {
  const problems: string[] = [];
  const mode = config.text("server.admin_routes");
  if (!ADMIN_ROUTE_MODES.includes(mode)) {
    problems.push(`server.admin_routes is ${quote(mode)}, want ${ADMIN_ROUTE_MODES.join(", ")}`);
  }
  if (mode === "signed-in" && !hasAuthentication(config)) {
    problems.push("server.admin_routes is signed-in, but auth defines no credentials");
  }
  for (const text of config.list("server.trusted_proxies")) {
    if (parseNetwork(text) !== undefined) continue;
    problems.push(
      `server.trusted_proxies has ${quote(text)}, want an address or a network like 10.0.0.0/8`,
    );
  }
  if (acceptsCertificates(config) && !VERIFYING_AUTH_TYPES.includes(config.text(CLIENT_AUTH))) {
    const key = acceptsAnyCertificate(config) ? "client_certificate" : "certificates";
    problems.push(`${key} needs ${CLIENT_AUTH}: ${VERIFYING_AUTH_TYPES.join(" or ")}`);
  }
  return [...problems, ...enabledListeners(config).flatMap((block) => tlsProblems(config, block))];
}

const VERIFYING_AUTH_TYPES = ["RequireAndVerifyClientCert", "VerifyClientCertIfGiven"];
const CLIENT_AUTH_TYPES = ["", "NoClientCert", ...VERIFYING_AUTH_TYPES];

function tlsProblems(config: Config, block: ListenerBlock): string[] {
  const text = (key: string) => config.text(`${block}.http_tls_config.${key}`);
  const problems: string[] = [];
  // Each result says whether the item is set, either inline or as a file.
  const [hasCert, hasKey, hasClientCa] = ["cert", "key", "client_ca"].map((name) => {
    const inline = text(name) !== "";
    if (inline && text(`${name}_file`) !== "") {
      problems.push(`${block}.http_tls_config has ${name} and ${name}_file, want one`);
    }
    return inline || text(`${name}_file`) !== "";
  });
  if (hasCert !== hasKey) {
    const missing = hasCert ? "key" : "cert";
    problems.push(
      `${block}.http_tls_config has no ${missing}_file: TLS needs cert_file and key_file`,
    );
  }
  const type = text("client_auth_type");
  if (!CLIENT_AUTH_TYPES.includes(type)) {
    problems.push(
      `${block}.http_tls_config.client_auth_type is ${quote(type)}, want NoClientCert, VerifyClientCertIfGiven or RequireAndVerifyClientCert: unverified certificates are not supported`,
    );
  }
  if (VERIFYING_AUTH_TYPES.includes(type) && (!hasCert || !hasClientCa)) {
    problems.push(
      `${block}.http_tls_config.client_auth_type ${type} needs cert_file, key_file and client_ca_file`,
    );
  }
  return [...problems, ...weakTlsProblems(config, block)];
}

/**
 * Rejects weak TLS versions and cipher suites, which Go would accept. Silently using stronger ones
 * could lock out the client for which they were configured.
 */
function weakTlsProblems(config: Config, block: ListenerBlock): string[] {
  const problems: string[] = [];
  const version = config.text(`${block}.tls_min_version`);
  if (version !== "" && toOpenSslVersion(version) === undefined) {
    problems.push(
      `${block}.tls_min_version is ${quote(version)}, want ${TLS_VERSIONS.join(" or ")}`,
    );
  }
  for (const name of splitList(config.text(`${block}.tls_cipher_suites`))) {
    if (TLS_SUITES.includes(name)) continue;
    problems.push(
      `${block}.tls_cipher_suites has ${quote(name)}, want some of ${TLS_SUITES.join(", ")}`,
    );
  }
  return problems;
}
