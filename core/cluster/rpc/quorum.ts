/**
 * Sends a call to several replicas and returns as soon as enough of them (a quorum) have responded,
 * so that a slow or dead one causes no delay. The next call goes first to those that responded. The
 * others are called only if one of those fails or is slow.
 */

import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { ReplicationSet, RingInstance } from "../../ports/ring.ts";
import type { CallOptions, RpcPeer } from "../../ports/rpc.ts";
import { callUnary } from "./call.ts";
import type { Method } from "./methods.ts";
import type { PeerPool } from "./peer-pool.ts";

type Member = Pick<RingInstance, "id" | "zone" | "address">;
type Members = Omit<ReplicationSet, "instances"> & { readonly instances: readonly Member[] };

export interface Network {
  readonly peers: Pick<PeerPool, "getPeer">;
  readonly clock: Clock;
}

/** Makes one request to one member. */
export type PeerCall<T> = (peer: RpcPeer, options: CallOptions, member?: Member) => Promise<T>;

export function unaryCall<Req, Res>(
  method: Method<unknown, Req, Res, unknown>,
  request: Req,
): PeerCall<Res> {
  return (peer, options) => callUnary(peer, method, request, options);
}

const RETRY_MS = 500;
/** Each time this long passes without a quorum, one more spare member or zone is called. */
const HEDGE_MS = 2000;
const NOT_NEEDED = new Unavailable("quorum already reached");

export class Quorum {
  /**
   * The IDs of the members to call first. If they do not form a quorum, all members are called at
   * once.
   */
  preferred = new Set<string>();
  /** The IDs of the members that were part of the quorum of every call so far. */
  steady: ReadonlySet<string> | undefined;
  readonly #members: () => Members;
  readonly #network: Network;
  readonly #options: CallOptions;

  constructor(members: () => Members, network: Network, options: CallOptions) {
    this.#members = members;
    this.#network = network;
    this.#options = options;
  }

  unary<Req, Res>(method: Method<unknown, Req, Res, unknown>, request: Req): Promise<Res[]> {
    return this.call(unaryCall(method, request));
  }

  /**
   * Runs `call` on members until a quorum has responded, then cancels the remaining calls and
   * returns the responses. Throws Unavailable when too many members fail. Any other error would be
   * the same on every member, and is thrown at once.
   */
  async call<T>(call: PeerCall<T>): Promise<T[]> {
    return [...(await this.callByMember(call)).values()];
  }

  /** Like `call`, but returns the responses by member ID. */
  async callByMember<T>(call: PeerCall<T>): Promise<Map<string, T>> {
    const { peers, clock } = this.#network;
    const { instances, maxErrors, maxFailingZones } = this.#members();
    if (instances.length === 0) throw new Unavailable("empty ring");
    const done = new AbortController();
    const signal = AbortSignal.any([done.signal, this.#options.signal ?? done.signal]);
    signal.throwIfAborted();

    // A failure domain is a zone, or without zone awareness a single member.
    const getFailureDomain = ({ id, zone }: Member) => (maxFailingZones === undefined ? id : zone);
    const domains = [...Map.groupBy(instances, getFailureDomain).values()];
    const maxFailures = maxFailingZones ?? maxErrors;
    const needed = Math.max(1, domains.length - maxFailures);
    const completeDomains = (ids: { has(id: string): boolean }) =>
      domains.filter((members) => members.every(({ id }) => ids.has(id)));
    const preferred = completeDomains(this.preferred).slice(0, needed);
    const initialDomains = preferred.length < needed ? domains : preferred;
    const spareDomains = domains.filter((members) => !initialDomains.includes(members));

    const responses = new Map<string, T>();
    const failedDomains = new Set<string>();
    const outcome = Promise.withResolvers<[string, T][]>();
    const callMember = async (member: Member): Promise<void> => {
      if (signal.aborted) return;
      try {
        const options = { ...this.#options, signal };
        const response = await call(peers.getPeer(member.address, member.id), options, member);
        responses.set(member.id, response);
        if (completeDomains(responses).length >= needed) outcome.resolve([...responses]);
      } catch (error) {
        failedDomains.add(getFailureDomain(member));
        if (!(error instanceof Unavailable) || failedDomains.size > maxFailures)
          return outcome.reject(error);
        callNextSpareDomain();
        // Retry this member as well: it may recover quickly, while its replacement may hang.
        void clock.sleep(RETRY_MS, signal).then(() => callMember(member));
      }
    };
    const callNextSpareDomain = () => spareDomains.shift()?.forEach(callMember);
    // Start one hedging timer per spare domain. Each calls whichever spare is next, if any is left.
    spareDomains.forEach(async (_, index) => {
      await clock.sleep((index + 1) * HEDGE_MS, signal);
      callNextSpareDomain();
    });
    initialDomains.flat().forEach(callMember);
    const quorum = await unlessAborted(signal, outcome.promise).finally(() =>
      done.abort(NOT_NEEDED),
    );
    if (quorum === undefined) throw signal.reason;
    this.preferred = new Set(quorum.map(([id]) => id));
    this.steady = new Set([...this.preferred].filter((id) => this.steady?.has(id) ?? true));
    return new Map(quorum);
  }

  /** Returns a quorum that prefers the same members, and has made no call yet. */
  fork(): Quorum {
    const quorum = new Quorum(this.#members, this.#network, this.#options);
    quorum.preferred = this.preferred;
    return quorum;
  }
}
