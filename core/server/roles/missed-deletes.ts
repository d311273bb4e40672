/**
 * Handles delete requests that the compactor processed while this ingester was down, frozen, cut
 * off or unable to upload. Its matching unflushed lines were not deleted, so the requests are
 * submitted again.
 */
import { DEFAULT_RING } from "../../cluster/ring/ring.ts";
import type { Ingester } from "../../ingest/ingester/ingester.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import { type ReplayedRange, repeatedRequests } from "../../storage/deletes/missed-requests.ts";
import type { FlushForDeletes } from "../grpc/compactor/flush-barrier.ts";
import { sharesRings } from "../settings/ring-settings.ts";
import type { RoleContext } from "./context.ts";
import type { Rings } from "./rings.ts";

const RETRY_MS = 10_000;
/** How long startup waits for the check. After that, the check continues in the background. */
const START_WAIT_MS = 3000;
const WATCH_PERIOD_MS = 2000;
/** Shorter than the time for which a member retains a flushed chunk. */
const CUT_OFF_CHECK_MS = 60_000;
const MAX_REMEMBERED_REQUESTS = 1000;

interface Absence {
  /** When it began, by the wall clock and by the monotonic clock. */
  readonly unixMs: number;
  readonly ticksMs: number;
  /** While it lasts, requests in progress are left to a later check. */
  readonly isOver: boolean;
}

export interface MissedDeletesPorts {
  readonly ingester: Ingester;
  readonly openRequests: () => Promise<DeleteRequests>;
  readonly flush: FlushForDeletes;
  readonly readStoreOutageMs: () => number;
}

export class MissedDeletes {
  readonly #context: RoleContext;
  readonly #ports: MissedDeletesPorts;
  /** The latest requests for which this ingester has flushed, which it therefore has not missed. */
  #flushed: string[] = [];

  constructor(context: RoleContext, ports: MissedDeletesPorts) {
    this.#context = context;
    this.#ports = ports;
  }

  noteFlushed(requests: readonly DeleteRequest[]): void {
    this.#flushed = [...this.#flushed, ...requests.map(toKey)].slice(-MAX_REMEMBERED_REQUESTS);
  }

  /** `writtenMs` is when the previous process last wrote to the WAL. */
  async resubmitAfterReplay(writtenMs: number, signal: AbortSignal): Promise<void> {
    const absence = { unixMs: writtenMs, ticksMs: -Infinity, isOver: true };
    const { clock } = this.#context;
    await waitAtMost(
      { clock, ms: START_WAIT_MS, signal },
      this.#resubmitWithRetry(absence, signal),
    );
  }

  /** Resubmits during and after each time in which the compactor may have given this ingester up. */
  async watch(rings: Rings, signal: AbortSignal): Promise<void> {
    const { clock } = this.#context;
    const ring = rings.ring("ingester");
    const timeoutMs =
      rings.config("ingester").lookup.heartbeatTimeoutMs || DEFAULT_RING.heartbeatTimeoutMs;
    const readTime = (agoMs = 0) => ({
      unixMs: clock.nowMs() - agoMs,
      ticksMs: clock.ticksMs() - agoMs,
    });
    let since: Omit<Absence, "isOver"> | undefined;
    let checkedMs = -Infinity;
    for (let before = readTime(); !signal.aborted; ) {
      await clock.sleep(WATCH_PERIOD_MS, signal);
      const now = readTime();
      // The monotonic clock stands still while a machine is suspended.
      const elapsedMs = Math.max(now.ticksMs - before.ticksMs, now.unixMs - before.unixMs);
      if (elapsedMs > WATCH_PERIOD_MS + timeoutMs / 2) since ??= before;
      before = now;
      const isCutOff =
        !rings.history?.isStandalone &&
        ring.healthy("reporting").length <= Math.max(1, ring.instances().length / 2);
      if (isCutOff) since ??= readTime(timeoutMs);
      // A compactor that cannot ask assumes that lines are stored within the flush delay.
      const outageMs = this.#ports.readStoreOutageMs();
      if (outageMs > 0) since ??= readTime(outageMs);
      if (outageMs > 0 && !isCutOff) continue;
      if (since === undefined || (isCutOff && now.ticksMs - checkedMs < CUT_OFF_CHECK_MS)) continue;
      await this.#resubmitWithRetry({ ...since, isOver: !isCutOff }, signal);
      checkedMs = now.ticksMs;
      since = isCutOff ? now : undefined;
    }
  }

  async #resubmitWithRetry(absence: Absence, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#context;
    const ranges = [...this.#listRanges(absence)];
    while (ranges.length > 0 && !signal.aborted) {
      try {
        const repeated = await this.#resubmit(absence, ranges);
        if (repeated.length > 0 && absence.isOver) await this.#flushFor(repeated, ranges);
        return;
      } catch (err) {
        logger.log("warn", "unflushed lines are not yet checked against delete requests", { err });
        await clock.sleep(RETRY_MS, signal);
      }
    }
  }

  /**
   * A repeated request is as old as its original, so a compactor that cannot ask does not wait for
   * the lines. They are flushed now, and a request that was applied before that is repeated again.
   */
  async #flushFor(repeated: DeleteRequest[], ranges: readonly ReplayedRange[]): Promise<void> {
    const { config, clock } = this.#context;
    if (!sharesRings(config)) return;
    if (!(await this.#ports.flush(repeated))) throw new Unavailable("they could not be flushed");
    const tooEarly = (await this.#listRequests()).filter(
      ({ tenant, id, status, receipt }) =>
        (status === "processed" || receipt !== undefined) &&
        repeated.some((request) => request.tenant === tenant && request.id === id),
    );
    await this.#add(repeatedRequests(tooEarly, ranges, Math.floor(clock.nowMs())));
  }

  /** A member that wakes up may flush before it notices, so recently indexed chunks count too. */
  *#listRanges({ ticksMs }: Absence): Generator<ReplayedRange> {
    for (const instance of this.#ports.ingester.instances()) {
      for (const { labels, chunks } of instance.streams()) {
        for (const { builder, expiresMs = Infinity } of chunks) {
          if (builder.rows > 0 && expiresMs >= ticksMs)
            yield { tenant: instance.tenant, labels, ...builder.bounds() };
        }
      }
    }
  }

  /** A request was missed if it was processed during the absence, or may be in progress elsewhere. */
  async #resubmit(
    { unixMs, isOver }: Absence,
    ranges: readonly ReplayedRange[],
  ): Promise<DeleteRequest[]> {
    const { config, clock, limits } = this.#context;
    const processableBeforeMs = clock.nowMs() - config.ms("compactor.delete_request_cancel_period");
    const isMissed = (request: DeleteRequest) => {
      const { tenant, status, receipt, createdMs } = request;
      if (this.#flushed.includes(toKey(request))) return false;
      if (status === "processed" || receipt) return (receipt?.processedMs ?? 0) > unixMs;
      const deletesPhysically = limits.forTenant(tenant).deletionMode === "filter-and-delete";
      return isOver && sharesRings(config) && deletesPhysically && createdMs < processableBeforeMs;
    };
    const missed = (await this.#listRequests()).filter(isMissed);
    const repeated = repeatedRequests(missed, ranges, Math.floor(unixMs));
    await this.#add(repeated);
    return repeated;
  }

  /**
   * Lists the applied requests with their receipts, and then all. In the other order, one that
   * finishes between the two calls would seem not to be applied. A damaged request is left out.
   */
  async #listRequests(): Promise<DeleteRequest[]> {
    const requests = await this.#ports.openRequests();
    return [...(await requests.rewritten()), ...(await requests.list())];
  }

  async #add(repeated: readonly DeleteRequest[]): Promise<void> {
    const { logger } = this.#context;
    const requests = await this.#ports.openRequests();
    for (const request of repeated) {
      await requests.add([request]).catch((error) => {
        // A BadRequest means that an earlier attempt already added the request.
        if (!(error instanceof BadRequest)) throw error;
      });
      logger.log(
        "info",
        "delete request repeated for lines that this ingester held while it was away",
        {
          user: request.tenant,
          id: request.id,
        },
      );
    }
  }
}

/** The parts of a request share its ID. */
function toKey({ tenant, id, startMs }: DeleteRequest): string {
  return `${tenant} ${id} ${startMs}`;
}
