/** Pushes numbered lines to a cluster without pause, and checks queries against their ledger. */
import assert from "node:assert/strict";
import type { ResultRow } from "../../harness/api.ts";
import { Ledger } from "../../harness/ledger.ts";

const STREAMS = 6;
/**
 * Queriers let the ingesters count only when there is enough data. Long lines reach that point
 * early, so the faults hit that path too.
 */
const LINE_BYTES = 300;
const PAGE_LINES = 5000;
const SELECTOR = '{ledger=~".+"}';
const PUSH_PAUSE_MS = 300;
const TIMEOUT_MS = 60_000;

interface TrafficOptions {
  /** Chooses the server for a request. */
  route(kind: "write" | "read"): { url: string; headers?: Record<string, string> };
  readonly linesPerStream: number;
  readonly readPauseMs: number;
  /** The age of the lines of every second stream. */
  readonly lateMs?: number;
}

export type Outcome = "ok" | "failed push" | "failed query" | "warning" | "short" | "spurious";
export type QueryKind = "count" | "range" | "lines";

export class Traffic {
  readonly ledger = new Ledger(LINE_BYTES);
  readonly #options: TrafficOptions;
  readonly #startSeconds: number;
  readonly #running = new Set<Promise<void>>();
  readonly #tally = new Map<string, { outcome: Outcome; count: number; example: string }>();
  #slowestMs = 0;

  constructor(options: TrafficOptions) {
    this.#options = options;
    this.#startSeconds = 60 * Math.floor((Date.now() - (options.lateMs ?? 0)) / 60_000);
  }

  /** Pushes and queries during `work`. */
  async during(
    queries: readonly QueryKind[],
    signal: AbortSignal,
    work: () => Promise<void>,
  ): Promise<void> {
    let isWorking = true;
    const repeat = async (pauseMs: number, action: () => Promise<void>) => {
      for (; isWorking && !signal.aborted; await Bun.sleep(pauseMs)) {
        const running = action();
        this.#running.add(running);
        await running;
        this.#running.delete(running);
      }
    };
    await Promise.all([
      repeat(PUSH_PAUSE_MS, () => this.#push(signal)),
      ...queries.map((kind) => repeat(this.#options.readPauseMs, () => this.check(kind))),
      work().finally(() => (isWorking = false)),
    ]);
  }

  /** Waits for the pushes and queries that are under way. */
  async drain(): Promise<void> {
    await Promise.all(this.#running);
  }

  /** Prints and returns the outcomes since the last call. */
  report(): Outcome[] {
    const rows = [...this.#tally.values()];
    for (const { outcome, count, example } of rows)
      console.log(`    ${count} × ${outcome}: ${example}`);
    console.log(`    the slowest response took ${this.#slowestMs} ms`);
    this.#tally.clear();
    this.#slowestMs = 0;
    return [...new Set(rows.map(({ outcome }) => outcome))];
  }

  /** A result must have every line that was acknowledged before the query, and none twice. */
  async check(kind: QueryKind): Promise<void> {
    const expected = this.ledger.acknowledged;
    const result = kind === "lines" ? await this.#readLines() : await this.#count(kind);
    if (result === undefined) return;
    const { lost, spurious } = Array.isArray(result)
      ? this.ledger.compare(result, expected)
      : { lost: expected - result, spurious: result - this.ledger.sent };
    if (lost > 0) this.#record("short", `${kind} lacks ${lost} of ${expected}`);
    if (spurious > 0) this.#record("spurious", `${kind} has ${spurious} too many`);
    if (lost <= 0 && spurious <= 0) this.#record("ok", "queries");
  }

  /** Retries until the push is acknowledged. */
  async #push(signal: AbortSignal): Promise<void> {
    const { linesPerStream, lateMs = 0 } = this.#options;
    const streams = Array.from({ length: STREAMS }, (_, index) => ({
      stream: { ledger: `${index}` },
      values: this.ledger.createEntries(linesPerStream, Date.now() - lateMs * (index % 2)),
    }));
    const deadlineMs = Date.now() + 10 * TIMEOUT_MS;
    while ((await this.#send("push", JSON.stringify({ streams }))) === undefined) {
      assert.ok(!signal.aborted && Date.now() < deadlineMs, "the cluster takes no pushes");
      await Bun.sleep(PUSH_PAUSE_MS);
    }
    this.ledger.acknowledge(streams);
    this.#record("ok", "pushes");
  }

  async #count(kind: "count" | "range"): Promise<number | undefined> {
    if (kind === "count") {
      const rows = await this.#query("query", { query: `sum(count_over_time(${SELECTOR}[1d]))` });
      return rows && Number(rows[0]?.value[1] ?? 0);
    }
    const rows = await this.#query("query_range", {
      query: `sum(count_over_time(${SELECTOR}[1m]))`,
      start: `${this.#startSeconds}`,
      end: `${60 * Math.ceil((Date.now() + 1) / 60_000)}`,
      step: "60",
    });
    return rows?.flatMap(({ values }) => values).reduce((sum, [, count]) => sum + Number(count), 0);
  }

  async #readLines(): Promise<string[] | undefined> {
    const lines: string[] = [];
    const end = `${Math.ceil(Date.now() / 1000) + 1}`;
    const params = { query: SELECTOR, end, limit: `${PAGE_LINES}`, direction: "forward" };
    for (let start = BigInt(this.#startSeconds) * 1_000_000_000n; ;) {
      const rows = await this.#query("query_range", { ...params, start: `${start}` });
      if (rows === undefined) return undefined;
      const entries = rows.flatMap(({ values }) => values);
      for (const [time, line] of entries) {
        lines.push(line);
        if (BigInt(time) >= start) start = BigInt(time) + 1n;
      }
      if (entries.length < PAGE_LINES) return lines;
    }
  }

  /** Returns undefined if the query fails or warns. */
  async #query(endpoint: string, params: Record<string, string>): Promise<ResultRow[] | undefined> {
    const search = new URLSearchParams(params);
    const { data, warnings } = JSON.parse((await this.#send(`${endpoint}?${search}`)) ?? "{}");
    if (warnings === undefined) return data?.result;
    this.#record("warning", `${warnings}`);
    return undefined;
  }

  /** Returns undefined if the request fails. */
  async #send(path: string, body?: string): Promise<string | undefined> {
    const { url, headers } = this.#options.route(body ? "write" : "read");
    const startMs = Date.now();
    try {
      const response = await fetch(`${url}/loki/api/v1/${path}`, {
        ...(body && { method: "POST", body }),
        headers: { "Content-Type": "application/json", ...headers },
        signal: AbortSignal.timeout(TIMEOUT_MS),
      });
      const text = await response.text();
      if (response.ok) return text;
      throw new Error(`${response.status} ${text.split(/\r?\n/)[0]}`);
    } catch (error) {
      this.#record(body ? "failed push" : "failed query", (error as Error).message);
      return undefined;
    } finally {
      this.#slowestMs = Math.max(this.#slowestMs, Date.now() - startMs);
    }
  }

  #record(outcome: Outcome, message: string): void {
    const example = message.slice(0, 300);
    // Messages that differ only in addresses, times and numbers are counted together.
    const key = outcome + example.replaceAll(/\d+/g, "");
    this.#tally.getOrInsertComputed(key, () => ({ outcome, count: 0, example })).count++;
  }
}
