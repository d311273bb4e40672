/**
 * Checks repeated queries, as one setup of the differential test. Like a dashboard, it sends each
 * query twice: first for a shifted time range, then for the requested one. Between the two, it
 * pushes late lines, flushes, or adds or cancels a delete request.
 *
 * Its data therefore changes, so it has a reference server of its own. That server never indexes or
 * flushes, which leaves it nothing to reuse between queries.
 */
import { Random } from "../../../core/sim/random.ts";
import { SECOND, type Stream, timeSlice } from "./data.ts";
import { type ComparedOutcome, queryReference, queryServer, type TestRequest } from "./results.ts";
import { flush, NO_INDEX, post, push, type Testbed } from "./testbed.ts";

const MAX_SHIFT_STEPS = 4;
/** Stands in for the step of an instant query. */
const REFRESH_SECONDS = 37.3;
const DELETED_SECONDS = 600n;

export class SlidingWindowTarget {
  readonly url: string;
  readonly #referenceUrl: string;
  readonly #streams: readonly Stream[];
  readonly #random: Random;
  #previousQuery: Promise<unknown> = Promise.resolve();
  #hasPendingDelete = false;
  /** The number of queries that evaluated fewer lines when they were repeated. */
  #reused = 0;

  private constructor({ data, seed }: Testbed, url: string, referenceUrl: string) {
    this.url = url;
    this.#referenceUrl = referenceUrl;
    this.#streams = data.streams.filter(({ entries }) => entries.length > 0);
    this.#random = new Random(seed);
  }

  static async start(testbed: Testbed): Promise<SlidingWindowTarget> {
    const { streams } = testbed.data;
    const { url } = await testbed.serve(testbed.createFolder());
    const reference = await testbed.serve(testbed.createFolder(), NO_INDEX);
    await push(reference.url, streams);
    await push(url, timeSlice(streams, 0, 0.5));
    await flush(url);
    await push(url, timeSlice(streams, 0.5, 1));
    return new SlidingWindowTarget(testbed, url, reference.url);
  }

  /** Queries run one at a time, so that both servers have the same lines during each. */
  async query(request: TestRequest): Promise<ComparedOutcome[]> {
    const outcomes = this.#previousQuery.then(() => this.#refresh(request));
    this.#previousQuery = outcomes;
    return await outcomes;
  }

  async pathUsage(): Promise<Record<string, number>> {
    return { reused: this.#reused };
  }

  async #refresh(request: TestRequest): Promise<ComparedOutcome[]> {
    const steps = this.#random.int(-MAX_SHIFT_STEPS, MAX_SHIFT_STEPS + 1);
    const shift = BigInt(steps * Math.round((request.step ?? REFRESH_SECONDS) * Number(SECOND)));
    const shifted = Object.entries(request).map(([name, value]) =>
      ["start", "end", "time"].includes(name) ? [name, `${BigInt(value) + shift}`] : [name, value],
    );
    await queryServer(this.url, Object.fromEntries(shifted));
    await this.#changeData();
    const expected = await queryReference(this.#referenceUrl, request);
    const refreshed = await queryServer(this.url, request);
    const repeated = await queryServer(this.url, request);
    const allLines = expected.stats?.totalPostFilterLines ?? 0;
    if ((repeated.stats?.totalPostFilterLines ?? 0) < allLines / 2) this.#reused++;
    return [refreshed, repeated].map((outcome) => ({ ...outcome, expected }));
  }

  async #changeData(): Promise<void> {
    if (this.#random.chance(0.3)) await this.#pushLateLine();
    if (this.#random.chance(0.3)) await this.#toggleDelete();
    // The next queries run while this flush and its indexing are under way.
    if (this.#random.chance(0.03)) await post(`${this.url}/flush`);
  }

  async #pushLateLine(): Promise<void> {
    const { labels, entries } = this.#random.pick(this.#streams);
    const entry = this.#random.pick(entries);
    const time = entry.time + BigInt(this.#random.int(1, Number(SECOND)));
    for (const url of [this.url, this.#referenceUrl])
      await push(url, [{ labels, entries: [{ ...entry, time }] }]);
  }

  /**
   * Alternately adds a delete request and cancels it. A request that stayed pending would prevent
   * the reuse of results.
   */
  async #toggleDelete(): Promise<void> {
    const { labels, entries } = this.#random.pick(this.#streams);
    const start = this.#random.pick(entries).time / SECOND;
    const params = new URLSearchParams({
      query: `{pod="${labels["pod"]}"}`,
      start: `${start}`,
      end: `${start + DELETED_SECONDS}`,
    });
    for (const url of [this.url, this.#referenceUrl]) {
      const route = `${url}/loki/api/v1/delete`;
      await (this.#hasPendingDelete ? cancelDeletes(route) : post(`${route}?${params}`));
    }
    this.#hasPendingDelete = !this.#hasPendingDelete;
  }
}

async function cancelDeletes(route: string): Promise<void> {
  const requests = (await (await fetch(route)).json()) as { request_id: string }[];
  for (const { request_id: id } of requests) {
    const response = await fetch(`${route}?request_id=${id}`, { method: "DELETE" });
    if (!response.ok) throw new Error(`${route}: ${response.status} ${await response.text()}`);
  }
}
