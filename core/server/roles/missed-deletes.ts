/**
 * Handles delete requests that the compactor processed while this ingester was down, frozen, cut
 * off or unable to upload. Its matching unflushed lines were not deleted, so the requests are
 * submitted again.
 */
import { DEFAULT_RING } from "../../cluster/ring/ring.ts";
import type { Stream } from "../../ingest/ingester/active-stream.ts";
import type { Ingester } from "../../ingest/ingester/ingester.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import type { DeleteRequests } from "../../ports/delete-requests.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { type ReplayedRange, repeatedRequests } from "../../storage/deletes/missed-requests.ts";
import type { FlushForDeletes } from "../grpc/compactor/flush-barrier.ts";
import { sharesRings } from "../settings/ring-settings.ts";
import { CheckedDeletes } from "./checked-deletes.ts";
import type { RoleContext } from "./context.ts";
import type { Rings } from "./rings.ts";

const RETRY_MS = 10_000;
/** How long startup or an index upload waits for a check, which then continues in the background. */
const CHECK_WAIT_MS = 3000;
const WATCH_PERIOD_MS = 2000;
/** Shorter than the time for which a member retains a flushed chunk. */
const ABSENT_CHECK_MS = 60_000;
/**
 * How often the applied requests are recorded while nothing is missed. Lines that are pushed again
 * after such a request would otherwise be taken for missed ones at the next start.
 */
const RECORD_PERIOD_MS = 5 * 60_000;

/** A time in which the compactor may have given this ingester up. It ends with a complete check. */
interface Absence {
  /** When it began, by the wall clock and by the monotonic clock. */
  readonly unixMs: number;
  readonly ticksMs: number;
  /** The lines that the ingester has held during it, which may be flushed by now. */
  readonly ranges: Map<Stream, ReplayedRange>;
  /** Whether `ranges` may lack lines that are in memory. */
  hasNewLines: boolean;
}

export interface MissedDeletesPorts {
  readonly ingester: Ingester;
  readonly disk: WalDisk | undefined;
  readonly getRings: () => Rings;
  readonly openRequests: () => Promise<DeleteRequests>;
  readonly flush: FlushForDeletes;
  readonly readStoreOutageMs: () => number;
  /** Rejects if the store, and so its list of requests, may be another one. */
  readonly verifyStore: () => Promise<void>;
}

export class MissedDeletes {
  readonly #context: RoleContext;
  readonly #ports: MissedDeletesPorts;
  readonly #checked: CheckedDeletes;
  #absence: Absence | undefined;
  /** When the process was last seen to run. Undefined until the replay has ended. */
  #observed: Pick<Absence, "unixMs" | "ticksMs"> | undefined;
  #nextCheckMs = Number.NEGATIVE_INFINITY;

  constructor(context: RoleContext, ports: MissedDeletesPorts) {
    this.#context = context;
    this.#ports = ports;
    const memory = context.memory.holder("chunks").createReservation();
    this.#checked = new CheckedDeletes(ports.disk, context.logger, memory);
  }

  /** Call it before the replay. `writtenMs` is when the previous process last wrote to the WAL. */
  async load(writtenMs: number): Promise<void> {
    await this.#checked.load();
    this.#beginAbsence({ unixMs: writtenMs, ticksMs: Number.NEGATIVE_INFINITY });
  }

  /** Call it after the replay. The checks go on until the signal aborts. */
  async start(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context;
    this.#observed = this.#readTime();
    this.#absence!.hasNewLines = true;
    const hasLines = this.#collectRanges(this.#absence!).length > 0;
    const first = this.#checkQuietly({ isOver: true });
    void first.then(() => this.#watch(signal));
    if (hasLines) await waitAtMost({ clock, ms: CHECK_WAIT_MS, signal }, first);
  }

  noteFlushed(requests: readonly DeleteRequest[]): Promise<void> {
    return this.#checked.add(requests);
  }

  /**
   * Once their index is uploaded, lines leave memory and the WAL, and a restart could no longer check
   * them. A failure does not hold the upload back, because the credentials may allow only writes.
   */
  async checkBeforeIndexing(): Promise<void> {
    const { clock } = this.#context;
    if (this.#observed !== undefined) this.#observe();
    const absence = this.#absence;
    if (absence === undefined) return;
    // During the replay, each flush has other lines.
    absence.hasNewLines ||= this.#observed === undefined;
    if (this.#collectRanges(absence).length === 0) return;
    const repeated = this.#repeatMissed(absence, { isOver: true }).catch(() => {});
    await waitAtMost({ clock, ms: CHECK_WAIT_MS }, repeated);
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { clock } = this.#context;
    for (let wasAbsent = false; ;) {
      await clock.sleep(WATCH_PERIOD_MS, signal);
      if (signal.aborted) return;
      const isAbsent = this.#observe();
      if (isAbsent !== wasAbsent || clock.ticksMs() >= this.#nextCheckMs)
        await this.#checkQuietly({ isOver: !isAbsent });
      wasAbsent = isAbsent;
    }
  }

  /** Begins an absence if there is a sign of one. Returns whether its cause still lasts. */
  #observe(): boolean {
    const rings = this.#ports.getRings();
    const ring = rings.ring("ingester");
    const timeoutMs =
      rings.config("ingester").lookup.heartbeatTimeoutMs || DEFAULT_RING.heartbeatTimeoutMs;
    const before = this.#observed!;
    const now = this.#readTime();
    this.#observed = now;
    // The monotonic clock stands still while a machine is suspended.
    const elapsedMs = Math.max(now.ticksMs - before.ticksMs, now.unixMs - before.unixMs);
    if (elapsedMs > WATCH_PERIOD_MS + timeoutMs / 2) this.#beginAbsence(before);
    const isCutOff =
      rings.isShared &&
      !rings.history?.isStandalone &&
      ring.healthy("reporting").length <= Math.max(1, ring.instances().length / 2);
    if (isCutOff) this.#beginAbsence(this.#readTime(timeoutMs));
    // A compactor that cannot ask assumes that lines are stored within the flush delay.
    const outageMs = this.#ports.readStoreOutageMs();
    if (outageMs > 0) this.#beginAbsence(this.#readTime(outageMs));
    return isCutOff || outageMs > 0;
  }

  #beginAbsence(since: Pick<Absence, "unixMs" | "ticksMs">): void {
    if (this.#absence === undefined) this.#nextCheckMs = Number.NEGATIVE_INFINITY;
    this.#absence ??= { ...since, ranges: new Map(), hasNewLines: true };
    this.#absence.hasNewLines = true;
  }

  #readTime(agoMs = 0): Pick<Absence, "unixMs" | "ticksMs"> {
    const { clock } = this.#context;
    return { unixMs: clock.nowMs() - agoMs, ticksMs: clock.ticksMs() - agoMs };
  }

  async #checkQuietly({ isOver }: { isOver: boolean }): Promise<void> {
    const { clock, logger } = this.#context;
    let delayMs = isOver ? RECORD_PERIOD_MS : ABSENT_CHECK_MS;
    try {
      await this.#check({ isOver });
    } catch (err) {
      if (this.#absence !== undefined) delayMs = RETRY_MS;
      if (isOver && this.#absence?.ranges.size)
        logger.log("warn", "unflushed lines are not yet checked against delete requests", { err });
    }
    // An absence may have begun meanwhile.
    if (isOver && this.#absence !== undefined) delayMs = RETRY_MS;
    this.#nextCheckMs = clock.ticksMs() + delayMs;
  }

  async #check({ isOver }: { isOver: boolean }): Promise<void> {
    const absence = this.#absence;
    const started = this.#readTime();
    if (absence === undefined) {
      const applied = (await this.#listRequests()).filter(isApplied);
      this.#observe();
      if (this.#absence === undefined) await this.#checked.add(applied);
      return;
    }
    const { applied, repeated, ranges } = await this.#repeatMissed(absence, { isOver });
    if (repeated.length > 0 && isOver) await this.#flushFor(repeated, ranges);
    // Each request that is added here has either missed nothing or been repeated.
    this.#checked.isComplete = true;
    await this.#checked.add(applied);
    this.#absence = undefined;
    if (!isOver) this.#beginAbsence(started);
  }

  /**
   * A repeated request is as old as its original, so a compactor that cannot ask does not wait for
   * the lines, and may have begun to apply it. They are flushed now, and it is repeated once more.
   */
  async #flushFor(repeated: DeleteRequest[], ranges: readonly ReplayedRange[]): Promise<void> {
    if (!(await this.#ports.flush(repeated))) throw new Unavailable("they could not be flushed");
    const again = repeatedRequests(repeated, ranges, Math.floor(this.#context.clock.nowMs()));
    await this.#add(again);
    await this.#checked.add(again);
  }

  /** A member that wakes up may flush before it notices, so recently indexed chunks count too. */
  #collectRanges(absence: Absence): ReplayedRange[] {
    const { ranges, ticksMs } = absence;
    for (const instance of absence.hasNewLines ? this.#ports.ingester.instances() : []) {
      for (const stream of instance.streams()) {
        for (const bounds of stream.chunks) {
          if ((bounds.expiresMs ?? Infinity) < ticksMs) continue;
          const { minTime, maxTime } = ranges.get(stream) ?? bounds;
          ranges.set(stream, {
            tenant: instance.tenant,
            labels: stream.labels,
            minTime: minTime < bounds.minTime ? minTime : bounds.minTime,
            maxTime: maxTime > bounds.maxTime ? maxTime : bounds.maxTime,
          });
        }
      }
    }
    absence.hasNewLines = false;
    return [...ranges.values()];
  }

  /**
   * A request was missed if it was applied since the last check, or may be in progress elsewhere.
   * While the absence lasts, requests in progress are left to a later check.
   */
  async #repeatMissed(absence: Absence, { isOver }: { isOver: boolean }) {
    const { unixMs } = absence;
    const { config, clock, limits } = this.#context;
    const processableBeforeMs = clock.nowMs() - config.ms("compactor.delete_request_cancel_period");
    const requests = await this.#listRequests();
    const applied = requests.filter(isApplied);
    const isMissed = (request: DeleteRequest) => {
      const { tenant, createdMs } = request;
      if (isApplied(request)) return this.#checked.mayHaveMissed(request, unixMs);
      if (this.#checked.has(request)) return false;
      const deletesPhysically = limits.forTenant(tenant).deletionMode === "filter-and-delete";
      return isOver && sharesRings(config) && deletesPhysically && createdMs < processableBeforeMs;
    };
    const missed = requests.filter(isMissed);
    const ranges = missed.length > 0 ? this.#collectRanges(absence) : [];
    const repeated = repeatedRequests(missed, ranges, Math.floor(unixMs));
    await this.#add(repeated.filter(({ id }) => !requests.some((other) => other.id === id)));
    return { applied, repeated, ranges };
  }

  /**
   * Lists the applied requests with their receipts, and then all. In the other order, one that
   * finishes between the two calls would seem not to be applied. A damaged request is left out.
   */
  async #listRequests(): Promise<DeleteRequest[]> {
    await this.#ports.verifyStore();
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

function isApplied({ status, receipt }: DeleteRequest): boolean {
  return status === "processed" || receipt !== undefined;
}
