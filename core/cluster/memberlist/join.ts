/**
 * Joins the cluster through its seed addresses, with exponential backoff. A member that reaches no
 * seed runs alone and keeps trying, so members that start separately eventually form one cluster.
 */

import { backoffMs } from "../../lib/concurrency/backoff.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";

export interface JoinSettings {
  readonly minBackoffMs: number;
  readonly maxBackoffMs: number;
  /** The number of attempts after which failure is reported. */
  readonly maxAttempts: number;
  /**
   * The interval for rejoining all seeds. With 0, only seeds that are not members are contacted.
   */
  readonly rejoinMs: number;
}

export interface JoinDeps {
  /** Resolves the seed addresses, which may include this member's own. */
  readonly resolveSeeds: () => Promise<readonly string[]>;
  /** Exchanges full state with each address, and returns how many were reached. */
  readonly join: (addresses: readonly string[]) => Promise<number>;
  /** Whether a live member has this address. */
  readonly isMember: (address: string) => boolean;
  readonly settings: JoinSettings;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Returns how many seeds were reached. */
export async function joinOnce({ resolveSeeds, join, logger, clock }: JoinDeps): Promise<number> {
  const startMs = clock.ticksMs();
  const addresses = await resolveSeeds().catch((err) => {
    logger.log("warn", "memberlist members not found", { err });
    return [];
  });
  const reached = await join(addresses);
  if (reached > 0) {
    const elapsed = `${Math.round(clock.ticksMs() - startMs)}ms`;
    const fields = { reached_nodes: reached, elapsed_time: elapsed };
    logger.log("info", "joining memberlist cluster succeeded", fields);
  }
  return reached;
}

/**
 * Retries until a seed is reached or the signal aborts. Calls `onExhausted` after `maxAttempts`
 * failures, and then continues.
 */
export async function joinWithRetry(
  deps: JoinDeps,
  onExhausted: (error: Unavailable) => void,
): Promise<void> {
  const { settings, clock, signal, logger } = deps;
  const backoff = { minMs: settings.minBackoffMs, maxMs: settings.maxBackoffMs };
  for (let tries = 1; ; tries++) {
    await clock.sleep(backoffMs(backoff, tries), signal);
    if (signal.aborted) return;
    if ((await joinOnce(deps)) > 0) break;
    if (tries === settings.maxAttempts) {
      const error = new Unavailable(`no memberlist member reached in ${tries} tries`);
      logger.log("warn", "joining memberlist cluster failed, continuing alone", { err: error });
      onExhausted(error);
    }
  }
}

const SEED_CHECK_MS = 15_000;

/**
 * Keeps contacting the seeds that are not current members, until the signal aborts. Gossip alone
 * cannot heal a network partition that lasted minutes, because the members forget each other.
 */
export async function rejoinPeriodically(deps: JoinDeps): Promise<void> {
  const { settings, clock, signal, resolveSeeds, join, isMember } = deps;
  const rejoinMs = settings.rejoinMs > 0 ? settings.rejoinMs : Number.POSITIVE_INFINITY;
  for (let lastMs = clock.ticksMs(); ;) {
    await clock.sleep(Math.min(SEED_CHECK_MS, rejoinMs), signal);
    if (signal.aborted) return;
    const isDue = clock.ticksMs() - lastMs >= rejoinMs;
    if (isDue) lastMs = clock.ticksMs();
    const seeds = await resolveSeeds().catch(() => []);
    await join(seeds.filter((address) => isDue || !isMember(address)));
  }
}
