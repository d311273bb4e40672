/**
 * Keeps gRPC streams open to a changing set of addresses, reopening them when they end. Frontends
 * and queriers both use it to connect to the query queue.
 */
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import { getOrInsert } from "../../model/maps.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";

export interface DiscoveryOptions {
  readonly addresses: () => Promise<readonly string[]>;
  /** The interval between address lookups. */
  readonly lookupMs: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

interface Client {
  /** The word for a peer in log messages, such as "scheduler". */
  readonly peerName: string;
  /** Returns how many streams to open to the address at `index`, out of `total` addresses. */
  streams(index: number, total: number): number;
  /** Runs one stream, which is reopened when it ends. */
  connect(address: string, signal: AbortSignal): Promise<void>;
  /**
   * Whether the client has no usable connection. While it has none, addresses are looked up more
   * often.
   */
  isStarved?(): boolean;
  beforeClose?(address: string): Promise<unknown>;
}

const REOPEN_MS_MIN = 100;
const REOPEN_MS_MAX = 1000;

/** Resolves when the signal has aborted and all streams have ended. */
export async function keepConnected(
  client: Client,
  { addresses, lookupMs, clock, random, logger }: DiscoveryOptions,
  signal: AbortSignal,
): Promise<void> {
  const open = new Map<string, AbortController[]>();
  const running = new Set<Promise<unknown>>();
  const keepOpen = async (address: string, closing: AbortSignal) => {
    while (!closing.aborted) {
      await client.connect(address, closing).catch((err) => {
        if (!closing.aborted) logger.log("debug", `${client.peerName} closed`, { address, err });
      });
      await clock.sleep(random.int(REOPEN_MS_MIN, REOPEN_MS_MAX), closing);
    }
  };
  const resize = (address: string, count: number) => {
    const streams = getOrInsert(open, address, () => []);
    for (const stream of streams.splice(count)) stream.abort();
    while (streams.length < count) {
      const stream = new AbortController();
      streams.push(stream);
      const loop = keepOpen(address, stream.signal).finally(() => running.delete(loop));
      running.add(loop);
    }
    if (count === 0) open.delete(address);
  };
  while (!signal.aborted) {
    try {
      const found = [...new Set(await unlessAborted(signal, addresses()))].sort();
      if (signal.aborted) break;
      for (const address of open.keys()) if (!found.includes(address)) resize(address, 0);
      for (const [i, address] of found.entries()) resize(address, client.streams(i, found.length));
    } catch (err) {
      logger.log("warn", `${client.peerName}s not found`, { err });
    }
    await clock.sleep(client.isStarved?.() ? Math.min(lookupMs, REOPEN_MS_MAX) : lookupMs, signal);
  }
  await Promise.allSettled(Array.from(open.keys(), (address) => client.beforeClose?.(address)));
  for (const address of open.keys()) resize(address, 0);
  await Promise.all(running);
}
