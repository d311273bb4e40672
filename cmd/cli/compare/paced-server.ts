/** Sends requests to one of the compared servers, one at a time and with pauses between them. */
import { setTimeout as sleep } from "node:timers/promises";
import type { QueryResult } from "../../../core/model/result.ts";
import { type Client, ResponseError } from "../../client/client.ts";
import { parseQueryResult } from "../../client/query-result.ts";
import { excerpt, getListField } from "../../client/response.ts";
import type { ComparedRange } from "./compared-query.ts";

export interface ServerRequest {
  readonly route: "query" | "query_range";
  readonly params: Readonly<Record<string, string>>;
  readonly tenant: string | undefined;
}

export type ServerResponse = { readonly tookMs: number } & (
  | { readonly kind: "result"; readonly result: QueryResult; readonly warnings: readonly string[] }
  /** The server rejected this query, or failed to respond. */
  | { readonly kind: "rejected" | "failed"; readonly message: string }
);

const TIMEOUT_MS = 5 * 60_000;

export class PacedServer {
  readonly #client: Client;
  readonly #intervalMs: number;
  #nextStartMs = 0;

  constructor(client: Client, intervalMs: number) {
    this.#client = client;
    this.#intervalMs = intervalMs;
  }

  get url(): string {
    return this.#client.baseUrl;
  }

  async query({ route, params, tenant }: ServerRequest): Promise<ServerResponse> {
    await this.#waitForTurn();
    const startMs = performance.now();
    try {
      const body = await this.#get(route, params, tenant);
      const tookMs = performance.now() - startMs;
      return {
        kind: "result",
        result: parseQueryResult(body),
        warnings: getListField(body, "warnings"),
        tookMs,
      };
    } catch (error) {
      return {
        kind: isRejection(error) ? "rejected" : "failed",
        message: describeError(error),
        tookMs: performance.now() - startMs,
      };
    }
  }

  /** Returns the values of a label, or the names of all labels if `label` is "". */
  async listLabels(
    label: string,
    selector: string,
    range: ComparedRange,
  ): Promise<readonly string[]> {
    await this.#waitForTurn();
    const params = { ...toRangeParams(range), ...(selector && { query: selector }) };
    try {
      return getListField(
        await this.#get(label ? `label/${encodeURIComponent(label)}/values` : "labels", params),
        "data",
      );
    } catch (cause) {
      if (isRejection(cause)) return [];
      throw new Error(`${this.url}: ${describeError(cause)}`, { cause });
    }
  }

  #get(route: string, params: ServerRequest["params"], tenant?: string): Promise<unknown> {
    // A tenant from the command line takes precedence over that of a logged query.
    const hasTenant = new Headers(this.#client.headers).has("X-Scope-OrgID");
    return this.#client.get(`/loki/api/v1/${route}`, new URLSearchParams(params), {
      headers: tenant === undefined || hasTenant ? {} : { "X-Scope-OrgID": tenant },
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
  }

  async #waitForTurn(): Promise<void> {
    await sleep(Math.max(0, this.#nextStartMs - performance.now()));
    this.#nextStartMs = performance.now() + this.#intervalMs;
  }
}

export function toRangeParams({ startMs, endMs }: ComparedRange) {
  return { start: new Date(startMs).toISOString(), end: new Date(endMs).toISOString() };
}

function isRejection(error: unknown): boolean {
  return error instanceof ResponseError && (error.status === 400 || error.status === 422);
}

export function describeError(error: unknown): string {
  if (error instanceof ResponseError) {
    const hint = error.status === 401 ? "; see --org-id, --username and --reference-username" : "";
    return `${excerpt(error.body)} (${error.status})${hint}`;
  }
  // The client's advice names --addr, which may be the other server.
  return (error as Error).message.split(/ \(--addr|; check --addr|: error sending/, 1)[0]!;
}
