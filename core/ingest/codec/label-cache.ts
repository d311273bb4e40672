/**
 * Caches parsed label sets by their text, since clients send the same ones for hours. For OTLP, it
 * also caches what the decoder makes of the bytes of a resource.
 */

import { decodeLatin1 } from "../../lib/bytes/search.ts";
import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { internLabels } from "../../lib/labels/intern.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { parseLabels, parsePushedLabels } from "../../lib/labels/parse-labels.ts";
import type { ParsedLabels } from "../../model/labels.ts";
import { EVICTED_FRACTION } from "../../model/maps.ts";
import type { LabelMemo } from "../../model/push.ts";
import { withServiceName } from "./service-name.ts";

/** The capacity: about 75,000 Kubernetes label sets. */
const MAX_BYTES = 56 << 20;
/** The memory of an entry's objects, besides its text. */
const ENTRY_OVERHEAD_BYTES = 450;

/** A longer text is not cached, since it would evict thousands of others. */
const MAX_CACHED_TEXT_LENGTH = 64 * 1024;

interface CacheEntry {
  /** Its memory, including the key. */
  readonly bytes: number;
  /** Whether the entry was used since the last call of `evictUnused`. */
  wasUsed: boolean;
}

export type ResourceFormat = "otlp json" | "otlp protobuf";

/** otlp-streams.ts adds its own members. */
export interface ResourceEntry extends CacheEntry {
  readonly format: ResourceFormat | undefined;
}

/** Returns one character for each byte, or undefined if there are too many to cache. */
export function toResourceKey(bytes: Uint8Array): string | undefined {
  return bytes.length <= MAX_CACHED_TEXT_LENGTH ? decodeLatin1(bytes) : undefined;
}

/** A label set with its service name. It is one object, since a push looks up dozens. */
export interface ResolvedLabels extends ParsedLabels, LabelMemo, CacheEntry {
  /** The label names in which the service name was searched. */
  readonly names: readonly string[];
  /** The labels as they were sent, if they differ. */
  readonly sent: ParsedLabels | undefined;
}

const NO_NAMES: readonly string[] = [];

export class LabelCache {
  /** The entries by source text. The oldest is evicted first. */
  readonly #entries = new Map<string, ResolvedLabels>();
  readonly #resources = new Map<string, ResourceEntry>();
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
    for (const entries of [this.#entries, this.#resources]) {
      for (const [key, entry] of entries) {
        if (!entry.wasUsed) this.#evict(entries, key);
        entry.wasUsed = false;
      }
    }
    this.#memory?.resize(this.#bytes);
  }

  /** Returns the parsed labels. Throws BadRequest if the text is not a valid label set. */
  get(text: string): ParsedLabels {
    try {
      const entry = this.#entries.get(text) ?? this.resolve(text, NO_NAMES);
      entry.wasUsed = true;
      return entry.sent ?? entry;
    } catch {
      // The cache holds only texts that a push may have.
      return parse(text, parseLabels);
    }
  }

  /** Like `get` for a push, followed by `withServiceName`. The memo lasts as long as the result is cached. */
  resolve(text: string, names: readonly string[]): ResolvedLabels {
    const cached = this.#entries.get(text);
    if (cached?.names === names) {
      cached.wasUsed = true;
      return cached;
    }
    const sent = cached?.sent ?? cached ?? parse(text, parsePushedLabels);
    const named = withServiceName(sent, names);
    const entry = {
      labels: named.labels,
      text: named.text,
      names,
      sent: named === sent ? undefined : sent,
      bytes: estimateEntryBytes(text, sent, named),
      wasUsed: true,
      validUnder: undefined,
      level: undefined,
      levelFields: undefined,
    };
    this.#insert(this.#entries, text, entry);
    return entry;
  }

  findResource(format: ResourceFormat, key: string): ResourceEntry | undefined {
    const entry = this.#resources.get(key);
    if (entry?.format !== format) return undefined;
    entry.wasUsed = true;
    return entry;
  }

  addResource(key: string, entry: ResourceEntry): void {
    this.#insert(this.#resources, key, entry);
  }

  #insert(entries: Map<string, CacheEntry>, key: string, entry: CacheEntry): void {
    if (key.length > MAX_CACHED_TEXT_LENGTH) return;
    this.#bytes += entry.bytes - (entries.get(key)?.bytes ?? 0);
    entries.set(key, entry);
    if (this.#bytes > this.#maxBytes) {
      // Resources save less time for their memory, so they go first.
      for (const full of [this.#resources, this.#entries]) {
        if (full.size === 0) continue;
        for (const oldest of full.keys()) {
          if (this.#bytes <= (1 - EVICTED_FRACTION) * this.#maxBytes) break;
          this.#evict(full, oldest);
        }
      }
    }
    this.#memory?.resize(this.#bytes);
  }

  #evict(entries: Map<string, CacheEntry>, key: string): void {
    this.#bytes -= entries.get(key)!.bytes;
    entries.delete(key);
  }
}

function parse(text: string, read: typeof parseLabels): ParsedLabels {
  const labels = internLabels(read(text));
  const canonical = printLabels(labels);
  // Most clients send the canonical form. Reuse their string then, to avoid storing two equal copies.
  return { labels, text: canonical === text ? text : canonical };
}

/** Parsed values are slices of the text that was sent. Each other form of that text is a copy. */
function estimateEntryBytes(text: string, sent: ParsedLabels, named: ParsedLabels): number {
  const copies = 1 + Number(sent.text !== text) + Number(named !== sent);
  return ENTRY_OVERHEAD_BYTES + copies * text.length;
}

/** Parsing depends only on the text, so all roles of a process share one cache. */
export const sharedLabelCache = new LabelCache();
