/**
 * A run of delete requests: which are under way, what was found for them, when they are done.
 *
 * Receipts are exact though a run may be killed at any moment and repeated. The requests of a run are
 * written down first and stay the same until all of them are done, so a chunk is always met by the same
 * requests; what they take of a chunk is written down under the chunk's name before an index leaves the
 * chunk out. A chunk that is met twice, in two tables or in two runs, is counted once by its name; what
 * it was replaced by has no line left that the same requests take.
 *
 * A request that selects a chunk which cannot be read is not done: what the chunk holds may be read again
 * one day, and queries must go on hiding it. It waits for the next run, in which others join it.
 */
import { encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import type { DeleteReceipt, DeleteRequest } from "../../model/delete-request.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import type { Journal } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { type DeleteCounts, DeleteFilter } from "../deletes/filter.ts";
import {
  type ChunkOutcome,
  forget,
  keysOf,
  type Outcome,
  printProgress,
  readBatch,
  readProgress,
} from "./delete-progress.ts";
import { nameText } from "./marks.ts";
import { BATCH, PROGRESS, stampedKey } from "./places.ts";

/** What passes between the end of the time to cancel and the first run: nobody cancels to the second. */
const GRACE_MS = 60_000;

export interface DeleteSettings {
  readonly cancelPeriodMs: number;
  /** Requests that are done in one run. */
  readonly batchSize: number;
}

/**
 * Selects the requests whose acknowledged lines are all in the store and its index, flushing them where it
 * can. The others must wait: a run would miss their lines, which would be stored afterwards and stay.
 */
export type FlushBarrier = (
  requests: readonly DeleteRequest[],
  signal?: AbortSignal,
) => Promise<readonly DeleteRequest[]>;

export interface DeleteParts {
  readonly barrier?: FlushBarrier;
  readonly signal?: AbortSignal;
  readonly store: ObjectStore;
  readonly requests: DeleteRequests;
  readonly limits: LimitsProvider;
  readonly clock: Clock;
  readonly random: Random;
  readonly journal: Journal;
  readonly search?: ByteSearch;
  /** Nothing is written down. */
  readonly dryRun?: boolean;
}

export interface FinishedRequest {
  readonly request: DeleteRequest;
  readonly receipt: DeleteReceipt;
}

export class DeleteRun {
  readonly #parts: DeleteParts;
  readonly #requests: readonly DeleteRequest[];
  readonly #filters = new Map<Tenant, DeleteFilter>();
  #found: ChunkOutcome[] = [];
  /** Requests that met a chunk which could not be read, and the keys of such chunks. */
  readonly #waiting = new Set<string>();
  readonly #unread = new Set<string>();

  private constructor(parts: DeleteParts, requests: readonly DeleteRequest[]) {
    this.#parts = parts;
    this.#requests = requests;
    const options = parts.search === undefined ? {} : { search: parts.search };
    for (const { tenant } of requests) {
      if (this.#filters.has(tenant)) continue;
      const own = requests.filter((request) => request.tenant === tenant);
      const filter = new DeleteFilter(own, options);
      for (const problem of filter.problems) {
        parts.journal.log("error", "delete request takes nothing away", { user: tenant, problem });
      }
      // Done without having taken anything it would not even be told of any more.
      for (const request of filter.broken) this.#waiting.add(idOf(request));
      this.#filters.set(tenant, filter);
    }
  }

  /** The run that was not finished, or a new one; undefined when there is nothing to delete. */
  static async begin(parts: DeleteParts, settings: DeleteSettings): Promise<DeleteRun | undefined> {
    const { store, dryRun } = parts;
    const all = await parts.requests.list();
    const received = all.filter(({ status }) => status === "received");
    const rewritten = new Set(
      received.length > 0 ? (await parts.requests.rewritten()).map(idOf) : [],
    );
    const pending = received.filter((request) => !rewritten.has(idOf(request)));
    const begun = await readBatch(parts);
    const unfinished = pending.filter((request) => begun?.requests.has(idOf(request)));
    const left = await withoutCancelled(inOrder(unfinished), parts);
    if (left.length > 0 && !begun?.isDone) return new DeleteRun(parts, left);
    if (left.length === 0 && begun !== undefined && !dryRun) await forget(store);

    const { cancelPeriodMs, batchSize } = settings;
    const readyMs = parts.clock.nowMs() - cancelPeriodMs - GRACE_MS;
    const mayGo = (tenant: Tenant) => parts.limits.of(tenant).deletionMode === "filter-and-delete";
    const fresh = pending.filter((request) => {
      return request.createdMs <= readyMs && mayGo(request.tenant) && !left.includes(request);
    });
    // Those that wait take nobody's place, or a damaged chunk would keep all requests from being done.
    const next = inOrder(fresh).slice(0, batchSize);
    const stored =
      next.length > 0 && parts.barrier ? await parts.barrier(next, parts.signal) : next;
    const due = inOrder([...left, ...(await withoutCancelled(stored, parts))]);
    if (due.length === 0) return undefined;
    if (!dryRun) await store.put(BATCH, encodeVersionedJson({ requests: due.map(idOf) }));
    return new DeleteRun(parts, due);
  }

  get tenants(): ReadonlySet<Tenant> {
    return new Set(this.#filters.keys());
  }

  get ranges(): { fromMs: number; throughMs: number }[] {
    return this.#requests.map(({ startMs, endMs }) => ({ fromMs: startMs, throughMs: endMs }));
  }

  /** What takes lines of a tenant between two moments, both included; undefined when nothing does. */
  filterOf(tenant: Tenant, fromMs: number, throughMs: number): DeleteFilter | undefined {
    const touches = this.#requests.some(
      (request) =>
        request.tenant === tenant && request.startMs <= throughMs && request.endMs >= fromMs,
    );
    return touches ? this.#filters.get(tenant) : undefined;
  }

  /** Keeps what requests take of a chunk. It lasts from the next `save` on. */
  record(chunk: ChunkName, outcome: Outcome, counts: DeleteCounts): void {
    const lines = [...counts].map(([request, count]) => [idOf(request), count] as const);
    this.#found.push({ chunk: nameText(chunk), outcome, lines });
  }

  /** A chunk that these requests select cannot be read: they are not done with this run. */
  obstruct(requests: readonly DeleteRequest[], chunk: { key: string; err: string }): void {
    for (const request of requests) this.#waiting.add(idOf(request));
    // Two tables may name it.
    if (this.#unread.has(chunk.key)) return;
    this.#unread.add(chunk.key);
    this.#parts.journal.log("error", "chunk not searched for deletes", {
      chunk: chunk.key,
      err: chunk.err,
      requests: requests.map(({ id }) => id).join(","),
      hint: "the requests stay received until the chunk is repaired or removed",
    });
  }

  async save(): Promise<void> {
    const { store, clock, random, dryRun } = this.#parts;
    const found = this.#found;
    this.#found = [];
    if (found.length === 0 || dryRun) return;
    await store.put(stampedKey(PROGRESS, clock.nowMs(), random), printProgress(found));
  }

  /** Every table was visited: records the receipts of the requests that met no damage. The sweep completes them. */
  async finish(): Promise<FinishedRequest[]> {
    const { store, requests, clock, dryRun } = this.#parts;
    if (dryRun) return [];
    const found = await this.#allFound();
    const sums = sumsOf(found);
    const processedMs = clock.nowMs();
    const finished: FinishedRequest[] = [];
    for (const request of this.#requests) {
      if (this.#waiting.has(idOf(request))) continue;
      const { lines, removed, rewritten } = sums.get(idOf(request)) ?? NO_SUM;
      const receipt: DeleteReceipt = {
        processedMs,
        linesMatched: lines,
        linesRemoved: lines,
        chunksRemoved: removed,
        chunksRewritten: rewritten,
      };
      await requests.markRewritten(request, receipt);
      finished.push({ request, receipt });
    }
    if (this.#waiting.size === 0) await forget(store);
    else await this.#wait(found);
    return finished;
  }

  /** Keeps what was found for the requests that wait, as their receipts are to have it, and lets others join them. */
  async #wait(found: readonly ChunkOutcome[]): Promise<void> {
    const { store, clock, random } = this.#parts;
    const old = await keysOf(store);
    const kept = found.flatMap((each) => {
      const lines = each.lines.filter(([id]) => this.#waiting.has(id));
      return lines.length === 0 ? [] : [{ ...each, lines }];
    });
    const fresh = stampedKey(PROGRESS, clock.nowMs(), random);
    if (kept.length > 0) await store.put(fresh, printProgress(kept));
    for (const key of old) if (key !== fresh) await store.delete(key);
    await store.put(BATCH, encodeVersionedJson({ requests: [...this.#waiting], isDone: true }));
  }

  /** Of each chunk what was found last. */
  async #allFound(): Promise<ChunkOutcome[]> {
    const found = new Map<string, ChunkOutcome>();
    for (const key of await keysOf(this.#parts.store)) {
      for (const each of await readProgress(this.#parts, key)) found.set(each.chunk, each);
    }
    return [...found.values()];
  }
}

async function withoutCancelled(
  listed: readonly DeleteRequest[],
  { requests }: DeleteParts,
): Promise<DeleteRequest[]> {
  const active: DeleteRequest[] = [];
  for (const request of listed) if (!(await requests.isCancelled(request))) active.push(request);
  return active;
}

interface Sum {
  lines: number;
  removed: number;
  rewritten: number;
}

const NO_SUM: Sum = { lines: 0, removed: 0, rewritten: 0 };

function sumsOf(found: readonly ChunkOutcome[]): Map<string, Sum> {
  const sums = new Map<string, Sum>();
  for (const { outcome, lines } of found) {
    for (const [id, count] of lines) {
      const sum = sums.get(id) ?? { ...NO_SUM };
      sum.lines += count;
      sum[outcome]++;
      sums.set(id, sum);
    }
  }
  return sums;
}

/** A line counts for the first request that takes it, so their order is the same in every run. */
function inOrder(requests: readonly DeleteRequest[]): DeleteRequest[] {
  return requests.toSorted(
    (a, b) => a.startMs - b.startMs || a.createdMs - b.createdMs || (idOf(a) < idOf(b) ? -1 : 1),
  );
}

/** Slashes are not for tenants, so two requests never have the same. */
function idOf({ tenant, id, part }: DeleteRequest): string {
  return `${tenant}/${id}/${part}`;
}
