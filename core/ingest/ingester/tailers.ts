/**
 * Delivers pushed lines to live tail subscribers. Pushes never wait: if a subscriber is too slow,
 * its lines are dropped and reported to it as dropped entries.
 */

import type { CompiledMatcher } from "../../lib/labels/matcher.ts";
import { compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { Matcher } from "../../model/matcher.ts";
import { SubscriberQueue } from "../../model/subscriber-queue.ts";
import type { Tenant } from "../../model/tenant.ts";
import { copyRows } from "../../storage/chunk/sort.ts";

/** The subscribers of all tenants. */
export class Tailers {
  readonly #byTenant = new Map<Tenant, Set<Tailer>>();

  count(tenant: Tenant): number {
    return this.#byTenant.get(tenant)?.size ?? 0;
  }

  /** Subscribes to the matching streams until the returned subscriber is closed. */
  follow(tenant: Tenant, matchers: readonly Matcher[]): Tailer {
    let tailers = this.#byTenant.get(tenant);
    if (tailers === undefined) this.#byTenant.set(tenant, (tailers = new Set()));
    const tailer = new Tailer(matchers.map(compileMatcher), () => {
      tailers.delete(tailer);
      if (tailers.size === 0) this.#byTenant.delete(tenant);
    });
    tailers.add(tailer);
    return tailer;
  }

  /** Delivers rows to the matching subscribers, copying them only if there is one. */
  offer(tenant: Tenant, stream: StreamId, rows: Block, accepted: Uint32Array | undefined): void {
    const tailers = this.#byTenant.get(tenant);
    if (tailers === undefined) return;
    let copy: Block | undefined;
    for (const tailer of tailers) {
      if (!tailer.wants(stream)) continue;
      // The copy keeps the arrival order, which is the order that a tail shows.
      copy ??= copyRows(rows, accepted);
      tailer.add({ stream, block: copy }, estimateMemory(copy));
    }
  }
}

class Tailer extends SubscriberQueue {
  readonly #matchers: readonly CompiledMatcher[];
  readonly #unsubscribe: () => void;
  /** Caches whether each stream matches. */
  readonly #matchCache = new WeakMap<StreamId, boolean>();

  constructor(matchers: readonly CompiledMatcher[], unsubscribe: () => void) {
    super();
    this.#matchers = matchers;
    this.#unsubscribe = unsubscribe;
  }

  wants(stream: StreamId): boolean {
    let wanted = this.#matchCache.get(stream);
    if (wanted === undefined) {
      wanted = matchesAll(this.#matchers, stream.labels);
      this.#matchCache.set(stream, wanted);
    }
    return wanted;
  }

  close(): void {
    this.#unsubscribe();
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
