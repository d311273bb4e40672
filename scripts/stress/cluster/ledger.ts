/**
 * The client of the cluster fault test (cluster-faults.ts). It pushes numbered lines and keeps a
 * ledger of those that were acknowledged, so that it can detect lost lines, duplicates and wrong
 * counts.
 */
import { setTimeout as sleep } from "node:timers/promises";

const STREAMS = 6;
const LINES_PER_STREAM = 5;
/**
 * Queriers let the ingesters count only when there is enough data. Long lines reach that point
 * early, so the faults hit that path too.
 */
const LINE_BYTES = 300;
const PAGE_LINES = 5000;
const SELECTOR = '{ledger=~".+"}';
const PUSH_PAUSE_MS = 300;
const READ_PAUSE_MS = 2000;
const NO_RESPONSE_STATUS = 599;
const TIMEOUT_MS = 60_000;

interface QueryResponse {
  readonly warnings?: readonly string[];
  readonly data: { result: { value: [number, string]; values: [time: string, line: string][] }[] };
}

export class Ledger {
  /** The number of acknowledged lines. Lines are numbered from 0. */
  acknowledged = 0;
  /** Incorrect counts that were returned without a warning. */
  readonly wrongCounts: string[] = [];
  readonly #url: string;
  readonly #startNs = now();
  #sent = 0;
  #responseStats = new Map<string, { count: number; slowestMs: number }>();

  constructor(url: string) {
    this.#url = `${url}/loki/api/v1`;
  }

  /**
   * Pushes lines until the signal aborts. Every push, including the last, is retried until it is
   * acknowledged.
   */
  async write(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // A line is its own number, padded with spaces. Adding the number to the time makes each
      // timestamp unique.
      const entry = () => [`${now() + BigInt(this.#sent)}`, `${this.#sent++}`.padEnd(LINE_BYTES)];
      const streams = Array.from({ length: STREAMS }, (_, index) => ({
        stream: { ledger: `${index}` },
        values: Array.from({ length: LINES_PER_STREAM }, entry),
      }));
      const headers = { "Content-Type": "application/json" };
      const push = { method: "POST", headers, body: JSON.stringify({ streams }) };
      while ((await this.#request("push", {}, push)) === undefined) await sleep(PUSH_PAUSE_MS);
      this.acknowledged = this.#sent;
      await sleep(PUSH_PAUSE_MS);
    }
  }

  /**
   * Repeatedly queries the line count, which must lie between the number acknowledged before the
   * query and the number sent.
   */
  async read(signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleep(READ_PAUSE_MS)) {
      const minExpected = this.acknowledged;
      const body = await this.#request("query", { query: `sum(count_over_time(${SELECTOR}[1d]))` });
      if (body === undefined || body.warnings !== undefined) continue;
      const count = Number(body.data.result[0]?.value[1] ?? 0);
      if (count < minExpected || count > this.#sent)
        this.wrongCounts.push(`${count}, expected ${minExpected} to ${this.#sent}`);
    }
  }

  /** Reads all lines back, and counts those that are missing or duplicated. */
  async audit(): Promise<{ readonly lost: number; readonly duplicated: number }> {
    const counts = new Uint8Array(this.acknowledged);
    let start = this.#startNs;
    let hasMorePages = true;
    while (hasMorePages) {
      const window = {
        start: `${start}`,
        end: `${now()}`,
        limit: `${PAGE_LINES}`,
        direction: "forward",
      };
      const body = await this.#request("query_range", { query: SELECTOR, ...window });
      if (body === undefined) throw new Error(this.takeResponseSummary().join("\n"));
      const lines = body.data.result.flatMap((stream) => stream.values);
      for (const [time, line] of lines) {
        counts[Number(line)]!++;
        if (BigInt(time) >= start) start = BigInt(time) + 1n;
      }
      hasMorePages = lines.length === PAGE_LINES;
    }
    return {
      lost: counts.filter((count) => count === 0).length,
      duplicated: counts.filter((count) => count > 1).length,
    };
  }

  /** Summarizes the responses since the last call, with one line per status and message. */
  takeResponseSummary(): string[] {
    const stats = [...this.#responseStats].sort();
    this.#responseStats = new Map();
    return stats.map(([key, { count, slowestMs }]) => `${count} × ${key} (up to ${slowestMs} ms)`);
  }

  /** Returns undefined if the request fails. */
  async #request(
    path: string,
    params: Record<string, string>,
    init: RequestInit = {},
  ): Promise<QueryResponse | undefined> {
    const startMs = Date.now();
    const url = `${this.#url}/${path}?${new URLSearchParams(params)}`;
    const [status, text] = await fetch(url, { ...init, signal: AbortSignal.timeout(TIMEOUT_MS) })
      .then(async (response) => [response.status, await response.text()] as const)
      .catch((error) => [NO_RESPONSE_STATUS, `${error}`] as const);
    const body: QueryResponse | undefined = status < 300 ? JSON.parse(text || "{}") : undefined;
    const message = body === undefined ? text.split(/\r?\n/)[0]! : (body.warnings?.[0] ?? "");
    // Mask addresses, times and long numbers, so that similar messages are counted together.
    const withoutNumbers = message.replaceAll(/[\d.:]{3,}/g, "…");
    const key = `${path} ${status} ${withoutNumbers.slice(0, 100)}`.trim();
    const { count = 0, slowestMs = 0 } = this.#responseStats.get(key) ?? {};
    this.#responseStats.set(key, {
      count: count + 1,
      slowestMs: Math.max(slowestMs, Date.now() - startMs),
    });
    return body;
  }
}

function now(): bigint {
  return BigInt(Date.now()) * 1_000_000n;
}
