/** Collects changes to the chunks of one tenant's index in bounded memory, and writes the result. */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { ExternalSort, type SortFormat } from "../../lib/spill/external-sort.ts";
import type { Scratch } from "../../lib/spill/scratch.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { assert } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { BoltTable } from "../boltdb/write-index.ts";
import { ChunkColumns } from "../tsdb/chunk-columns.ts";
import { readChunkColumns, writeChunkColumns } from "../tsdb/chunk-list.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import type { RawSeries } from "../tsdb/series-walk.ts";
import {
  type CompressedIndex,
  compressWrittenIndex,
  getWrittenVersion,
  type IndexDeps,
} from "./index-io.ts";
import { IndexMerge } from "./merge-index.ts";

interface SeriesEdit {
  /** The reference of the series in the index file. */
  readonly reference: number;
  readonly removed: readonly ChunkRef[];
  readonly added: readonly ChunkRef[];
}

export class IndexEdits {
  readonly #reader: IndexReader;
  readonly #scratch: Scratch;
  readonly #edits: ExternalSort<SeriesEdit>;

  constructor(reader: IndexReader, scratch: Scratch) {
    this.#reader = reader;
    this.#scratch = scratch;
    this.#edits = new ExternalSort(EDIT_FORMAT, scratch);
  }

  /** Edits may come in any order, and a series may have several. */
  add(edit: SeriesEdit): void {
    this.#edits.add(edit);
  }

  /** Returns the changed file. A series that loses all its chunks is dropped with its labels. */
  async apply(
    target: BoltTable & { readonly tenant: Tenant },
    deps: IndexDeps,
  ): Promise<CompressedIndex> {
    const edits = this.#edits.sorted();
    let next = edits.next().value;
    const list = new ByteWriter();
    const edit = (series: RawSeries) => {
      if (next?.reference !== series.reference) return series.chunkCount > 0;
      const removed = new Set<string>();
      const added: ChunkRef[] = [];
      for (; next?.reference === series.reference; next = edits.next().value) {
        for (const ref of next.removed) removed.add(identify(ref));
        for (const ref of next.added) added.push(ref);
      }
      const kept = readChunks(series.chunks, series.chunkCount)
        .filter((ref) => !removed.has(identify(ref)))
        .concat(added);
      list.reset();
      writeChunks(list, kept);
      series.chunks = new ByteCursor(list.view());
      series.chunkCount = kept.length;
      return kept.length > 0;
    };
    const merge = new IndexMerge(this.#scratch, deps);
    await merge.addSingleTenant(this.#reader.bytes, target.tenant, edit);
    assert(next === undefined, "an edit names no series of its index file");
    const written = await merge.write(target.tenant, getWrittenVersion(target.table));
    return await compressWrittenIndex(written, target, { ...deps, scratch: this.#scratch });
  }
}

function identify({ fromMs, throughMs, checksum }: ChunkRef): string {
  return `${fromMs}:${throughMs}:${checksum}`;
}

const COLUMNS = new ChunkColumns();

function writeChunks(out: ByteWriter, chunks: readonly ChunkRef[]): void {
  COLUMNS.clear();
  COLUMNS.addAll(chunks);
  writeChunkColumns(out, COLUMNS);
}

function readChunks(cursor: ByteCursor, count: number): ChunkRef[] {
  COLUMNS.clear();
  readChunkColumns(cursor, count, COLUMNS);
  return COLUMNS.refs();
}

const EDIT_FORMAT: SortFormat<SeriesEdit> = {
  compare: (a, b) => a.reference - b.reference,
  measure: ({ removed, added }) => 160 + 80 * (removed.length + added.length),
  write(out, { reference, removed, added }) {
    out.uvarint(reference);
    for (const chunks of [removed, added]) {
      out.uvarint(chunks.length);
      writeChunks(out, chunks);
    }
  },
  read: (cursor) => ({
    reference: cursor.uvarint(),
    removed: readChunks(cursor, cursor.uvarint()),
    added: readChunks(cursor, cursor.uvarint()),
  }),
};
