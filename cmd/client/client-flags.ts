/**
 * Defines the flags of all commands that connect to a server. The flag names and environment
 * variables match those of logcli, Loki's CLI.
 */
import type { ArgsDef } from "citty";
import { type Flags, UsageError } from "../terminal/flags.ts";
import type { ClientOptions } from "./client.ts";

export const CLIENT_ARGS: ArgsDef = {
  addr: { type: "string", description: "Server URL (LOKI_ADDR)", valueHint: "URL" },
  "org-id": {
    type: "string",
    description: "Tenant, sent as X-Scope-OrgID (LOKI_ORG_ID)",
    valueHint: "ID",
  },
  username: { type: "string", description: "Username for HTTP basic auth (LOKI_USERNAME)" },
  password: { type: "string", description: "Password for HTTP basic auth (LOKI_PASSWORD)" },
  "bearer-token": {
    type: "string",
    description: "Token for the Authorization header (LOKI_BEARER_TOKEN)",
  },
  "bearer-token-file": {
    type: "string",
    description: "File that holds the token, read for each request (LOKI_BEARER_TOKEN_FILE)",
    valueHint: "FILE",
  },
  "auth-header": {
    type: "string",
    description: "Name of the authorization header (LOKI_AUTH_HEADER)",
    default: "Authorization",
  },
  header: {
    type: "string",
    description: "Additional HTTP header, may be repeated",
    valueHint: "Name: value",
  },
  "query-tags": {
    type: "string",
    description: "Tags for the server's log, sent as X-Query-Tags (LOKI_QUERY_TAGS)",
  },
  "ca-cert": {
    type: "string",
    description: "CA certificates to trust (LOKI_CA_CERT_PATH)",
    valueHint: "FILE",
  },
  cert: {
    type: "string",
    description: "Client certificate (LOKI_CLIENT_CERT_PATH)",
    valueHint: "FILE",
  },
  key: {
    type: "string",
    description: "Key of the client certificate (LOKI_CLIENT_KEY_PATH)",
    valueHint: "FILE",
  },
  "tls-skip-verify": {
    type: "boolean",
    description: "Skip TLS certificate verification (LOKI_TLS_SKIP_VERIFY)",
  },
  "proxy-url": {
    type: "string",
    description: "HTTP proxy URL (LOKI_HTTP_PROXY_URL)",
    valueHint: "URL",
  },
  envproxy: {
    type: "boolean",
    description: "Use HTTP_PROXY or HTTPS_PROXY (LOKI_ENV_PROXY)",
  },
  compress: {
    type: "boolean",
    description: "Request compressed responses; always on (LOKI_HTTP_COMPRESSION)",
  },
  nocache: { type: "boolean", description: "Send Cache-Control: no-cache (LOKI_NO_CACHE)" },
  retries: {
    type: "string",
    valueHint: "N",
    description: "Retries after a network error, 429 or 5xx (LOKI_CLIENT_RETRIES)",
  },
  "min-backoff": {
    type: "string",
    valueHint: "N",
    description: "Seconds before the first retry, then doubled (LOKI_CLIENT_MIN_BACKOFF)",
    default: "0",
  },
  "max-backoff": {
    type: "string",
    valueHint: "N",
    description: "Maximum seconds between retries (LOKI_CLIENT_MAX_BACKOFF)",
    default: "0",
  },
};

/** Maps each flag to the environment variable that supplies its default. */
export const CLIENT_ENVIRONMENT = {
  addr: "LOKI_ADDR",
  "org-id": "LOKI_ORG_ID",
  username: "LOKI_USERNAME",
  password: "LOKI_PASSWORD",
  "bearer-token": "LOKI_BEARER_TOKEN",
  "bearer-token-file": "LOKI_BEARER_TOKEN_FILE",
  "auth-header": "LOKI_AUTH_HEADER",
  "query-tags": "LOKI_QUERY_TAGS",
  "ca-cert": "LOKI_CA_CERT_PATH",
  cert: "LOKI_CLIENT_CERT_PATH",
  key: "LOKI_CLIENT_KEY_PATH",
  "tls-skip-verify": "LOKI_TLS_SKIP_VERIFY",
  "proxy-url": "LOKI_HTTP_PROXY_URL",
  envproxy: "LOKI_ENV_PROXY",
  compress: "LOKI_HTTP_COMPRESSION",
  nocache: "LOKI_NO_CACHE",
  retries: "LOKI_CLIENT_RETRIES",
  "min-backoff": "LOKI_CLIENT_MIN_BACKOFF",
  "max-backoff": "LOKI_CLIENT_MAX_BACKOFF",
};

/** Flags that may be repeated. */
export const REPEATABLE_CLIENT_FLAGS = ["header"];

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

export function parseClientOptions(flags: Flags): ClientOptions {
  return {
    address: flags.text("addr"),
    tenant: flags.text("org-id"),
    queryTags: flags.text("query-tags"),
    authHeader: flags.text("auth-header"),
    username: flags.text("username"),
    password: flags.text("password"),
    bearerToken: flags.text("bearer-token"),
    bearerTokenFile: flags.text("bearer-token-file"),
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
