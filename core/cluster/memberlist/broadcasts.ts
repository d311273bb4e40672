/**
 * Queues the messages to gossip. Each is sent several times, and more often in a larger cluster.
 * Those sent least often go first. A newer message about the same subject replaces an older one.
 */
import { PART_OVERHEAD } from "./packet.ts";

export interface Broadcast {
  /** The member name or key that the message is about. */
  readonly subject: string;
  /**
   * The entries within the subject that this message updates, such as the instance IDs of a ring.
   * An older message is replaced only if all of its entries are included here. Undefined means the
   * whole subject.
   */
  readonly entryIds?: ReadonlySet<string>;
  /** The encoded message, including its type byte. */
  readonly bytes: Uint8Array;
  /** Also sends it to every live member at once. Gossip alone misses one now and then. */
  readonly isUrgent?: boolean;
  /** How much longer than usual it may wait for each round, so that it shares packets with others. */
  readonly delayMs?: number;
}

interface QueuedBroadcast extends Broadcast {
  /** How many times the message has been sent. */
  readonly transmits: number;
}

/** The queue, ordered from oldest to newest. */
export type Broadcasts = readonly QueuedBroadcast[];

/**
 * The queue's capacity. When it is exceeded, the most transmitted message is evicted; the periodic
 * full state exchange (push/pull) repairs any loss.
 */
const MAX_QUEUED_BROADCASTS = 4096;

export function enqueueBroadcast(queue: Broadcasts, broadcast: Broadcast): Broadcasts {
  const others = queue.filter((older) => !replaces(broadcast, older));
  // It also carries the changes of those that it replaces.
  const delayMs = findDelayMs([broadcast, ...queue.filter((older) => replaces(broadcast, older))]);
  const next = [...others, { ...broadcast, delayMs, transmits: 0 }];
  if (next.length <= MAX_QUEUED_BROADCASTS) return next;
  const mostTransmits = Math.max(...next.map(({ transmits }) => transmits));
  const evictedIndex = next.findIndex(({ transmits }) => transmits === mostTransmits);
  return next.toSpliced(evictedIndex, 1);
}

/** Returns how long all of them may wait, which is Infinity if there are none. */
export function findDelayMs(broadcasts: readonly Broadcast[]): number {
  return Math.min(...broadcasts.map(({ delayMs = 0 }) => delayMs));
}

function replaces({ subject, entryIds }: Broadcast, older: Broadcast): boolean {
  if (subject !== older.subject) return false;
  return entryIds === undefined || [...(older.entryIds ?? [])].every((part) => entryIds.has(part));
}

export interface BroadcastBatch {
  readonly messages: readonly Uint8Array[];
  /** The queue that remains, with updated transmission counts. */
  readonly remaining: Broadcasts;
}

/**
 * Takes as many messages as fit into `size` bytes. A message leaves the queue after `maxTransmits`
 * transmissions.
 */
export function takeBroadcasts(
  queue: Broadcasts,
  { size, maxTransmits }: { size: number; maxTransmits: number },
): BroadcastBatch {
  if (queue.length === 0) return { messages: [], remaining: queue };
  // The sort is stable, so the newest comes first among equals.
  const order = queue
    .toReversed()
    .sort((a, b) => a.transmits - b.transmits || b.bytes.length - a.bytes.length);
  const messages: Uint8Array[] = [];
  let skipped: Set<QueuedBroadcast> | undefined;
  let remainingBytes = size;
  for (const queued of order) {
    const needed = queued.bytes.length + PART_OVERHEAD;
    if (needed > remainingBytes) skipped = (skipped ?? new Set()).add(queued);
    else {
      remainingBytes -= needed;
      messages.push(queued.bytes);
    }
  }
  const remaining: QueuedBroadcast[] = [];
  for (const queued of queue) {
    if (skipped?.has(queued)) remaining.push(queued);
    else if (queued.transmits + 1 < maxTransmits)
      remaining.push({ ...queued, transmits: queued.transmits + 1 });
  }
  return { messages, remaining };
}

/** Returns how often each message is transmitted in a cluster of this size. */
export function retransmitLimit(factor: number, members: number): number {
  return factor * Math.ceil(Math.log10(members + 1));
}
