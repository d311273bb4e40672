/**
 * Tracks the chunks that span midnight while a store is copied. Such a chunk belongs in the table
 * of each day, and tables are written and copied one by one. A copy can therefore have it in only
 * one, where a query of the other day would not find it.
 */
import { DAY_MS } from "../../model/schema.ts";
import type { WrittenChunk } from "../repair/migrate-target.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import { tableNumber } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { formatChunkName } from "./marks.ts";

export interface SpanningChunk extends WrittenChunk {
  readonly tenant: string;
  /** The format of the index file that lists it. */
  readonly version: IndexReader["version"];
}

export interface TableAddress {
  readonly prefix: string;
  readonly name: string;
}

export interface MissingFile extends TableAddress {
  readonly tenant: string;
  readonly bytes: Uint8Array;
}

interface PartialChunk {
  readonly chunk: SpanningChunk;
  readonly table: TableAddress;
  readonly listedDays: Set<number>;
}

const toDay = (timeMs: number) => Math.floor(timeMs / DAY_MS);

export class SpanningChunks {
  readonly #partial = new Map<string, PartialChunk>();
  readonly #tables = new Set<string>();
  #lastDay = -Infinity;

  addTable({ prefix, name }: TableAddress, chunks: readonly SpanningChunk[]): void {
    const day = tableNumber(name)!;
    this.#tables.add(prefix + name);
    this.#lastDay = Math.max(this.#lastDay, day);
    const complete: string[] = [];
    for (const chunk of chunks) {
      const { tenant, fingerprint, ref } = chunk;
      const key = formatChunkName({ tenant, fingerprint, ...ref });
      const { listedDays } = this.#partial.getOrInsertComputed(key, () => ({
        chunk,
        table: { prefix, name },
        listedDays: new Set<number>(),
      }));
      listedDays.add(day);
      if (listedDays.size > toDay(ref.throughMs) - toDay(ref.fromMs)) complete.push(key);
    }
    for (const key of complete) this.#partial.delete(key);
  }

  /** Returns an index file for each table and tenant that lacks entries. */
  *buildMissingFiles(): Generator<MissingFile> {
    const files = new Map<string, TableAddress & { tenant: string; writer: IndexWriter }>();
    for (const partial of this.#partial.values()) {
      const { tenant, version, labels, fingerprint, ref } = partial.chunk;
      for (const table of this.#listMissingTables(partial)) {
        const { writer } = files.getOrInsertComputed(
          `${table.prefix}${table.name}/${tenant}`,
          () => ({
            ...table,
            tenant,
            writer: new IndexWriter({ version: version === 3 ? 3 : 2 }),
          }),
        );
        writer.add(labels, fingerprint, [ref]);
      }
    }
    for (const { writer, ...file } of files.values()) yield { ...file, bytes: writer.finish() };
  }

  /** An absent table has expired or has another name, unless it is the next one to be created. */
  *#listMissingTables({
    chunk: { ref },
    table,
    listedDays,
  }: PartialChunk): Generator<TableAddress> {
    const stem = table.name.slice(0, -String(tableNumber(table.name)).length);
    const lastDay = Math.min(toDay(ref.throughMs), this.#lastDay + 1);
    for (let day = toDay(ref.fromMs); day <= lastDay; day++) {
      const name = stem + day;
      if (!listedDays.has(day) && (day > this.#lastDay || this.#tables.has(table.prefix + name)))
        yield { prefix: table.prefix, name };
    }
  }
}
