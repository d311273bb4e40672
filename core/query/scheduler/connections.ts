/**
 * Keeps gRPC streams open to a changing set of addresses, reopening them when they end. Frontends
 * and queriers both use it to connect to the query queue.
 */
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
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

interface StreamClient {
  /** The word for a peer in log messages, such as "scheduler". */
  readonly peerName: string;
  /** Returns how many streams to open to the address at `index`, out of `total` addresses. */
  streamCount(index: number, total: number): number;
  /** Runs one stream, which is reopened when it ends. */
  connect(address: string, signal: AbortSignal): Promise<void>;
  /**
   * Whether the client has no usable connection. While it has none, addresses are looked up more
   * often.
   */
  isDisconnected?(): boolean;
  // Called for each address at shutdown, before its gRPC streams are closed.
  beforeClose?(address: string): Promise<unknown>;
}

const MIN_REOPEN_DELAY_MS = 100;
const MAX_REOPEN_DELAY_MS = 1000;

/**
 * Looks up the addresses periodically, and opens or closes streams to match. Resolves when the
 * signal has aborted and all streams have ended.
 */
export async function keepConnected(
  client: StreamClient,
  { addresses, lookupMs, clock, random, logger }: DiscoveryOptions,
  signal: AbortSignal,
): Promise<void> {
  const streamsByAddress = new Map<string, AbortController[]>();
  const running = new Set<Promise<unknown>>();
  const keepOpen = async (address: string, closing: AbortSignal) => {
    while (!closing.aborted) {
      await client.connect(address, closing).catch((err) => {
        if (!closing.aborted) logger.log("debug", `${client.peerName} closed`, { address, err });
      });
      await clock.sleep(random.int(MIN_REOPEN_DELAY_MS, MAX_REOPEN_DELAY_MS), closing);
    }
  };
  const setStreamCount = (address: string, count: number) => {
    const streams = streamsByAddress.getOrInsertComputed(address, () => []);
    for (const stream of streams.splice(count)) stream.abort();
    while (streams.length < count) {
      const stream = new AbortController();
      streams.push(stream);
      const loop = keepOpen(address, stream.signal).finally(() => running.delete(loop));
      running.add(loop);
    }
    if (count === 0) streamsByAddress.delete(address);
  };
  while (!signal.aborted) {
    try {
      const found = [...new Set(await unlessAborted(signal, addresses()))].sort();
      if (signal.aborted) break;
      for (const address of streamsByAddress.keys())
        if (!found.includes(address)) setStreamCount(address, 0);
      for (const [index, address] of found.entries())
        setStreamCount(address, client.streamCount(index, found.length));
    } catch (err) {
      logger.log("warn", `${client.peerName}s not found`, { err });
    }
    await clock.sleep(
      client.isDisconnected?.() ? Math.min(lookupMs, MAX_REOPEN_DELAY_MS) : lookupMs,
      signal,
    );
  }
  await Promise.allSettled(
    Array.from(streamsByAddress.keys(), (address) => client.beforeClose?.(address)),
  );
  for (const address of streamsByAddress.keys()) setStreamCount(address, 0);
  await Promise.all(running);
}
