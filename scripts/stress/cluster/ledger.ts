/** Pushes numbered lines as agents do, again until they are taken, and holds answers against what was acknowledged. */
import { setTimeout as sleep } from "node:timers/promises";

const STREAMS = 6;
const LINES_A_STREAM = 5;
/** Soon there is more than a querier would fetch to count it: ingesters count, and are struck while they do. */
const LINE_BYTES = 300;
const PAGE = 5000;
const SELECTOR = '{ledger=~".+"}';
const PUSH_PAUSE_MS = 300;
const READ_PAUSE_MS = 2000;
const TIMEOUT_MS = 60_000;

interface Answer {
  readonly warnings?: readonly string[];
  readonly data: { result: { value: [number, string]; values: [time: string, line: string][] }[] };
}

export class Ledger {
  /** Lines are numbered from 0, and so many were taken. */
  acknowledged = 0;
  /** Counts that were given as whole and were not. */
  readonly wrong: string[] = [];
  readonly #url: string;
  readonly #begin = now();
  #sent = 0;
  #heard = new Map<string, { count: number; slowestMs: number }>();

  constructor(url: string) {
    this.#url = `${url}/loki/api/v1`;
  }

  /** Ends when the signal is aborted and the last push is taken. */
  async write(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const entry = () => [`${now() + BigInt(this.#sent)}`, `${this.#sent++}`.padEnd(LINE_BYTES)];
      const streams = Array.from({ length: STREAMS }, (_, at) => ({
        stream: { ledger: `${at}` },
        values: Array.from({ length: LINES_A_STREAM }, entry),
      }));
      const headers = { "Content-Type": "application/json" };
      const push = { method: "POST", headers, body: JSON.stringify({ streams }) };
      while ((await this.#ask("push", {}, push)) === undefined) await sleep(PUSH_PAUSE_MS);
      this.acknowledged = this.#sent;
      await sleep(PUSH_PAUSE_MS);
    }
  }

  /** Counts the lines again and again: no fewer than were acknowledged before, no more than were sent. */
  async read(signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleep(READ_PAUSE_MS)) {
      const least = this.acknowledged;
      const answer = await this.#ask("query", { query: `sum(count_over_time(${SELECTOR}[1d]))` });
      if (answer === undefined || answer.warnings !== undefined) continue;
      const count = Number(answer.data.result[0]?.value[1] ?? 0);
      if (count < least || count > this.#sent)
        this.wrong.push(`${count} in place of ${least} to ${this.#sent}`);
    }
  }

  /** Reads every line. */
  async audit(): Promise<{ readonly lost: number; readonly twice: number }> {
    const counts = new Uint8Array(this.acknowledged);
    for (let start = this.#begin, size = PAGE; size === PAGE; ) {
      const window = { start: `${start}`, end: `${now()}`, limit: `${PAGE}`, direction: "forward" };
      const answer = await this.#ask("query_range", { query: SELECTOR, ...window });
      if (answer === undefined) throw new Error(this.takeAnswers().join("\n"));
      const lines = answer.data.result.flatMap((stream) => stream.values);
      for (const [time, line] of lines) {
        counts[Number(line)]!++;
        if (BigInt(time) >= start) start = BigInt(time) + 1n;
      }
      size = lines.length;
    }
    const lines = (isIt: (count: number) => boolean) => counts.filter(isIt).length;
    return { lost: lines((count) => count === 0), twice: lines((count) => count > 1) };
  }

  /** What was answered since the last call, a line for each status and text. */
  takeAnswers(): string[] {
    const heard = [...this.#heard].sort();
    this.#heard = new Map();
    return heard.map(
      ([what, { count, slowestMs }]) => `${count} × ${what} (up to ${slowestMs} ms)`,
    );
  }

  /** Undefined for a refusal. */
  async #ask(
    path: string,
    params: Record<string, string>,
    init: RequestInit = {},
  ): Promise<Answer | undefined> {
    const startMs = Date.now();
    const url = `${this.#url}/${path}?${new URLSearchParams(params)}`;
    const [status, text] = await fetch(url, { ...init, signal: AbortSignal.timeout(TIMEOUT_MS) })
      .then(async (response) => [response.status, await response.text()] as const)
      .catch((error) => [599, `${error}`] as const);
    const answer: Answer | undefined = status < 300 ? JSON.parse(text || "{}") : undefined;
    const words = answer === undefined ? text.split(/\r?\n/)[0]! : (answer.warnings?.[0] ?? "");
    const what = `${path} ${status} ${words.replaceAll(/[\d.:]{3,}/g, "…").slice(0, 100)}`.trim();
    const { count = 0, slowestMs = 0 } = this.#heard.get(what) ?? {};
    this.#heard.set(what, {
      count: count + 1,
      slowestMs: Math.max(slowestMs, Date.now() - startMs),
    });
    return answer;
  }
}

function now(): bigint {
  return BigInt(Date.now()) * 1_000_000n;
}
