/** Caches parsed label sets by their source text, since clients send the same texts for hours. */

import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { internLabels } from "../../lib/labels/intern.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { parseLabels } from "../../lib/labels/parse-labels.ts";
import type { ParsedLabels } from "../../model/labels.ts";
import { EVICTED_FRACTION } from "../../model/maps.ts";
import type { LabelMemo } from "../../model/push.ts";
import { withServiceName } from "./service-name.ts";

/** The capacity: about 60,000 Kubernetes label sets. */
const MAX_BYTES = 56 << 20;
/** The memory of an entry's objects, besides its text. */
const ENTRY_OVERHEAD_BYTES = 450;

/** A longer text is not cached, since it would evict thousands of others. */
const MAX_CACHED_TEXT_LENGTH = 64 * 1024;

interface ResolvedLabels {
  readonly names: readonly string[];
  readonly parsed: ParsedLabels;
  readonly memo: LabelMemo;
}

interface Entry {
  readonly parsed: ParsedLabels;
  /** The result of the last discovery of a service name, and the label names that it tried. */
  discovery: ResolvedLabels | undefined;
  /** Whether the entry was used since the last call of `evictUnused`. */
  wasUsed: boolean;
}

export class LabelCache {
  /** The entries by source text. The oldest is evicted first. */
  readonly #entries = new Map<string, Entry>();
  #maxBytes: number;
  #bytes = 0;
  #memory: MemoryReservation | undefined;

  constructor(maxBytes = MAX_BYTES) {
    this.#maxBytes = maxBytes;
  }

  /** Makes the cache count against the process's memory budget. */
  reserveFrom(memory: MemoryHolder): void {
    this.#memory = memory.createReservation();
    this.#maxBytes = Math.min(this.#maxBytes, memory.maxBytes);
  }

  /** Call periodically, so that the labels of ended streams do not accumulate. */
  evictUnused(): void {
    for (const [text, entry] of this.#entries) {
      if (!entry.wasUsed) this.#evict(text);
      entry.wasUsed = false;
    }
    this.#memory?.resize(this.#bytes);
  }

  /** Returns the parsed labels. Throws BadRequest if the text is not a valid label set. */
  get(text: string): ParsedLabels {
    return this.#getEntry(text).parsed;
  }

  #getEntry(text: string): Entry {
    const cached = this.#entries.get(text);
    if (cached !== undefined) {
      cached.wasUsed = true;
      return cached;
    }
    const labels = internLabels(parseLabels(text));
    const canonical = printLabels(labels);
    // Most clients send the canonical form. Reuse their string then, to avoid storing two equal
    // copies.
    const parsed = { labels, text: canonical === text ? text : canonical };
    const entry = { parsed, discovery: undefined, wasUsed: true };
    if (text.length <= MAX_CACHED_TEXT_LENGTH) this.#insert(text, entry);
    return entry;
  }

  /** Like `get`, followed by `withServiceName`. The memo lasts as long as the result is cached. */
  resolve(text: string, names: readonly string[]): ResolvedLabels {
    const entry = this.#getEntry(text);
    if (entry.discovery?.names !== names) {
      const parsed = withServiceName(entry.parsed, names);
      const memo = { validUnder: undefined, level: undefined, levelFields: undefined };
      entry.discovery = { names, parsed, memo };
    }
    return entry.discovery;
  }

  #insert(text: string, entry: Entry): void {
    this.#entries.set(text, entry);
    this.#bytes += estimateEntryBytes(text);
    if (this.#bytes > this.#maxBytes) {
      for (const oldest of this.#entries.keys()) {
        if (this.#bytes <= (1 - EVICTED_FRACTION) * this.#maxBytes) break;
        this.#evict(oldest);
      }
    }
    this.#memory?.resize(this.#bytes);
  }

  #evict(text: string): void {
    this.#entries.delete(text);
    this.#bytes -= estimateEntryBytes(text);
  }
}

/** The text is held as it was sent, in parsed form, and with a service name. */
function estimateEntryBytes(text: string): number {
  return ENTRY_OVERHEAD_BYTES + 3 * text.length;
}

/** Parsing depends only on the text, so all roles of a process share one cache. */
export const sharedLabelCache = new LabelCache();
