/**
 * The HTTP client that CLI commands use to call a lokits or Loki server. It handles authentication,
 * TLS, proxies and retries. Its error messages match logcli's, because scripts may depend on them.
 */

import { type Backoff, backoffMs } from "../../core/lib/concurrency/backoff.ts";
import type { Transport } from "../../core/lib/net/transport.ts";
import { fetchWithTransport } from "../platform/network.ts";
import { resolveProxy } from "../platform/proxy.ts";
import { isStderrTerminal } from "../platform/standard-streams.ts";
import { readTextFileSync } from "../platform/text-file.ts";
import { VERSION } from "../platform/version.ts";
import { UsageError } from "../terminal/flags.ts";
import { logToStderr } from "../terminal/stderr-log.ts";
import { findLocalServer } from "./local-servers.ts";
import { describeConnectionError, readResponseJson } from "./response.ts";

const DEFAULT_ADDR = "http://localhost:3100";
/** Maximum characters of an error response to show. */
const MAX_ERROR_BODY = 4096;

/** A longer GET is sent as a POST, because nginx limits the request line to 8 KiB. */
const MAX_URL_LENGTH = 7000;

/** The prefix of logcli's final error message, which depends on the command. */
export type FailurePrefix = "Query failed" | "Error doing request";

/** Appends the parameters to the path, sorted by name as in Go. */
export function withParams(path: string, params: URLSearchParams): string {
  const sorted = new URLSearchParams(params);
  sorted.sort();
  return sorted.size === 0 ? path : `${path}?${sorted}`;
}

/** How to reach a server. Errors name the flag that corresponds to an option. */
export interface ClientOptions {
  readonly address?: string | undefined;
  readonly tenant?: string | undefined;
  readonly queryTags?: string | undefined;
  readonly authHeader?: string | undefined;
  readonly username?: string | undefined;
  readonly password?: string | undefined;
  readonly bearerToken?: string | undefined;
  readonly bearerTokenFile?: string | undefined;
  readonly caFile?: string | undefined;
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly proxyUrl?: string | undefined;
  readonly bypassesCache?: boolean | undefined;
  readonly skipsTlsVerification?: boolean | undefined;
  readonly usesEnvironmentProxy?: boolean | undefined;
  readonly retries?: number | undefined;
  readonly minBackoffSeconds?: number | undefined;
  readonly maxBackoffSeconds?: number | undefined;
  readonly headers?: Readonly<Record<string, string>>;
}

/** The server responded with an error status. */
export class ResponseError extends Error {
  readonly status: number;
  readonly body: string;

  constructor(message: string, status: number, body: string) {
    super(message);
    this.status = status;
    this.body = body;
  }
}

export class Client {
  readonly baseUrl: string;
  readonly transport: Transport;
  readonly retries: number;
  readonly #options: ClientOptions;
  readonly #failurePrefix: FailurePrefix;
  /** Cancels every request of this client. */
  readonly #signal: AbortSignal | undefined;
  readonly #backoff: Backoff;

  /** Throws UsageError if options conflict or name unreadable files. */
  constructor(
    options: ClientOptions,
    failure: FailurePrefix = "Error doing request",
    signal?: AbortSignal,
  ) {
    const baseUrl = parseBaseUrl(options.address ?? DEFAULT_ADDR);
    this.transport = createTransport(options);
    // This also reports invalid headers now instead of at the first request.
    const hasCredential = new Headers(buildHeaders(options)).has("authorization");
    const local =
      hasCredential || this.transport.proxy !== undefined ? undefined : findLocalServer(baseUrl);
    this.baseUrl = local?.baseUrl ?? baseUrl;
    this.retries = options.retries ?? 0;
    const minSeconds = Math.max(0.5, options.minBackoffSeconds ?? 0);
    this.#backoff = {
      minMs: 1000 * minSeconds,
      maxMs: 1000 * Math.max(minSeconds, options.maxBackoffSeconds ?? 0),
    };
    this.#options = local
      ? { ...options, headers: { ...options.headers, Authorization: `Bearer ${local.token}` } }
      : options;
    this.#failurePrefix = failure;
    this.#signal = signal;
  }

  /** Headers are rebuilt for each request, because the token file may have changed. */
  get headers(): Readonly<Record<string, string>> {
    return buildHeaders(this.#options);
  }

  /**
   * Logs the request URL to stderr as logcli does, except on a terminal, where it would clutter the
   * output.
   */
  logRequest(path: string, params: URLSearchParams): void {
    if (!isStderrTerminal()) logToStderr(this.baseUrl + withParams(path, params));
  }

  /** Returns the parsed JSON body. An error response throws with the server's message. */
  async get(path: string, params: URLSearchParams, init: RequestInit = {}): Promise<unknown> {
    const target = withParams(path, params);
    const response = await this.send(target, init);
    try {
      return await readResponseJson(response);
    } catch (error) {
      if (isConnectionError(error)) throw connectionError("GET", this.baseUrl + target, error);
      throw error;
    }
  }

  /**
   * Sends a request and returns the successful response. Connection errors, 429 and 5xx are retried
   * as --retries allows; other failures throw immediately.
   */
  async send(path: string, init: RequestInit): Promise<Response> {
    for (let attempt = 0; ; attempt++) {
      const retriesLeft = this.retries - attempt;
      const outcome = await this.#attempt(path, init, retriesLeft);
      if (outcome instanceof Response) return outcome;
      (init.signal ?? this.#signal)?.throwIfAborted();
      if (retriesLeft <= 0 || outcome.isPermanent) throw outcome.error;
      logToStderr(outcome.error.message);
      const waitMs = backoffMs(this.#backoff, attempt + 1);
      await new Promise((resolve) => setTimeout(resolve, waitMs));
    }
  }

  async #attempt(
    path: string,
    init: RequestInit,
    retriesLeft: number,
  ): Promise<Response | { readonly error: Error; readonly isPermanent: boolean }> {
    const headers = { ...this.headers, ...(init.headers as Record<string, string> | undefined) };
    try {
      const { target, form } = toFormIfLong(path, init);
      const request = {
        signal: this.#signal ?? null,
        ...init,
        ...form,
        ...this.transport,
        headers: { ...headers, ...form?.headers },
      };
      const response = await fetchWithTransport(this.baseUrl + target, request);
      if (response.ok) return response;
      const { status } = response;
      const body = (await response.text()).trim().slice(0, MAX_ERROR_BODY);
      // Only 429 and 5xx are transient.
      const isPermanent = status < 500 && status !== 429;
      const message = `Error response from server: ${body} (${status})`;
      const hint = authHint(status, body);
      // Use a short message on a terminal unless retries are involved. Scripts always get logcli's
      // full wording.
      if (isStderrTerminal() && (isPermanent || this.retries === 0))
        return { error: new ResponseError(message + hint, status, body), isPermanent };
      const text = `${message} attempts remaining: ${isPermanent ? 0 : retriesLeft}`;
      if (retriesLeft > 0 && !isPermanent) return { error: new Error(text), isPermanent };
      const end = `${this.#failurePrefix}: run out of attempts while querying the server`;
      return { error: new ResponseError(`${text}${hint}\n${end}`, status, body), isPermanent };
    } catch (error) {
      const isPermanent = !isConnectionError(error);
      return {
        error: connectionError(init.method ?? "GET", this.baseUrl + path, error),
        isPermanent,
      };
    }
  }
}

/** For status 401, returns a line that names the flags to pass. Otherwise returns "". */
export function authHint(status: number, body: string): string {
  if (status !== 401) return "";
  if (body.includes("no org id")) return "\nname the tenant with --org-id (LOKI_ORG_ID)";
  return (
    "\npass valid credentials with --username and --password (LOKI_USERNAME, LOKI_PASSWORD), " +
    "--bearer-token (LOKI_BEARER_TOKEN) or --bearer-token-file (LOKI_BEARER_TOKEN_FILE)"
  );
}

/** Turns a long GET into a form POST, because most proxies and servers reject long URLs. */
function toFormIfLong(path: string, { method = "GET" }: RequestInit) {
  const queryStart = path.indexOf("?");
  if (method !== "GET" || path.length <= MAX_URL_LENGTH || queryStart < 0)
    return { target: path, form: undefined };
  const headers = { "Content-Type": "application/x-www-form-urlencoded" };
  const form = { method: "POST", body: path.slice(queryStart + 1), headers };
  return { target: path.slice(0, queryStart), form };
}

/**
 * Throws UsageError unless `addr` is an HTTP URL. Strips credentials to keep them out of messages.
 */
function parseBaseUrl(addr: string): string {
  const baseUrl = addr.replace(/\/+$/, "");
  if (!/^https?:\/\//.test(baseUrl) || !URL.canParse(baseUrl))
    throw new UsageError(`--addr is "${stripCredentials(baseUrl)}", want http://… or https://…`);
  return stripCredentials(baseUrl);
}

function stripCredentials(baseUrl: string): string {
  return baseUrl.replace(/^(\w+:\/\/)[^/?#]*@/, "$1");
}

/** Connection errors have a code; an invalid request has none. */
function isConnectionError(error: unknown): boolean {
  return error instanceof Error && "code" in error;
}

const UNREACHABLE_CODES: ReadonlySet<string> = new Set([
  "ECONNREFUSED",
  "ConnectionRefused",
  "ENOTFOUND",
  "EHOSTUNREACH",
  "FailedToOpenSocket",
]);

function connectionError(method: string, url: string, error: unknown): Error {
  // Go's HTTP errors spell the method as "Get" or "Post".
  const verb = method.slice(0, 1) + method.slice(1).toLowerCase();
  const { code } = error as NodeJS.ErrnoException;
  const hint = UNREACHABLE_CODES.has(code ?? "") ? " (--addr or LOKI_ADDR names the server)" : "";
  // The cause comes first, because the URL may span several lines.
  return new Error(
    `${describeConnectionError(error)}${hint}: error sending request ${verb} "${url}"`,
    {
      cause: error,
    },
  );
}

// Builds request headers: tenant, query tags, authorization, user agent and `--header` values.

/** Throws UsageError for an invalid header. The message omits the value, which may be a secret. */
function buildHeaders(options: ClientOptions): Record<string, string> {
  const org = options.tenant;
  const tags = options.queryTags;
  const headers: Record<string, string> = {
    "User-Agent": `lokits/${VERSION}`,
    ...(org !== undefined && { "X-Scope-OrgID": org }),
    ...(tags !== undefined && { "X-Query-Tags": tags }),
    ...(options.bypassesCache && { "Cache-Control": "no-cache" }),
    ...options.headers,
  };
  const auth = buildAuthorization(options);
  if (auth !== undefined) headers[options.authHeader ?? "Authorization"] = auth;
  for (const [name, value] of Object.entries(headers)) assertHeader(name, value);
  return headers;
}

function assertHeader(name: string, value: string): void {
  // A name must be an HTTP token.
  if (!/^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/.test(name))
    throw new UsageError(`"${name}" is not a valid header name`);
  // A value may contain tabs, printable ASCII and the characters U+0080 to U+00FF.
  if (/[^\t\x20-\x7e\x80-\xff]/.test(value))
    throw new UsageError(`the value of header ${name} contains invalid characters`);
}

function buildAuthorization(options: ClientOptions): string | undefined {
  const user = options.username;
  const password = options.password;
  const token = options.bearerToken;
  const file = options.bearerTokenFile;
  const hasUser = user !== undefined || password !== undefined;
  if (hasUser && (token !== undefined || file !== undefined)) {
    throw new UsageError(
      "at most one of HTTP basic auth (username/password), bearer-token & bearer-token-file is allowed to be configured",
    );
  }
  if (token !== undefined && file !== undefined) {
    throw new UsageError(
      "at most one of the options bearer-token & bearer-token-file is allowed to be configured",
    );
  }
  // As in logcli, basic auth needs both a user and a password.
  if (user !== undefined && password !== undefined) return encodeBasicAuth(user, password);
  if (token !== undefined) return `Bearer ${token}`;
  if (file !== undefined) return `Bearer ${readOptionFile("bearer-token-file", file).trim()}`;
  return readUrlCredentials(options.address);
}

/** Reads credentials from `http://user:password@host`, as curl does. */
function readUrlCredentials(addr: string | undefined): string | undefined {
  if (addr === undefined || !URL.canParse(addr)) return undefined;
  const { username, password } = new URL(addr);
  if (username === "" && password === "") return undefined;
  return encodeBasicAuth(decodeURIComponent(username), decodeURIComponent(password));
}

/** Encodes as UTF-8, because credentials may contain any character. */
function encodeBasicAuth(user: string, password: string): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`;
}

// TLS certificates and the proxy of the client's connections.

/** Throws UsageError for an unreadable or invalid certificate file, or an invalid proxy URL. */
function createTransport(options: ClientOptions): Transport {
  const tls = {
    ...loadCaCertificate(options),
    ...loadClientCertificate(options),
    ...readSkipVerify(options),
  };
  const proxy = chooseProxy(options);
  return {
    ...(Object.keys(tls).length > 0 && { tls }),
    ...(proxy !== undefined && { proxy }),
  };
}

function loadCaCertificate(options: ClientOptions): { ca?: string } {
  const file = options.caFile;
  if (file === undefined) return {};
  const ca = readOptionFile("ca-cert", file);
  if (!/-----BEGIN [A-Z ]*CERTIFICATE-----/.test(ca))
    throw new UsageError(`--ca-cert ${file} has no certificate, want PEM`);
  validateTls({ ca }, `--ca-cert ${file} has a certificate that cannot be read`);
  return { ca };
}

function loadClientCertificate(options: ClientOptions): { cert?: string; key?: string } {
  const certFile = options.certFile;
  const keyFile = options.keyFile;
  if (certFile === undefined && keyFile === undefined) return {};
  if (certFile === undefined || keyFile === undefined)
    throw new UsageError("--cert and --key must be used together");
  const cert = readOptionFile("cert", certFile);
  const key = readOptionFile("key", keyFile);
  validateTls(
    { cert, key },
    `--cert ${certFile} and --key ${keyFile} are not a valid PEM key pair`,
  );
  return { cert, key };
}

function readSkipVerify(options: ClientOptions): { rejectUnauthorized?: boolean } {
  return options.skipsTlsVerification ? { rejectUnauthorized: false } : {};
}

/**
 * Validates early, because at connection time Bun reports a bad file as a possible typo in the URL.
 */
function validateTls(options: { ca?: string; cert?: string; key?: string }, problem: string): void {
  // Few commands have certificates, and these modules would slow down the start of all.
  const { createPrivateKey, X509Certificate } = process.getBuiltinModule("node:crypto");
  const { createSecureContext } = process.getBuiltinModule("node:tls");
  try {
    createSecureContext(options);
    // Deno accepts a key that does not match the certificate.
    const { cert, key } = options;
    if (cert && key && !new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
      throw new Error("the key does not match the certificate");
  } catch (error) {
    throw new UsageError(`${problem}: ${error instanceof Error ? error.message : String(error)}`);
  }
}

function chooseProxy(options: ClientOptions): string | undefined {
  const url = new URL(options.address ?? "http://localhost");
  const flagProxy = options.proxyUrl;
  if (flagProxy !== undefined) {
    // The message omits the URL, which may contain a password.
    if (!/^https?:\/\//.test(flagProxy) || !URL.canParse(flagProxy))
      throw new UsageError("--proxy-url is not a valid URL, want http://host:port");
    return flagProxy;
  }
  return options.usesEnvironmentProxy ? resolveProxy(url, process.env) : undefined;
}

/** Reads the file given by a flag such as `--ca-cert`. Throws UsageError if it is unreadable. */
function readOptionFile(name: string, path: string): string {
  try {
    return readTextFileSync(path);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new UsageError(`--${name} ${path} cannot be read: ${reason}`);
  }
}
