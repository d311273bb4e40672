/**
 * A delete run applies one batch of delete requests. `begin` selects the requests that are due. The
 * compactor then visits every table, and calls `record` and `save` for the chunks it changes.
 * Finally, `finish` gives each request a receipt: the numbers of lines and chunks that it removed.
 *
 * Receipts stay exact across crashes. The batch is persisted first and does not change until it is
 * finished, so a chunk is always filtered by the same requests. Deleted line counts are persisted
 * under the chunk's name before an index drops the chunk. A chunk seen twice, in two tables or two
 * runs, is counted once, and its replacement has no matching lines.
 *
 * A request that selects an unreadable chunk is "blocked". It stays pending, because the chunk may
 * be repaired and queries must keep filtering it, and is retried in the next batch. So is a
 * request whose tenant and time have a table that failed.
 */

import { encodeVersionedJson } from "../../lib/bytes/versioned-json.ts";
import type { DeleteReceipt, DeleteRequest } from "../../model/delete-request.ts";
import { Unavailable } from "../../model/errors.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Random } from "../../ports/clock.ts";
import type { DeleteRequests, RewrittenRequest } from "../../ports/delete-requests.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { type ChunkName, parseChunkKey } from "../chunk/keys.ts";
import { type DeleteCounts, DeleteFilter } from "../deletes/filter.ts";
import { formatContent } from "../deletes/missed-requests.ts";
import { requestKey } from "../deletes/request.ts";
import { listKeys } from "../store/objects/list-keys.ts";
import {
  type ChunkOutcome,
  clearProgress,
  encodeProgress,
  forEachOutcome,
  type Outcome,
  readBatch,
} from "./delete-progress.ts";
import { affects, type TableFailure } from "./failure.ts";
import { createTimestampedKey, DELETE_BATCH_KEY, DELETE_PROGRESS_PREFIX } from "./keys.ts";
import { formatChunkName } from "./marks.ts";
import type { MemoryDeps } from "./task-memory.ts";

/**
 * A margin after the cancellation period, so that a late cancellation does not race with the run.
 */
const GRACE_MS = 60_000;

export interface DeleteSettings {
  readonly cancelPeriodMs: number;
  /** The maximum number of new requests per run. */
  readonly batchSize: number;
}

/**
 * Returns the requests that are ready to run: those whose acknowledged lines are all stored and
 * indexed. It flushes lines where it can. Other requests must wait, because lines stored after the
 * run would never be deleted.
 */
export type FlushBarrier = (
  requests: readonly DeleteRequest[],
  signal?: AbortSignal,
) => Promise<readonly DeleteRequest[]>;

export interface DeleteRunDeps extends MemoryDeps {
  readonly barrier?: FlushBarrier;
  readonly signal?: AbortSignal;
  readonly store: ObjectStore;
  readonly requests: DeleteRequests;
  readonly limits: LimitsProvider;
  readonly random: Random;
  readonly logger: Logger;
  /** Disables all writes. */
  readonly dryRun?: boolean;
}

export interface FinishedRequest {
  readonly request: DeleteRequest;
  readonly receipt: DeleteReceipt;
}

export class DeleteRun {
  readonly #deps: DeleteRunDeps;
  readonly #requests: readonly DeleteRequest[];
  readonly #filters = new Map<Tenant, DeleteFilter>();
  #outcomes: ChunkOutcome[] = [];
  /** Set in a run that repeats these requests. It persists no batch and no progress. */
  #repeated: readonly RewrittenRequest[] | undefined;
  /** The IDs of requests blocked by an unreadable chunk, and those chunks by key. */
  readonly #blocked = new Set<string>();
  readonly #unreadableChunks = new Map<string, TableFailure>();

  private constructor(deps: DeleteRunDeps, requests: readonly DeleteRequest[]) {
    this.#deps = deps;
    this.#requests = requests;
    for (const { tenant } of requests) {
      if (this.#filters.has(tenant)) continue;
      const tenantRequests = requests.filter((request) => request.tenant === tenant);
      const filter = new DeleteFilter(tenantRequests);
      for (const problem of filter.problems) {
        deps.logger.log("error", "delete request cannot be applied", { user: tenant, problem });
      }
      // An invalid request stays pending so that it keeps being reported.
      for (const request of filter.invalidRequests) this.#blocked.add(requestKey(request));
      this.#filters.set(tenant, filter);
    }
  }

  /** Resumes an interrupted run or starts a new one. Returns undefined if no request is due. */
  static async begin(
    deps: DeleteRunDeps,
    settings: DeleteSettings,
  ): Promise<DeleteRun | undefined> {
    const { store, dryRun } = deps;
    const all = await deps.requests.list();
    const received = all.filter(({ status }) => status === "received");
    // These requests have been applied already and only wait for the sweep.
    const rewritten = new Set(
      received.length > 0 ? (await deps.requests.rewritten()).map(requestKey) : [],
    );
    const pending = received.filter((request) => !rewritten.has(requestKey(request)));
    const savedBatch = await readBatch(deps);
    const unfinished = pending.filter((request) => savedBatch?.requests.has(requestKey(request)));
    const carriedOver = await withoutCancelled(sortRequests(unfinished), deps);
    // An interrupted run resumes with the same batch.
    if (carriedOver.length > 0 && !savedBatch?.isDone) return new DeleteRun(deps, carriedOver);
    if (carriedOver.length === 0 && savedBatch !== undefined && !dryRun) await clearProgress(store);

    const { cancelPeriodMs, batchSize } = settings;
    const maxCreatedMs = deps.clock.nowMs() - cancelPeriodMs - GRACE_MS;
    const allowsDeletion = (tenant: Tenant) =>
      deps.limits.forTenant(tenant).deletionMode === "filter-and-delete";
    const eligible = pending.filter((request) => {
      return (
        request.createdMs <= maxCreatedMs &&
        allowsDeletion(request.tenant) &&
        !carriedOver.includes(request)
      );
    });
    // Blocked requests do not count towards the batch size, or one corrupt chunk could starve all
    // others. Nor do repetitions, of which ingesters add some after each outage.
    const next = [...Map.groupBy(sortRequests(eligible), formatContent).values()]
      .slice(0, batchSize)
      .flat();
    const flushed = next.length > 0 && deps.barrier ? await deps.barrier(next, deps.signal) : next;
    const due = sortRequests([...carriedOver, ...(await withoutCancelled(flushed, deps))]);
    if (due.length === 0) return undefined;
    if (!dryRun)
      await store.put(DELETE_BATCH_KEY, encodeVersionedJson({ requests: due.map(requestKey) }));
    return new DeleteRun(deps, due);
  }

  /**
   * Starts a run that applies requests again, because chunks that they replaced have returned to
   * the index. Their receipts already count those lines, so only the time of each is updated.
   */
  static repeat(deps: DeleteRunDeps, requests: readonly RewrittenRequest[]): DeleteRun {
    const run = new DeleteRun(deps, sortRequests(requests));
    run.#repeated = requests;
    return run;
  }

  get tenants(): ReadonlySet<Tenant> {
    return new Set(this.#filters.keys());
  }

  get unreadableChunks(): TableFailure[] {
    return [...this.#unreadableChunks.values()];
  }

  get ranges(): { fromMs: number; throughMs: number }[] {
    return this.#requests.map(({ startMs, endMs }) => ({ fromMs: startMs, throughMs: endMs }));
  }

  /** Returns the tenant's filter if any request overlaps the inclusive time range. */
  getFilter(tenant: Tenant, fromMs: number, throughMs: number): DeleteFilter | undefined {
    const filter = this.#filters.get(tenant);
    return filter?.overlaps(fromMs, throughMs) ? filter : undefined;
  }

  /** Records the lines deleted from a chunk. The next `save` persists them. */
  record(chunk: ChunkName, outcome: Outcome, counts: DeleteCounts): void {
    const lines = [...counts].map(([request, count]) => [requestKey(request), count] as const);
    this.#outcomes.push({ chunk: formatChunkName(chunk), outcome, lines });
  }

  /** Keeps the requests pending because they select an unreadable chunk. */
  block(requests: readonly DeleteRequest[], chunk: { key: string; err: string }): void {
    for (const request of requests) this.#blocked.add(requestKey(request));
    // Two tables may reference the same chunk.
    if (this.#unreadableChunks.has(chunk.key)) return;
    this.#unreadableChunks.set(chunk.key, { table: chunk.key, error: new Unavailable(chunk.err) });
    logBlockedRequests(requests, chunk, this.#deps.logger);
  }

  async save(): Promise<void> {
    const { store, clock, random, dryRun } = this.#deps;
    if (this.#repeated) return;
    const outcomes = this.#outcomes;
    this.#outcomes = [];
    if (outcomes.length === 0 || dryRun) return;
    await store.put(
      createTimestampedKey(DELETE_PROGRESS_PREFIX, clock.nowMs(), random),
      encodeProgress(outcomes),
    );
  }

  /**
   * Records the receipts of the unblocked requests. Call it once every table has been visited. The
   * requests become "processed" later, when the old chunks have been deleted from the store.
   */
  async finish(failures: readonly TableFailure[]): Promise<FinishedRequest[]> {
    const { store, requests, clock, dryRun } = this.#deps;
    if (dryRun) return [];
    const sums = new Map<string, RequestTotals>();
    const affected = new Set<string>();
    const visit = (outcome: ChunkOutcome) => {
      addToTotals(sums, outcome);
      // A chunk can extend beyond its request, into the table or segment of another day.
      if (failures.length > 0 && isAffected(failures, parseChunkKey(outcome.chunk)))
        for (const [key] of outcome.lines) affected.add(key);
    };
    if (this.#repeated) this.#outcomes.forEach(visit);
    else await forEachOutcome(this.#deps, visit);
    const interrupted = this.#findInterrupted(failures, affected);
    for (const key of interrupted) this.#blocked.add(key);
    if (this.#repeated) return await this.#finishRepeated(this.#repeated);
    const processedMs = clock.nowMs();
    const finished: FinishedRequest[] = [];
    for (const request of this.#requests) {
      if (this.#blocked.has(requestKey(request))) continue;
      const { lines, removed, rewritten } = sums.get(requestKey(request)) ?? ZERO_TOTALS;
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
    if (this.#blocked.size === 0) await clearProgress(store);
    else await this.#carryOverBlocked(interrupted);
    return finished;
  }

  /** Returns the keys of the requests that a failure may have kept from some of their lines. */
  #findInterrupted(
    failures: readonly TableFailure[],
    throughChunks: ReadonlySet<string>,
  ): string[] {
    return this.#requests.flatMap((request) => {
      const { tenant, startMs: fromMs, endMs: throughMs } = request;
      const key = requestKey(request);
      return throughChunks.has(key) || isAffected(failures, { tenant, fromMs, throughMs })
        ? [key]
        : [];
    });
  }

  async #finishRepeated(repeated: readonly RewrittenRequest[]): Promise<FinishedRequest[]> {
    const { requests, clock } = this.#deps;
    const processedMs = clock.nowMs();
    const finished = repeated
      .filter((request) => !this.#blocked.has(requestKey(request)))
      .map((request) => ({ request, receipt: { ...request.receipt, processedMs } }));
    for (const { request, receipt } of finished)
      await requests.markRewritten(request, receipt, { replace: true });
    return finished;
  }

  /**
   * Keeps the progress of blocked requests for their receipts, and opens the batch to new requests.
   */
  async #carryOverBlocked(interrupted: readonly string[]): Promise<void> {
    const { store, clock, random } = this.#deps;
    const old = await listKeys(store, DELETE_PROGRESS_PREFIX);
    const kept: ChunkOutcome[] = [];
    await forEachOutcome(this.#deps, (outcome) => {
      const lines = outcome.lines.filter(([id]) => this.#blocked.has(id));
      if (lines.length > 0) kept.push({ ...outcome, lines });
    });
    const newKey = createTimestampedKey(DELETE_PROGRESS_PREFIX, clock.nowMs(), random);
    if (kept.length > 0) await store.put(newKey, encodeProgress(kept));
    for (const key of old) if (key !== newKey) await store.delete(key);
    await store.put(
      DELETE_BATCH_KEY,
      encodeVersionedJson({ requests: [...this.#blocked], isDone: true, interrupted }),
    );
  }
}

/** Reports that the requests cannot finish because the chunk is unreadable. */
export function logBlockedRequests(
  requests: readonly DeleteRequest[],
  chunk: { key: string; err: string },
  logger: Logger,
): void {
  logger.log("error", "chunk not searched for deletes", {
    chunk: chunk.key,
    err: chunk.err,
    requests: requests.map(({ id }) => id).join(","),
    hint: "the requests stay received until the chunk is readable or removed",
  });
}

async function withoutCancelled(
  listed: readonly DeleteRequest[],
  { requests }: DeleteRunDeps,
): Promise<DeleteRequest[]> {
  const active: DeleteRequest[] = [];
  for (const request of listed) if (!(await requests.isCancelled(request))) active.push(request);
  return active;
}

interface RequestTotals {
  lines: number;
  removed: number;
  rewritten: number;
}

const ZERO_TOTALS: RequestTotals = { lines: 0, removed: 0, rewritten: 0 };

function isAffected(
  failures: readonly TableFailure[],
  data: Parameters<typeof affects>[1] | undefined,
): boolean {
  return failures.some((failure) => data === undefined || affects(failure, data));
}

function addToTotals(sums: Map<string, RequestTotals>, { outcome, lines }: ChunkOutcome): void {
  for (const [id, count] of lines) {
    const sum = sums.get(id) ?? { ...ZERO_TOTALS };
    sum.lines += count;
    sum[outcome]++;
    sums.set(id, sum);
  }
}

/**
 * The order must be deterministic, because a line is attributed to the first request that matches
 * it.
 */
function sortRequests(requests: readonly DeleteRequest[]): DeleteRequest[] {
  return requests.toSorted(
    (a, b) =>
      a.startMs - b.startMs ||
      a.createdMs - b.createdMs ||
      (requestKey(a) < requestKey(b) ? -1 : 1),
  );
}
