/**
 * Writes the index for the chunks that a migration has copied to its target
 * bucket. Repeating the step writes nothing new, and never overwrites another index file.
 */
import { bytesEqual } from "../../lib/bytes/equal.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { DAY_MS, getIndexVersion, type Schema } from "../../model/schema.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import type { SegmentWriter } from "../store/segments/writer.ts";
import { IndexReader } from "../tsdb/reader.ts";
import { compactedFileName, indexKey, tablesFor } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { readIndex } from "./index-walk.ts";

export interface MigrateTarget {
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  readonly segmentWriter?: SegmentWriter | undefined;
  readonly indexPrefix: string;
  readonly schema: Schema;
}

export interface WrittenChunk {
  readonly labels: Labels;
  readonly fingerprint: bigint;
  readonly ref: ChunkRef;
}

interface WriteDeps {
  readonly target: MigrateTarget;
  readonly codecs: Codecs;
}

/**
 * Writes the tenant's file in each table that the chunks overlap. Returns the number of indexed
 * lines, counting each chunk once.
 */
export async function writeTargetIndex(
  tenant: string,
  written: readonly WrittenChunk[],
  { target, codecs }: WriteDeps,
): Promise<number> {
  const writers = new Map<string, { writer: IndexWriter; day: number }>();
  for (const { labels, fingerprint, ref } of written) {
    for (const { name, number, period } of tablesFor(target.schema, ref.fromMs, ref.throughMs)) {
      const table = writers.getOrInsertComputed(name, () => ({
        writer: new IndexWriter({ version: getIndexVersion(period) }),
        day: number,
      }));
      table.writer.add(labels, fingerprint, [ref]);
    }
  }
  let lines = 0;
  for (const [table, { writer, day }] of writers) {
    const bytes = writer.finish();
    const key = await putIndex(table, tenant, bytes, { target, codecs });
    const reader = await readIndex({ key, tenant }, { ...target, store: target.objects, codecs });
    for (const { chunks } of reader.wholeSeries()) {
      // A chunk that spans several tables is counted on the day when it starts.
      for (const { fromMs, entries } of chunks)
        if (Math.floor(fromMs / DAY_MS) === day) lines += entries;
    }
  }
  return lines;
}

/**
 * Uploads the file and returns its key. The key's timestamp comes from the content, so a rerun
 * finds the existing file. If a different file has that key, the next second is tried.
 */
export async function putIndex(
  table: string,
  tenant: string,
  bytes: Uint8Array,
  { target, codecs }: { target: Pick<MigrateTarget, "objects" | "indexPrefix">; codecs: Codecs },
): Promise<string> {
  const reader = IndexReader.open(bytes);
  for (let seconds = Math.floor(reader.throughMs / 1000); ; seconds++) {
    const key = indexKey(target.indexPrefix, table, compactedFileName(seconds, reader), tenant);
    const stored = await target.objects.get(key);
    if (stored === undefined) {
      await target.objects.put(key, await codecs.compress(ENCODINGS.gzip, bytes));
      return key;
    }
    if (await hasContent(stored, bytes, codecs)) return key;
  }
}

async function hasContent(stored: Uint8Array, bytes: Uint8Array, codecs: Codecs): Promise<boolean> {
  try {
    const limit = { maxBytes: bytes.length };
    const content = await codecs.decompress(ENCODINGS.gzip, stored, limit);
    return bytesEqual(content, bytes);
  } catch (error) {
    // Damaged, or larger than the limit.
    if (error instanceof Corrupt) return false;
    throw error;
  }
}
