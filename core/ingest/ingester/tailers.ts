/**
 * Delivers pushed lines to live tail subscribers. Pushes never wait: if a subscriber is too slow,
 * its lines are dropped and reported to it as dropped entries.
 *
 * Only the lines that pass a subscriber's filter enter its queue. The filter runs beside the
 * pushes, not within them, because a query can make it arbitrarily slow.
 */

import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import type { CompiledMatcher } from "../../lib/labels/matcher.ts";
import { compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import type { Block, StreamBlock, StreamId } from "../../model/block.ts";
import type { StreamRows } from "../../model/row-range.ts";
import { MAX_QUEUED_BYTES, SubscriberQueue } from "../../model/subscriber-queue.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { TailFilter, TailSelect } from "../../ports/tail.ts";
import { copyRows, identityOrder } from "../../storage/chunk/sort.ts";
import { hashRows } from "../../storage/segment/digests.ts";

/** While memory is plentiful, this much may wait for a filter, which covers a few of the largest pushes. */
const MAX_UNFILTERED_BYTES = 64 << 20;

/** The subscribers of all tenants. */
export class Tailers {
  readonly #byTenant = new Map<Tenant, Set<Tailer>>();
  readonly #memory: MemoryHolder;
  /** The hash of the last row that was delivered of each stream. */
  readonly #lastHashes = new WeakMap<StreamId, string>();

  constructor(memory: MemoryHolder) {
    this.#memory = memory;
  }

  count(tenant: Tenant): number {
    return this.#byTenant.get(tenant)?.size ?? 0;
  }

  /** Subscribes to the matching streams until the returned subscriber is closed. */
  follow(tenant: Tenant, select: TailSelect): Tailer {
    let tailers = this.#byTenant.get(tenant);
    if (tailers === undefined) this.#byTenant.set(tenant, (tailers = new Set()));
    const memory = this.#memory.createReservation();
    const tailer = new Tailer(select, memory, () => {
      memory.close();
      tailers.delete(tailer);
      if (tailers.size === 0) this.#byTenant.delete(tenant);
    });
    tailers.add(tailer);
    return tailer;
  }

  /** Delivers rows to the matching subscribers, reading and copying them only if there is one. */
  offer(tenant: Tenant, stream: StreamId, pushed: StreamRows): void {
    const tailers = this.#byTenant.get(tenant);
    if (tailers === undefined) return;
    let copy: Block | undefined;
    for (const tailer of tailers) {
      if (!tailer.wants(stream)) continue;
      // The copy keeps the arrival order, which is the order that a tail shows.
      copy ??= this.#copyNewRows(stream, pushed.rows);
      if (copy.rows > 0) tailer.offer({ stream, block: copy });
    }
  }

  /** Leaves out a first row that repeats the stream's last one, as that of a retried push does. */
  #copyNewRows(stream: StreamId, rows: Block): Block {
    const hash = (row: number) => hashRows(rows, row, row + 1).join();
    const isRepeated = this.#lastHashes.get(stream) === hash(0);
    this.#lastHashes.set(stream, hash(rows.rows - 1));
    return isRepeated ? copyRows(rows, identityOrder(rows.rows).subarray(1)) : copyRows(rows);
  }
}

class Tailer extends SubscriberQueue {
  readonly #matchers: readonly CompiledMatcher[];
  readonly #unsubscribe: () => void;
  /** Caches whether each stream matches. */
  readonly #matchCache = new WeakMap<StreamId, boolean>();
  readonly #filter: TailFilter | undefined;
  /** The rows that wait for the filter, and their memory. */
  readonly #unfiltered: StreamBlock[] = [];
  readonly #memory: MemoryReservation;

  constructor(
    { matchers, filter }: TailSelect,
    memory: MemoryReservation,
    unsubscribe: () => void,
  ) {
    super(memory.child());
    this.#matchers = matchers.map(compileMatcher);
    this.#filter = filter;
    this.#memory = memory.child();
    this.#unsubscribe = unsubscribe;
  }

  wants(stream: StreamId): boolean {
    let wanted = this.#matchCache.get(stream);
    if (wanted === undefined) {
      wanted = matchesAll(this.#matchers, stream.labels);
      this.#matchCache.set(stream, wanted);
    }
    return wanted && this.accepts(stream);
  }

  offer(rows: StreamBlock): void {
    const bytes = estimateMemory(rows.block);
    if (this.#filter === undefined) this.add(rows, bytes);
    else if (!this.#tryReserve(bytes)) this.drop(rows.stream, rows.block.times);
    else if (this.#unfiltered.push(rows) === 1) void this.#runFilter(this.#filter);
  }

  close(): void {
    this.#unfiltered.length = 0;
    this.#unsubscribe();
  }

  #tryReserve(bytes: number): boolean {
    const totalBytes = this.#memory.usedBytes + bytes;
    if (totalBytes > MAX_QUEUED_BYTES)
      return totalBytes <= MAX_UNFILTERED_BYTES && this.#memory.tryReserveOptional(bytes);
    this.#memory.forceReserve(bytes);
    return true;
  }

  /** A block stays in the list while it is filtered, so that only one such loop runs. */
  async #runFilter(filter: TailFilter): Promise<void> {
    for (; this.#unfiltered.length > 0; this.#unfiltered.shift()) {
      const { stream, block } = this.#unfiltered[0]!;
      // After a failure all rows pass. The subscriber runs the same query, and reports the error.
      const rows = await filter.findRows({ stream, block }).catch(() => undefined);
      this.#memory.release(estimateMemory(block));
      if (rows?.length === 0) continue;
      const passed =
        rows === undefined || rows.length === block.rows ? block : copyRows(block, rows);
      this.add({ stream, block: passed }, estimateMemory(passed));
    }
  }
}

/** The approximate memory overhead of a block, a row and a symbol. */
const BLOCK_BYTES = 512;
const ROW_BYTES = 16;
const SYMBOL_BYTES = 32;

/** Counts more than the text, since lines may be empty and their metadata large. */
function estimateMemory({ rows, text, metadata }: Block): number {
  const symbols = metadata?.symbols.reduce((sum, { length }) => sum + SYMBOL_BYTES + length, 0);
  const metadataBytes = (symbols ?? 0) + (metadata?.pairs.byteLength ?? 0);
  return BLOCK_BYTES + ROW_BYTES * rows + text.length + metadataBytes;
}
