/**
 * Defines the flags of all commands that connect to a server. The flag names and environment
 * variables match those of logcli, Loki's CLI.
 */
import type { ArgsDef } from "citty";
import { type FlagDefinitions, type Flags, UsageError } from "../terminal/flags.ts";
import type { ClientOptions } from "./client.ts";

export const CLIENT_ARGS: FlagDefinitions = {
  addr: { type: "string", description: "Server URL", variable: "LOKI_ADDR", valueHint: "URL" },
  "org-id": {
    type: "string",
    description: "Tenant, sent as X-Scope-OrgID",
    variable: "LOKI_ORG_ID",
    valueHint: "ID",
  },
  username: {
    type: "string",
    description: "Username for HTTP basic auth",
    variable: "LOKI_USERNAME",
  },
  password: {
    type: "string",
    description: "Password for HTTP basic auth",
    variable: "LOKI_PASSWORD",
  },
  "bearer-token": {
    type: "string",
    description: "Token for the Authorization header",
    variable: "LOKI_BEARER_TOKEN",
  },
  "bearer-token-file": {
    type: "string",
    description: "File that holds the token, read for each request",
    variable: "LOKI_BEARER_TOKEN_FILE",
    valueHint: "FILE",
  },
  "auth-header": {
    type: "string",
    description: "Name of the authorization header",
    variable: "LOKI_AUTH_HEADER",
    default: "Authorization",
  },
  header: {
    type: "string",
    description: "Additional HTTP header, may be repeated",
    valueHint: "Name: value",
  },
  "query-tags": {
    type: "string",
    description: "Tags for the server's log, sent as X-Query-Tags",
    variable: "LOKI_QUERY_TAGS",
  },
  "ca-cert": {
    type: "string",
    description: "CA certificates to trust",
    variable: "LOKI_CA_CERT_PATH",
    valueHint: "FILE",
  },
  cert: {
    type: "string",
    description: "Client certificate",
    variable: "LOKI_CLIENT_CERT_PATH",
    valueHint: "FILE",
  },
  key: {
    type: "string",
    description: "Key of the client certificate",
    variable: "LOKI_CLIENT_KEY_PATH",
    valueHint: "FILE",
  },
  "tls-skip-verify": {
    type: "boolean",
    description: "Skip TLS certificate verification",
    variable: "LOKI_TLS_SKIP_VERIFY",
  },
  "proxy-url": {
    type: "string",
    description: "HTTP proxy URL",
    variable: "LOKI_HTTP_PROXY_URL",
    valueHint: "URL",
  },
  envproxy: {
    type: "boolean",
    description: "Use HTTP_PROXY or HTTPS_PROXY",
    variable: "LOKI_ENV_PROXY",
  },
  compress: {
    type: "boolean",
    description: "Request compressed responses; always on",
    variable: "LOKI_HTTP_COMPRESSION",
  },
  nocache: {
    type: "boolean",
    description: "Send Cache-Control: no-cache",
    variable: "LOKI_NO_CACHE",
  },
  retries: {
    type: "string",
    valueHint: "N",
    description: "Retries after a network error, 429 or 5xx",
    variable: "LOKI_CLIENT_RETRIES",
  },
  "min-backoff": {
    type: "string",
    valueHint: "N",
    description: "Seconds before the first retry, then doubled",
    variable: "LOKI_CLIENT_MIN_BACKOFF",
    default: "0",
  },
  "max-backoff": {
    type: "string",
    valueHint: "N",
    description: "Maximum seconds between retries",
    variable: "LOKI_CLIENT_MAX_BACKOFF",
    default: "0",
  },
};

/** logcli accepts these flags on every command, even where they have no effect. */
export const GLOBAL_ARGS: ArgsDef = {
  quiet: { type: "boolean", alias: "q", description: "Suppress informational messages on stderr" },
  stats: { type: "boolean", description: "Print query statistics to stderr" },
  stdin: { type: "boolean", description: "Search the lines of standard input" },
  timezone: {
    type: "enum",
    alias: "z",
    options: ["Local", "UTC"],
    default: "Local",
    valueHint: "ZONE",
    description:
      "Time zone for output and for times without one: Local, UTC or a name such as Europe/Berlin",
  },
  "log.level": { type: "string", description: "Has no effect" },
  cpuprofile: { type: "string", description: "Not supported; use bun --cpu-prof" },
  memprofile: { type: "string", description: "Not supported; use bun --heap-prof" },
};

/** The flags of each way to authenticate. Only one way may be used. */
const CREDENTIAL_FLAGS = [["username", "password"], ["bearer-token"], ["bearer-token-file"]];

/** Credentials on the command line replace those of another kind in the environment. */
function readCredential(flags: Flags, name: string): string | undefined {
  const passed = CREDENTIAL_FLAGS.filter((names) => names.some((flag) => flags.wasPassed(flag)));
  return passed.length === 0 || passed.flat().includes(name) ? flags.text(name) : undefined;
}

export function parseClientOptions(flags: Flags): ClientOptions {
  return {
    address: flags.text("addr"),
    tenant: flags.text("org-id"),
    queryTags: flags.text("query-tags"),
    authHeader: flags.text("auth-header"),
    username: readCredential(flags, "username"),
    password: readCredential(flags, "password"),
    bearerToken: readCredential(flags, "bearer-token"),
    bearerTokenFile: readCredential(flags, "bearer-token-file"),
    caFile: flags.text("ca-cert"),
    certFile: flags.text("cert"),
    keyFile: flags.text("key"),
    proxyUrl: flags.text("proxy-url"),
    bypassesCache: flags.isEnabled("nocache"),
    skipsTlsVerification: flags.isEnabled("tls-skip-verify"),
    usesEnvironmentProxy: flags.isEnabled("envproxy"),
    retries: flags.integer("retries"),
    minBackoffSeconds: flags.integer("min-backoff"),
    maxBackoffSeconds: flags.integer("max-backoff"),
    headers: Object.fromEntries(flags.list("header").map(parseHeaderFlag)),
  };
}

function parseHeaderFlag(header: string): [name: string, value: string] {
  const colon = header.indexOf(":");
  if (colon <= 0) throw new UsageError(`--header has no colon, want "Name: value"`);
  return [header.slice(0, colon).trim(), header.slice(colon + 1).trim()];
}
