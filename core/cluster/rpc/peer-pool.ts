/**
 * Keeps one connection per ring member. A peer that fails its health checks is disconnected, so its
 * calls fail at once instead of waiting for a hung process.
 */
import type { Clock } from "../../ports/clock.ts";
import type { RpcDialer, RpcPeer } from "../../ports/rpc.ts";
import type { Addressing } from "./addressing.ts";
import { callUnary } from "./call.ts";
import { HEALTH } from "./methods.ts";

export interface PeerPoolDeps {
  readonly dialer: RpcDialer;
  readonly clock: Clock;
  /** Absent if the peers are known only by their addresses. */
  readonly addressing?: Addressing;
  /** Milliseconds between two checks; 0 for none. */
  readonly checkIntervalMs: number;
  /** The timeout of one health check. */
  readonly checkTimeoutMs: number;
  /** Returns the addresses to keep; others are closed. By default, all are kept. */
  readonly getActiveAddresses?: () => ReadonlySet<string>;
}

/** Loki's `ingester_client.pool_config`. */
export const POOL_CHECKS = { checkIntervalMs: 15_000, checkTimeoutMs: 1000 } as const;

/**
 * A member may be silent for this long. Collecting a large heap under a CPU limit takes seconds, and
 * the queries that a disconnection restarts would add to the member's load.
 */
const MAX_PAUSE_MS = 10_000;

export class PeerPool {
  readonly #deps: PeerPoolDeps;
  readonly #peers = new Map<string, RpcPeer>();

  constructor(deps: PeerPoolDeps) {
    this.#deps = deps;
  }

  /** Returns the connection for an address, or for a member there. Callers must not retain it. */
  getPeer(address: string, memberId?: string): RpcPeer {
    let peer = this.#peers.get(address);
    if (peer === undefined) {
      peer = this.#deps.dialer.connect(address);
      this.#peers.set(address, peer);
    }
    if (memberId === undefined) return peer;
    return this.#deps.addressing?.addressTo(peer, address, memberId) ?? peer;
  }

  /**
   * Closes unwanted connections, so that a returning peer is dialled at once and not after a
   * backoff.
   */
  removeStale(): void {
    const wanted = this.#deps.getActiveAddresses?.();
    if (wanted === undefined) return;
    for (const address of [...this.#peers.keys()]) if (!wanted.has(address)) this.#drop(address);
  }

  /** Runs periodic health checks until the signal aborts, then closes all connections. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, checkIntervalMs } = this.#deps;
    while (!signal.aborted) {
      await clock.sleep(checkIntervalMs > 0 ? checkIntervalMs : MAX_TIMER_MS, signal);
      if (!signal.aborted)
        await Promise.all([...this.#peers.keys()].map((address) => this.#check(address, signal)));
    }
    for (const address of [...this.#peers.keys()]) this.#drop(address);
  }

  async #check(address: string, signal: AbortSignal): Promise<void> {
    const { clock, getActiveAddresses, checkTimeoutMs: timeoutMs } = this.#deps;
    if (getActiveAddresses !== undefined && !getActiveAddresses().has(address))
      return this.#drop(address);
    const peer = this.getPeer(address);
    const startMs = clock.ticksMs();
    for (let checks = 1; ; checks++) {
      const sentMs = clock.ticksMs();
      const response = callUnary(peer, HEALTH.check, {}, { timeoutMs, signal });
      if ((await response.catch(() => UNKNOWN)).status === SERVING) return;
      const nowMs = clock.ticksMs();
      const mayBePaused = nowMs - sentMs > timeoutMs / 2 && nowMs - startMs < MAX_PAUSE_MS;
      // One failure may only mean that this side was busy.
      if (checks > 1 && !mayBePaused) break;
    }
    // The connection may have been replaced meanwhile.
    if (this.#peers.get(address) === peer) this.#drop(address);
  }

  #drop(address: string): void {
    this.#peers.get(address)?.close();
    this.#peers.delete(address);
  }
}

const MAX_TIMER_MS = 2 ** 31 - 1;
/** Statuses of a gRPC health check. */
const UNKNOWN = { status: 0 };
const SERVING = 1;
