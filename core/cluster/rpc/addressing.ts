/**
 * Names the member and the cluster that a call is meant for, because a dead member's address can pass
 * to another process. That process rejects the call, so the member counts as unavailable.
 */

import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { RingInstance } from "../../ports/ring.ts";
import type { CallOptions, RpcHandlers, RpcPeer, ServerCallContext } from "../../ports/rpc.ts";
import { toRpcFailure } from "./status.ts";

/** Its value is `cluster/member`. Loki neither sends nor checks it. */
const ADDRESSEE_KEY = "x-lokits-to";
/** The replication factor by which the caller counts its quorums. */
export const REPLICATION_FACTOR_KEY = "x-lokits-replication-factor";

export interface AddressingDeps {
  readonly clusterName: string;
  /** Set while the name is being changed. */
  readonly acceptsAnyCluster: boolean;
  readonly replicationFactor: number;
  readonly listOwnIds: () => readonly string[];
  readonly listIngesters: () => readonly RingInstance[];
  readonly clock: Clock;
}

export class Addressing {
  readonly #deps: AddressingDeps;
  /** For the ring entries that share an address: their heartbeat, and when it was seen to change. */
  readonly #heartbeats = new Map<
    string,
    { readonly seconds: number; readonly changedMs: number }
  >();

  constructor(deps: AddressingDeps) {
    this.#deps = deps;
  }

  /** Returns a view of the connection to an address, whose calls only that member answers. */
  addressTo(peer: RpcPeer, address: string, id: string): RpcPeer {
    const { clusterName, replicationFactor } = this.#deps;
    const name = (options: CallOptions = {}): CallOptions => {
      const successor = this.#findSuccessor(address, id);
      if (successor !== undefined) throw reject(`${successor} now has the address of ${id}`);
      const metadata = {
        ...options.metadata,
        [ADDRESSEE_KEY]: `${encodeURIComponent(clusterName)}/${encodeURIComponent(id)}`,
        [REPLICATION_FACTOR_KEY]: `${replicationFactor}`,
      };
      return { ...options, metadata };
    };
    return {
      unary: async (path, request, options) => await peer.unary(path, request, name(options)),
      stream: (path, requests, options) => peer.stream(path, requests, name(options)),
      close: () => peer.close(),
    };
  }

  /** Makes the handlers reject calls that are meant for another process. */
  guard(handlers: RpcHandlers): RpcHandlers {
    const check = (call: ServerCallContext) => this.#checkAddressee(call);
    const guarded = Object.entries(handlers).map(([path, handler]): [string, typeof handler] => [
      path,
      "unary" in handler
        ? {
            async unary(request, call) {
              check(call);
              return await handler.unary(request, call);
            },
          }
        : {
            async *stream(requests, call) {
              check(call);
              yield* handler.stream(requests, call);
            },
          },
    ]);
    return Object.fromEntries(guarded);
  }

  #checkAddressee({ metadata }: ServerCallContext): void {
    const { clusterName, acceptsAnyCluster, listOwnIds } = this.#deps;
    const [cluster, id] = metadata[ADDRESSEE_KEY]?.split("/") ?? [];
    if (cluster === undefined) return;
    if (!acceptsAnyCluster && cluster !== encodeURIComponent(clusterName))
      throw reject(`a member of another cluster now has the address of ${id}`);
    if (!listOwnIds().some((own) => encodeURIComponent(own) === id))
      throw reject(`another member now has the address of ${id}`);
  }

  /**
   * A process that does not check the addressee must not count twice either. Of the ingesters with one
   * address, only the one whose heartbeat advanced last is called.
   */
  #findSuccessor(address: string, id: string): string | undefined {
    const all = this.#deps.listIngesters();
    const claimants = all.filter((instance) => instance.address === address);
    if (claimants.length < 2 || !claimants.some((instance) => instance.id === id)) return undefined;
    for (const known of this.#heartbeats.keys())
      if (!all.some((instance) => instance.id === known)) this.#heartbeats.delete(known);
    const nowMs = this.#deps.clock.ticksMs();
    const ranked = claimants.map(({ id, heartbeatSeconds: seconds }) => {
      if (this.#heartbeats.get(id)?.seconds !== seconds)
        this.#heartbeats.set(id, { seconds, changedMs: nowMs });
      return { id, ...this.#heartbeats.get(id)! };
    });
    const [latest] = ranked.sort((a, b) => b.changedMs - a.changedMs || b.seconds - a.seconds);
    return latest!.id === id ? undefined : latest!.id;
  }
}

function reject(message: string): Error {
  return toRpcFailure(new Unavailable(message));
}
