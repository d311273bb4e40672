/**
 * Calls the members of a replication set and continues with the first responses that cover all data,
 * so that a slow or dead member delays nothing. Later calls go to the members that sufficed for the
 * previous one, and are hedged with the others.
 */

import { deferred } from "../../lib/concurrency/deferred.ts";
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import { Unavailable } from "../../model/errors.ts";
import { groupBy } from "../../model/maps.ts";
import type { Clock } from "../../ports/clock.ts";
import type { ReplicationSet, RingInstance } from "../../ports/ring.ts";
import type { CallOptions, RpcPeer } from "../../ports/rpc.ts";
import { callUnary } from "./call.ts";
import type { Method } from "./methods.ts";
import type { PeerPool } from "./peer-pool.ts";

type Member = Pick<RingInstance, "id" | "zone" | "address">;
type Members = Omit<ReplicationSet, "instances"> & { readonly instances: readonly Member[] };

export interface Network {
  readonly peers: Pick<PeerPool, "at">;
  readonly clock: Clock;
}

export type PeerCall<T> = (peer: RpcPeer, options: CallOptions) => Promise<T>;

export function unaryCall<Q, A>(method: Method<unknown, Q, A, unknown>, request: Q): PeerCall<A> {
  return (peer, options) => callUnary(peer, method, request, options);
}

const RETRY_MS = 500;
const HEDGE_MS = 2000;
const NOT_NEEDED = new Unavailable("quorum already reached");

export class Quorum {
  /** Ids of the members to call first. All are called at once if these are no quorum. */
  preferred = new Set<string>();
  readonly #members: () => Members;
  readonly #network: Network;
  readonly #options: CallOptions;

  constructor(members: () => Members, network: Network, options: CallOptions) {
    this.#members = members;
    this.#network = network;
    this.#options = options;
  }

  unary<Q, A>(method: Method<unknown, Q, A, unknown>, request: Q): Promise<A[]> {
    return this.call(unaryCall(method, request));
  }

  /**
   * Cancels the calls that are not needed. Throws Unavailable when too many members fail. Any other
   * error would be the same on every member, and is thrown at once.
   */
  async call<T>(call: PeerCall<T>): Promise<T[]> {
    const { peers, clock } = this.#network;
    const { instances, errorsMax, zonesFailingMax } = this.#members();
    if (instances.length === 0) throw new Unavailable("empty ring");
    const done = new AbortController();
    const signal = AbortSignal.any([done.signal, this.#options.signal ?? done.signal]);
    signal.throwIfAborted();

    // A failure domain is a zone, or without zone awareness a single member.
    const domain = ({ id, zone }: Member) => (zonesFailingMax === undefined ? id : zone);
    const domains = [...groupBy(instances, domain).values()];
    const tolerated = zonesFailingMax ?? errorsMax;
    const needed = Math.max(1, domains.length - tolerated);
    const covered = (ids: { has(id: string): boolean }) =>
      domains.filter((members) => members.every(({ id }) => ids.has(id)));
    const preferred = covered(this.preferred).slice(0, needed);
    const first = preferred.length < needed ? domains : preferred;
    const spares = domains.filter((members) => !first.includes(members));

    const responses = new Map<string, T>();
    const failed = new Set<string>();
    const outcome = deferred<[string, T][]>();
    const start = async (member: Member): Promise<void> => {
      if (signal.aborted) return;
      try {
        const response = await call(peers.at(member.address), { ...this.#options, signal });
        responses.set(member.id, response);
        if (covered(responses).length >= needed) outcome.resolve([...responses]);
      } catch (error) {
        failed.add(domain(member));
        if (!(error instanceof Unavailable) || failed.size > tolerated)
          return outcome.reject(error);
        spares.shift()?.forEach(start);
        // Another member may hang while this one is back in a moment.
        void clock.sleep(RETRY_MS, signal).then(() => start(member));
      }
    };
    spares.forEach(async (_, index) => {
      await clock.sleep((index + 1) * HEDGE_MS, signal);
      spares.shift()?.forEach(start);
    });
    first.flat().forEach(start);
    const quorum = await unlessAborted(signal, outcome.promise).finally(() =>
      done.abort(NOT_NEEDED),
    );
    if (quorum === undefined) throw signal.reason;
    this.preferred = new Set(quorum.map(([id]) => id));
    return quorum.map(([, response]) => response);
  }
}
