/** Generates pushes for the memory scenarios, and checks that each line comes back exactly once. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Random } from "../../../core/sim/random.ts";
import { requestApi } from "../../harness/api.ts";

/** Lines take their padding from this text, which snappy cannot compress. */
export const NOISE = Buffer.from(new Random(1).bytes(3 << 20)).toString("base64url");
const MAX_STALLED_ATTEMPTS = 120;
/** Totals are compared for each value of the `group` label, which has this many values. */
const GROUPS = 10;

interface LoadShape {
  readonly streams: number;
  /** A push has `linesPerStream` lines for each of the next `streamsPerPush` streams. */
  readonly streamsPerPush: number;
  readonly linesPerStream: number;
  readonly paddingBytes: number;
  /** How far in the past the timestamps lie. The default is 0. */
  readonly ageMs?: number;
}

/**
 * A writer that numbers its lines and keeps their count and the sum of their numbers. A lost or a
 * doubled line changes the count, and one of each changes the sum.
 */
export class Ledger {
  readonly #shape: LoadShape;
  readonly #random = new Random(2);
  readonly #startMs: number;
  readonly #counts: Record<string, number> = {};
  readonly #sums: Record<string, number> = {};
  #lines = 0;
  #nextStream = 0;

  constructor(shape: LoadShape) {
    this.#shape = shape;
    this.#startMs = Date.now() - (shape.ageMs ?? 0);
  }

  /** Returns the next push as JSON. Its lines count as written. */
  nextBody(): string {
    const streams = Array.from({ length: this.#shape.streamsPerPush }, () => {
      const pod = this.#nextStream++ % this.#shape.streams;
      const group = `g${pod % GROUPS}`;
      const values = Array.from({ length: this.#shape.linesPerStream }, () =>
        this.#nextEntry(group),
      );
      return { stream: { job: "ledger", group, pod: `pod-${pod}` }, values };
    });
    return JSON.stringify({ streams });
  }

  /** Pushes at least `totalBytes`, one push at a time. */
  async write(url: string, totalBytes: number): Promise<void> {
    for (let bytes = 0; bytes < totalBytes;) {
      const body = this.nextBody();
      await pushWithRetries(url, body);
      bytes += body.length;
    }
  }

  /** Asserts that queries find every line once. */
  async verify(url: string, { isStrict = true } = {}): Promise<void> {
    // The window covers the whole run, with ten minutes to spare.
    const range = `[${Math.ceil((Date.now() - this.#startMs) / 1000) + 600}s]`;
    const counts = `count_over_time({job="ledger"} ${range})`;
    const sums = `sum_over_time({job="ledger"} | pattern "n=<n> <_>" | unwrap n ${range})`;
    assert.deepEqual(await sumByGroup(url, counts, isStrict), this.#counts);
    assert.deepEqual(await sumByGroup(url, sums, isStrict), this.#sums);
    console.log(`  ${this.#lines} lines, none lost or doubled`);
  }

  #nextEntry(group: string) {
    const number = ++this.#lines;
    this.#counts[group] = (this.#counts[group] ?? 0) + 1;
    this.#sums[group] = (this.#sums[group] ?? 0) + number;
    const { paddingBytes, ageMs = 0 } = this.#shape;
    const offset = this.#random.int(0, NOISE.length - paddingBytes);
    const padding = NOISE.slice(offset, offset + paddingBytes);
    const level = number % 20 === 0 ? "error" : "info";
    const timestamp = BigInt(Date.now() - ageMs) * 1_000_000n + BigInt(number % 1_000_000);
    const line = `n=${number} level=${level} ms=${offset % 1000} body=${padding}`;
    return [`${timestamp}`, line, { trace_id: padding.slice(0, 32) }];
  }
}

/** Sends a push once, and returns whether it was stored. A rejection must ask for a retry. */
export async function tryPush(
  url: string,
  body: string | Uint8Array<ArrayBuffer>,
  headers: Record<string, string> = {},
): Promise<boolean> {
  const response = await fetch(`${url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json", ...headers },
    body,
  });
  const text = await response.text();
  if (response.ok) return true;
  assert.ok(response.headers.has("Retry-After"), `a push got ${response.status}: ${text}`);
  return false;
}

let storedPushes = 0;

/** Retries until the push is stored. It fails if the server stops storing pushes altogether. */
export async function pushWithRetries(
  url: string,
  body: string | Uint8Array<ArrayBuffer>,
  headers: Record<string, string> = {},
): Promise<void> {
  let stalledAttempts = 0;
  let lastStoredPushes = storedPushes;
  while (!(await tryPush(url, body, headers))) {
    stalledAttempts = storedPushes === lastStoredPushes ? stalledAttempts + 1 : 0;
    lastStoredPushes = storedPushes;
    assert.ok(stalledAttempts < MAX_STALLED_ATTEMPTS, "the server has stopped storing pushes");
    await sleep(1000);
  }
  storedPushes++;
}

async function sumByGroup(
  url: string,
  expression: string,
  isStrict: boolean,
): Promise<Record<string, number>> {
  const time = `${Math.ceil(Date.now() / 1000) + 1}`;
  const response = await requestApi(url, "query", {
    query: `sum by (group) (${expression})`,
    time,
    ...(!isStrict && { strict: "false" }),
  });
  const text = await response.text();
  assert.ok(response.ok, `${expression} got ${response.status}: ${text}`);
  const samples: { metric: { group: string }; value: [number, string] }[] =
    JSON.parse(text).data.result;
  return Object.fromEntries(samples.map(({ metric, value }) => [metric.group, Number(value[1])]));
}
