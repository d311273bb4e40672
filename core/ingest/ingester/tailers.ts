/**
 * Those who follow streams as lines come in. A follower that is slow loses lines and is told which:
 * nothing here waits for it.
 */

import type { CompiledMatcher } from "../../lib/labels/matcher.ts";
import { compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import type { Block, StreamId } from "../../model/block.ts";
import type { Matcher } from "../../model/matcher.ts";
import { SubscriberQueue } from "../../model/subscriber-queue.ts";
import type { Tenant } from "../../model/tenant.ts";
import { copyRows } from "../../storage/chunk/sort.ts";

export class Tailers {
  readonly #byTenant = new Map<Tenant, Set<Tailer>>();

  count(tenant: Tenant): number {
    return this.#byTenant.get(tenant)?.size ?? 0;
  }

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

  /** Hands rows to all who follow their stream. The rows' bytes are copied when somebody does. */
  offer(tenant: Tenant, stream: StreamId, rows: Block, taken: Uint32Array | undefined): void {
    const tailers = this.#byTenant.get(tenant);
    if (tailers === undefined) return;
    let copy: Block | undefined;
    for (const tailer of tailers) {
      if (!tailer.wants(stream)) continue;
      // Rows keep the order they came in, which tail shows.
      copy ??= copyRows(rows, taken);
      tailer.add({ stream, block: copy }, memoryOf(copy));
    }
  }
}

class Tailer extends SubscriberQueue {
  readonly #matchers: readonly CompiledMatcher[];
  readonly #leave: () => void;
  /** Whether a stream passes the matchers, decided once a stream. */
  readonly #wanted = new WeakMap<StreamId, boolean>();

  constructor(matchers: readonly CompiledMatcher[], leave: () => void) {
    super();
    this.#matchers = matchers;
    this.#leave = leave;
  }

  wants(stream: StreamId): boolean {
    let wanted = this.#wanted.get(stream);
    if (wanted === undefined) {
      wanted = matchesAll(this.#matchers, stream.labels);
      this.#wanted.set(stream, wanted);
    }
    return wanted;
  }

  close(): void {
    this.#leave();
  }
}

/** What a block, a row and a symbol take of memory beside their texts, about. */
const BLOCK_BYTES = 512;
const ROW_BYTES = 16;
const SYMBOL_BYTES = 32;

/** Lines may be empty, and their metadata large. */
function memoryOf({ rows, text, metadata }: Block): number {
  const symbols = metadata?.symbols.reduce((sum, { length }) => sum + SYMBOL_BYTES + length, 0);
  const ofMetadata = (symbols ?? 0) + (metadata?.pairs.byteLength ?? 0);
  return BLOCK_BYTES + ROW_BYTES * rows + text.length + ofMetadata;
}
