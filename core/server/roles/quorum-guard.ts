/**
 * Delays the shutdown of an ingester without which the others would have no quorum. Kubernetes
 * updates a pod even while another is away, and ignores disruption budgets when it does.
 */

import { callUnary, handleUnary } from "../../cluster/rpc/call.ts";
import { asTenant } from "../../cluster/rpc/call-metadata.ts";
import { REPLICA } from "../../cluster/rpc/methods.ts";
import { isUnimplemented } from "../../cluster/rpc/status.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { readMembership } from "../settings/ring-settings.ts";
import type { RoleContext } from "./context.ts";
import type { ClusterAccess } from "./rings.ts";

const POLL_MS = 1000;
const CALL_TIMEOUT_MS = 2000;

export class QuorumGuard {
  readonly #context: RoleContext;
  readonly #getCluster: () => ClusterAccess;
  readonly #isClustered: boolean;
  #phase: "staying" | "waiting" | "leaving" = "staying";

  constructor(context: RoleContext, getCluster: () => ClusterAccess) {
    this.#context = context;
    this.#getCluster = getCluster;
    this.#isClustered = readMembership(context.config) === "cluster";
  }

  createHandlers(): RpcHandlers {
    return handleUnary(REPLICA.quorumState, async () => ({
      needsQuorum: this.#isClustered && this.#phase === "staying",
      isWaiting: this.#phase === "waiting",
    }));
  }

  /** Waits until the ingester may leave, but at most `maxMs`. Returns the time that it took. */
  async waitUntilSpare(maxMs: number): Promise<number> {
    const { clock, logger } = this.#context;
    const startMs = clock.ticksMs();
    const mustWait = async () => clock.ticksMs() - startMs < maxMs && (await this.#isNeeded());
    if (this.#isClustered && this.#phase === "staying") {
      this.#phase = "waiting";
      for (let round = 0; await mustWait(); round++) {
        if (round === 0)
          logger.log("warn", "delaying the shutdown: the other ingesters would have no quorum", {
            max_delay_ms: Math.round(maxMs),
          });
        await clock.sleep(POLL_MS);
      }
    }
    this.#phase = "leaving";
    return clock.ticksMs() - startMs;
  }

  async #isNeeded(): Promise<boolean> {
    const { rings, peers } = this.#getCluster();
    const selfId = rings.lifecycler("ingester").id;
    const others = rings
      .ring("ingester")
      .healthy("write")
      .filter(({ id }) => id !== selfId);
    const states = await Promise.all(
      others.map(async ({ id, address }) => {
        const options = asTenant(SINGLE_TENANT, { timeoutMs: CALL_TIMEOUT_MS });
        try {
          const state = await callUnary(
            peers.getPeer(address, id),
            REPLICA.quorumState,
            {},
            options,
          );
          // Of several that are waiting, the one with the lowest ID leaves last.
          return { ...state, remains: state.needsQuorum || (state.isWaiting && id < selfId) };
        } catch (err) {
          // Loki does not implement the call, but it does serve.
          return { needsQuorum: false, remains: isUnimplemented(err) };
        }
      }),
    );
    const quorum = Math.floor(rings.config("ingester").lookup.replicationFactor / 2) + 1;
    const remaining = states.filter(({ remains }) => remains).length;
    return remaining === quorum - 1 && states.some(({ needsQuorum }) => needsQuorum);
  }
}
