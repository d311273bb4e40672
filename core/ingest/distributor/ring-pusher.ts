/**
 * Replicates each stream to its ingesters in the ring, and resolves once every stream has a quorum.
 * The remaining writes and their retries continue in the background.
 */

import { backoffMs } from "../../lib/concurrency/backoff.ts";
import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import { streamToken } from "../../lib/labels/fingerprint.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import { countLineBytes, countRows } from "../../model/row-range.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { Ring, RingInstance } from "../../ports/ring.ts";
import { countMetadataBytes } from "./received-metrics.ts";

export interface RingPusherDeps {
  readonly ring: Ring;
  /** The ring without its LEAVING members, for a push that fails because of them. */
  readonly remainingRing?: Ring;
  /** Returns the client for an ingester. It may read the rows after the push has been acknowledged. */
  readonly getPusher: (instance: RingInstance) => Pusher;
  readonly clock: Clock;
  readonly meter: Meter;
  /** How long an unreachable ingester is retried, set by `ingester_client.remote_timeout`. */
  readonly retryMs: number;
  /** The part of the memory budget for pushes, which also covers the writes in the background. */
  readonly memory?: MemoryHolder;
}

/** The first retry delay, which doubles with each attempt. */
const BACKOFF = { minMs: 100 };
/** An ingester whose backlog takes more memory is skipped. */
const MAX_BACKLOG_BYTES = 64 << 20;
/** The same applies once its backlog takes this fraction of the memory for pushes. */
const MAX_BACKLOG_FRACTION = 1 / 3;
/** The gRPC client copies a message to frame or compress it, and again to send it. */
export const COPIES_PER_REPLICA = 2;
/** A write in the background also keeps the push's body and the encoded message alive. */
const BACKLOG_COPIES = 2 + COPIES_PER_REPLICA;
/** The memory of the objects and small arrays of one decoded stream. */
export const STREAM_OVERHEAD_BYTES = 800;
/** A row's timestamp and lengths, in each copy. */
const ROW_OVERHEAD_BYTES = 20;
/** The memory of an open call, with its HTTP/2 stream. */
const CALL_BYTES = 32 << 10;

export class RingPusher implements Pusher {
  readonly #deps: RingPusherDeps;
  /**
   * For each ingester, the memory of the writes still in flight to it from pushes whose outcome is
   * already decided.
   */
  readonly #backlog = new Map<string, number>();

  constructor(deps: RingPusherDeps) {
    this.#deps = deps;
  }

  async push(tenant: Tenant, streams: readonly PushStream[]): Promise<void> {
    const { ring, remainingRing } = this.#deps;
    const before = ring.instances();
    try {
      await this.#replicate(ring, tenant, streams);
    } catch (error) {
      if (!(error instanceof Unavailable) || remainingRing === undefined) throw error;
      // Two replicas of a stream may be leaving together. Queries read all ingesters, so others
      // can take their place.
      const staying = new Set(remainingRing.instances().map(({ id }) => id));
      if (before.every(({ id }) => staying.has(id))) throw error;
      await this.#replicate(remainingRing, tenant, streams).catch((retryError) => {
        throw retryError instanceof Unavailable ? error : retryError;
      });
    }
  }

  async #replicate(ring: Ring, tenant: Tenant, streams: readonly PushStream[]): Promise<void> {
    const replicas = this.#groupByReplica(ring, tenant, streams);
    const outcome = new PushOutcome(streams.length);
    const inFlight = new Map<ReplicaWrite, Promise<unknown>>();
    for (const replica of replicas.values()) {
      const { instance, streams: assigned, quorums } = replica;
      const sent = this.#pushTo(
        instance,
        tenant,
        // Passing the original list lets replicas share one encoded request, which is cached by
        // list identity.
        assigned.length === streams.length ? streams : assigned,
      ).then(
        () => {
          inFlight.delete(replica);
          for (const quorum of quorums) outcome.recordSuccess(quorum);
        },
        (error) => {
          inFlight.delete(replica);
          for (const quorum of quorums) outcome.recordFailure(quorum, error);
        },
      );
      inFlight.set(replica, sent);
    }
    try {
      await outcome.decided;
    } finally {
      for (const [replica, sent] of inFlight) void this.#trackBacklog(replica, sent);
    }
  }

  async #trackBacklog(
    { instance: { id }, streams }: ReplicaWrite,
    sent: Promise<unknown>,
  ): Promise<void> {
    const bytes = streams.reduce((sum, stream) => sum + estimateBacklogBytes(stream), CALL_BYTES);
    this.#backlog.set(id, (this.#backlog.get(id) ?? 0) + bytes);
    const memory = this.#deps.memory?.createReservation();
    memory?.forceReserve(bytes);
    await sent;
    memory?.close();
    const left = (this.#backlog.get(id) ?? 0) - bytes;
    if (left > 0) this.#backlog.set(id, left);
    else this.#backlog.delete(id);
  }

  #isTooFarBehind({ id }: RingInstance): boolean {
    const bytes = this.#backlog.get(id) ?? 0;
    const limitBytes = this.#deps.memory?.limitBytes ?? Number.POSITIVE_INFINITY;
    return bytes > Math.min(MAX_BACKLOG_BYTES, MAX_BACKLOG_FRACTION * limitBytes);
  }

  #groupByReplica(
    ring: Ring,
    tenant: Tenant,
    streams: readonly PushStream[],
  ): ReadonlyMap<string, ReplicaWrite> {
    const replicas = new Map<string, ReplicaWrite>();
    for (const stream of streams) {
      const token = streamToken(tenant, stream.labelText);
      const { instances, maxErrors } = ring.replicas(token, "write");
      const quorum: StreamQuorum = {
        acksNeeded: instances.length - maxErrors,
        errorsLeft: maxErrors,
      };
      for (const instance of instances) {
        let replica = replicas.get(instance.id);
        if (replica === undefined)
          replicas.set(instance.id, (replica = { instance, streams: [], quorums: [] }));
        replica.streams.push(stream);
        replica.quorums.push(quorum);
      }
    }
    return replicas;
  }

  /**
   * Pushes to one ingester, retrying while it is unavailable, for example during a restart. Retries
   * are safe because ingesters drop duplicate entries.
   */
  async #pushTo(
    instance: RingInstance,
    tenant: Tenant,
    streams: readonly PushStream[],
  ): Promise<void> {
    const { getPusher, clock, meter, retryMs } = this.#deps;
    const labels = { ingester: instance.address };
    if (this.#isTooFarBehind(instance)) {
      meter.count("loki_distributor_ingester_append_failures_total", 1, labels);
      throw new Unavailable(`ingester ${instance.address} is too far behind`);
    }
    const endMs = clock.ticksMs() + retryMs;
    for (let attempt = 1; ; attempt++) {
      meter.count("loki_distributor_ingester_appends_total", 1, labels);
      try {
        await getPusher(instance).push(tenant, streams);
        return;
      } catch (error) {
        meter.count("loki_distributor_ingester_append_failures_total", 1, labels);
        const delayMs = backoffMs(BACKOFF, attempt);
        if (!(error instanceof Unavailable) || clock.ticksMs() + delayMs >= endMs) throw error;
        await clock.sleep(delayMs);
      }
    }
  }
}

function estimateBacklogBytes(stream: PushStream): number {
  const rowBytes =
    countLineBytes(stream) + countMetadataBytes(stream) + ROW_OVERHEAD_BYTES * countRows(stream);
  return STREAM_OVERHEAD_BYTES + BACKLOG_COPIES * (stream.labelText.length + rowBytes);
}

/**
 * One ingester's part of a push. `quorums[i]` tracks `streams[i]`, and is shared with that stream's
 * other replicas.
 */
interface ReplicaWrite {
  readonly instance: RingInstance;
  readonly streams: PushStream[];
  readonly quorums: StreamQuorum[];
}

/** The acknowledgements that a stream still needs, and the failures that it can still tolerate. */
interface StreamQuorum {
  acksNeeded: number;
  errorsLeft: number;
}

/**
 * Settles when every stream has reached or lost its quorum. A server error settles it at once,
 * since the client retries the whole push. Rejections are collected from all streams.
 */
class PushOutcome {
  readonly decided: Promise<void>;
  #resolve = () => {};
  #reject: (error: unknown) => void = () => {};
  readonly #rejections: BadRequest[] = [];
  #undecidedStreams: number;

  constructor(streams: number) {
    this.#undecidedStreams = streams;
    this.decided = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    if (streams === 0) this.#resolve();
  }

  recordSuccess(quorum: StreamQuorum): void {
    if (--quorum.acksNeeded === 0) this.#markStreamDecided();
  }

  recordFailure(quorum: StreamQuorum, error: unknown): void {
    const losesQuorum = quorum.errorsLeft === 0 && quorum.acksNeeded > 0;
    quorum.errorsLeft--;
    if (!losesQuorum) return;
    if (!(error instanceof BadRequest)) {
      this.#reject(error);
      return;
    }
    // An ingester returns one error for all the streams sent to it, so record each message only
    // once.
    if (!this.#rejections.some(({ message }) => message === error.message))
      this.#rejections.push(error);
    this.#markStreamDecided();
  }

  #markStreamDecided(): void {
    if (--this.#undecidedStreams > 0) return;
    const [first, ...rest] = this.#rejections;
    if (first === undefined) this.#resolve();
    else this.#reject(rest.length === 0 ? first : mergeRejections(this.#rejections));
  }
}

function mergeRejections(rejections: readonly BadRequest[]): BadRequest {
  const entries = rejections.reduce((sum, { entries = 0 }) => sum + entries, 0);
  const text = rejections.map(({ message }) => message).join("\n");
  return new BadRequest(text, { status: rejections[0]!.status, entries });
}
