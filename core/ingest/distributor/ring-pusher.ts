/**
 * Hands each stream to the ingesters that the ring names for it, and answers as soon as a quorum of each stream's has it. The others go on by themselves; an ingester that comes back meanwhile still gets its lines.
 */

import { streamToken } from "../../cluster/ring/stream-token.ts";
import { lineBytes } from "../../model/block.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Pusher } from "../../ports/pusher.ts";
import type { Ring, RingInstance } from "../../ports/ring.ts";

export interface RingPusherParts {
  readonly ring: Ring;
  /**
   * The way to an ingester. What it still needs of the rows when it has begun to wait it has copied: a push is answered
   * before its last replica.
   */
  readonly pusherAt: (instance: RingInstance) => Pusher;
  readonly clock: Clock;
  readonly meter: Meter;
  /** How long an ingester that cannot be reached is tried again: `ingester_client.remote_timeout`. */
  readonly retryMs: number;
}

/** Before the second try, and twice as long before each further one. */
const PAUSE_MS = 100;
/** Lines of answered pushes that may wait for one ingester. One that is further behind is left out: they would fill the memory. */
const BEHIND_BYTES_MAX = 16 << 20;

export class RingPusher implements Pusher {
  readonly #parts: RingPusherParts;
  /** By instance: bytes of answered pushes that are still on their way to it. */
  readonly #behind = new Map<string, number>();

  constructor(parts: RingPusherParts) {
    this.#parts = parts;
  }

  async push(tenant: Tenant, streams: readonly PushStream[]): Promise<void> {
    const replicas = this.#replicasOf(tenant, streams);
    const outcome = new PushOutcome(streams.length);
    const underWay = new Map<Replica, Promise<unknown>>();
    for (const replica of replicas.values()) {
      const { instance, streams: own, votes } = replica;
      const sent = this.#pushTo(
        instance,
        tenant,
        own.length === streams.length ? streams : own,
      ).then(
        () => {
          underWay.delete(replica);
          for (const vote of votes) outcome.stored(vote);
        },
        (error) => {
          underWay.delete(replica);
          for (const vote of votes) outcome.failed(vote, error);
        },
      );
      underWay.set(replica, sent);
    }
    try {
      await outcome.decided;
    } finally {
      for (const [replica, sent] of underWay) void this.#countBehind(replica, sent);
    }
  }

  async #countBehind(
    { instance: { id }, streams }: Replica,
    sent: Promise<unknown>,
  ): Promise<void> {
    const bytes = streams.reduce((sum, { rows }) => sum + lineBytes(rows), 0);
    this.#behind.set(id, (this.#behind.get(id) ?? 0) + bytes);
    await sent;
    const left = (this.#behind.get(id) ?? 0) - bytes;
    if (left > 0) this.#behind.set(id, left);
    else this.#behind.delete(id);
  }

  #replicasOf(tenant: Tenant, streams: readonly PushStream[]): ReadonlyMap<string, Replica> {
    const replicas = new Map<string, Replica>();
    for (const stream of streams) {
      const token = streamToken(tenant, stream.labelText);
      const { instances, errorsMax } = this.#parts.ring.replicas(token, "write");
      const vote: Vote = { missing: instances.length - errorsMax, errorsLeft: errorsMax };
      for (const instance of instances) {
        let replica = replicas.get(instance.id);
        if (replica === undefined)
          replicas.set(instance.id, (replica = { instance, streams: [], votes: [] }));
        replica.streams.push(stream);
        replica.votes.push(vote);
      }
    }
    return replicas;
  }

  /**
   * An ingester that restarts is back within the time that a push may take. It drops entries that it has, so trying again
   * stores nothing twice.
   */
  async #pushTo(
    instance: RingInstance,
    tenant: Tenant,
    streams: readonly PushStream[],
  ): Promise<void> {
    const { pusherAt, clock, meter, retryMs } = this.#parts;
    const labels = { ingester: instance.address };
    if ((this.#behind.get(instance.id) ?? 0) > BEHIND_BYTES_MAX) {
      meter.count("loki_distributor_ingester_append_failures_total", 1, labels);
      throw new Unavailable(`ingester ${instance.address} is too far behind`);
    }
    const endMs = clock.ticksMs() + retryMs;
    for (let pauseMs = PAUSE_MS; ; pauseMs *= 2) {
      meter.count("loki_distributor_ingester_appends_total", 1, labels);
      try {
        await pusherAt(instance).push(tenant, streams);
        return;
      } catch (error) {
        meter.count("loki_distributor_ingester_append_failures_total", 1, labels);
        if (!(error instanceof Unavailable) || clock.ticksMs() + pauseMs >= endMs) throw error;
        await clock.sleep(pauseMs);
      }
    }
  }
}

interface Replica {
  readonly instance: RingInstance;
  readonly streams: PushStream[];
  readonly votes: Vote[];
}

/** What a stream still needs to be stored, and how many of its ingesters may still fail. */
interface Vote {
  missing: number;
  errorsLeft: number;
}

/**
 * Comes to an end when each stream has its quorum or cannot have it any more. What cannot be stored ends it at once,
 * since the whole push comes again; of what is refused all streams are to be told.
 */
class PushOutcome {
  readonly decided: Promise<void>;
  #resolve = () => {};
  #reject: (error: unknown) => void = () => {};
  readonly #refusals: BadRequest[] = [];
  #open: number;

  constructor(streams: number) {
    this.#open = streams;
    this.decided = new Promise((resolve, reject) => {
      [this.#resolve, this.#reject] = [resolve, reject];
    });
    if (streams === 0) this.#resolve();
  }

  stored(vote: Vote): void {
    if (--vote.missing === 0) this.#close();
  }

  failed(vote: Vote, error: unknown): void {
    if (vote.errorsLeft-- !== 0 || vote.missing <= 0) return;
    if (!(error instanceof BadRequest)) {
      this.#reject(error);
      return;
    }
    // One call has many streams, and one refusal for all of them.
    if (!this.#refusals.some(({ message }) => message === error.message))
      this.#refusals.push(error);
    this.#close();
  }

  #close(): void {
    if (--this.#open > 0) return;
    const [first, ...more] = this.#refusals;
    if (first === undefined) this.#resolve();
    else this.#reject(more.length === 0 ? first : joined(this.#refusals));
  }
}

function joined(refusals: readonly BadRequest[]): BadRequest {
  const entries = refusals.reduce((sum, { entries = 0 }) => sum + entries, 0);
  const text = refusals.map(({ message }) => message).join("\n");
  return new BadRequest(text, { status: refusals[0]!.status, entries });
}
