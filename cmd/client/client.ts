/** The HTTP client of all commands that talk to a Loki server: retries, backoff, errors in logcli's words. */

import type { Transport } from "../../core/lib/net/transport.ts";
import { fetchWithTransport } from "../platform/network.ts";
import { type Flags, UsageError } from "../terminal/flags.ts";
import { logToStderr } from "../terminal/stderr-log.ts";
import { buildHeaders } from "./headers.ts";
import { describeConnectionError, readResponseJson } from "./response.ts";
import { createTransport } from "./transport.ts";

const DEFAULT_ADDR = "http://localhost:3100";
/** Maximum characters of an error response to show. */
const ERROR_BODY_MAX = 4096;

/** nginx limits the request line to 8 KiB. */
const URL_LENGTH_MAX = 7000;

/** The prefix of logcli's final error message, which depends on the command. */
export type FailurePrefix = "Query failed" | "Error doing request";

/** Appends the parameters to the path, sorted by name as in Go. */
export function withParams(path: string, params: URLSearchParams): string {
  const sorted = new URLSearchParams(params);
  sorted.sort();
  return sorted.size === 0 ? path : `${path}?${sorted}`;
}

export class Client {
  readonly base: string;
  readonly transport: Transport;
  readonly retries: number;
  readonly #flags: Flags;
  readonly #failurePrefix: FailurePrefix;
  /** Cancels every request of this client. */
  readonly #signal: AbortSignal | undefined;
  readonly #backoffMs: { readonly min: number; readonly max: number };

  /** Throws UsageError if flags conflict or name unreadable files. */
  constructor(flags: Flags, failure: FailurePrefix = "Error doing request", signal?: AbortSignal) {
    this.base = parseBaseUrl(flags.text("addr") ?? DEFAULT_ADDR);
    this.transport = createTransport(flags);
    this.retries = flags.count("retries") ?? 0;
    const seconds = (name: string) => flags.count(name) ?? 0;
    const min = Math.max(0.5, seconds("min-backoff"));
    this.#backoffMs = { min: 1000 * min, max: 1000 * Math.max(min, seconds("max-backoff")) };
    this.#flags = flags;
    this.#failurePrefix = failure;
    this.#signal = signal;
    buildHeaders(flags);
  }

  /** Headers are rebuilt for each request, because the token file may have changed. */
  get headers(): Readonly<Record<string, string>> {
    return buildHeaders(this.#flags);
  }

  /** Logs the URL as logcli does, for scripts. On a terminal it would bury the result. */
  logRequest(path: string, params: URLSearchParams): void {
    if (!process.stderr.isTTY) logToStderr(this.base + withParams(path, params));
  }

  /** Returns the parsed JSON body. An error response throws with the server's message. */
  async get(path: string, params: URLSearchParams, init: RequestInit = {}): Promise<unknown> {
    const target = withParams(path, params);
    const response = await this.send(target, init);
    try {
      return await readResponseJson(response);
    } catch (error) {
      if (isConnectionError(error)) throw connectionError("GET", this.base + target, error);
      throw error;
    }
  }

  async send(path: string, init: RequestInit): Promise<Response> {
    for (let attempt = 0; ; attempt++) {
      const retriesLeft = this.retries - attempt;
      const outcome = await this.#attempt(path, init, retriesLeft);
      if (outcome instanceof Response) return outcome;
      this.#signal?.throwIfAborted();
      if (retriesLeft <= 0 || outcome.final) throw outcome.error;
      logToStderr(outcome.error.message);
      const { min, max } = this.#backoffMs;
      const waitMs = Math.min(max, min * 2 ** attempt);
      await new Promise((resolve) => setTimeout(resolve, waitMs));
    }
  }

  async #attempt(
    path: string,
    init: RequestInit,
    retriesLeft: number,
  ): Promise<Response | { readonly error: Error; readonly final: boolean }> {
    const headers = { ...this.headers, ...(init.headers as Record<string, string> | undefined) };
    try {
      const [target, form] = toFormIfLong(path, init);
      const request = {
        signal: this.#signal ?? null,
        ...init,
        ...form,
        ...this.transport,
        headers: { ...headers, ...form?.headers },
      };
      const response = await fetchWithTransport(this.base + target, request);
      if (response.ok) return response;
      const { status } = response;
      const body = (await response.text()).trim().slice(0, ERROR_BODY_MAX);
      // Only transient failures are retried.
      const final = status < 500 && status !== 429;
      const message = `Error response from server: ${body} (${status})`;
      // Scripts get logcli's wording. On a terminal, attempts matter only if there are retries.
      if (process.stderr.isTTY && (final || this.retries === 0))
        return { error: new Error(message), final };
      const text = `${message} attempts remaining: ${final ? 0 : retriesLeft}`;
      if (retriesLeft > 0 && !final) return { error: new Error(text), final };
      const end = `${this.#failurePrefix}: run out of attempts while querying the server`;
      return { error: new Error(`${text}\n${end}`), final };
    } catch (error) {
      const final = !isConnectionError(error);
      return { error: connectionError(init.method ?? "GET", this.base + path, error), final };
    }
  }
}

/** Turns a long GET into a form POST, because most proxies and servers reject long URLs. */
function toFormIfLong(path: string, { method = "GET" }: RequestInit) {
  const queryStart = path.indexOf("?");
  if (method !== "GET" || path.length <= URL_LENGTH_MAX || queryStart < 0)
    return [path, undefined] as const;
  const headers = { "Content-Type": "application/x-www-form-urlencoded" };
  return [
    path.slice(0, queryStart),
    { method: "POST", body: path.slice(queryStart + 1), headers },
  ] as const;
}

/**
 * Throws UsageError unless `addr` is an HTTP URL. Strips credentials to keep them out of messages.
 */
function parseBaseUrl(addr: string): string {
  const base = addr.replace(/\/+$/, "");
  if (!/^https?:\/\//.test(base) || !URL.canParse(base))
    throw new UsageError(`--addr is "${stripCredentials(base)}", want http://… or https://…`);
  return stripCredentials(base);
}

function stripCredentials(base: string): string {
  return base.replace(/^(\w+:\/\/)[^/?#]*@/, "$1");
}

/** Connection errors have a code; an invalid request has none. */
function isConnectionError(error: unknown): boolean {
  return error instanceof Error && "code" in error;
}

const UNREACHABLE_CODES: ReadonlySet<string> = new Set([
  ...["ECONNREFUSED", "ConnectionRefused", "ENOTFOUND", "EHOSTUNREACH", "FailedToOpenSocket"],
]);

function connectionError(method: string, url: string, error: unknown): Error {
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
