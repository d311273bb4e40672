/**
 * Decodes the rows of WAL records of every format, and finds their streams. The records of Loki and of
 * earlier formats refer to a stream by its fingerprint, and count its entries, by which the rows that a
 * checkpoint already had are skipped.
 */

import { parseLabels } from "../../lib/labels/parse-labels.ts";
import type { StreamId } from "../../model/block.ts";
import { type RowRange, rangeOf } from "../../model/row-range.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { readCheckpoint } from "../../storage/chunk/checkpoint.ts";
import type { CheckpointSeries } from "../../storage/wal/checkpoint-record.ts";
import type { EntriesRecord, SeriesRecord, WalRecord } from "../../storage/wal/record.ts";
import type { Declaration } from "../../storage/wal/rows-record.ts";
import { decodeRuns, RunCursor } from "../../storage/wal/runs.ts";

export interface LoggedStream extends Pick<StreamId, "labels" | "fingerprint"> {
  readonly labelText?: string;
}

export interface LoggedRows {
  /** Undefined if the stream was flushed and forgotten, or the record that named it is damaged. */
  readonly stream: LoggedStream | undefined;
  readonly rows: RowRange;
}

interface CountedStream extends LoggedStream {
  counter: number;
  /** False if only a checkpoint has named the stream. */
  readonly hasSeriesRecord: boolean;
}

export class WalRows {
  /** The number of one stream's rows in a record that the checkpoint had, and that had no stream. */
  duplicateGroups = 0;
  orphanedGroups = 0;
  readonly #codecs: Codecs;
  readonly #byKey = new Map<number, LoggedStream>();
  readonly #byFingerprint = new Map<string, CountedStream>();

  constructor(codecs: Codecs) {
    this.#codecs = codecs;
  }

  declare(declarations: readonly Declaration[]): void {
    for (const { key, stream } of declarations) {
      if (this.#byKey.get(key)?.labelText === stream.labelText) continue;
      this.#byKey.set(key, { ...stream, labels: parseLabels(stream.labelText) });
    }
  }

  findStream(key: number): LoggedStream | undefined {
    return this.#byKey.get(key);
  }

  async read(record: Exclude<WalRecord, { kind: "manifest" }>): Promise<LoggedRows[]> {
    switch (record.kind) {
      case "rows":
        this.declare(record.declarations);
        return this.readRuns(record.runs);
      case "series":
        return this.#readSeries(record);
      case "checkpoint":
        return this.#readCheckpoint(record);
      case "entries":
        return this.#readEntries(record);
    }
  }

  readRuns(bytes: Uint8Array): LoggedRows[] {
    const run = new RunCursor(bytes);
    const offsets: number[] = [];
    while (run.next()) offsets.push(run.start);
    const batch = decodeRuns(bytes, offsets);
    let end = 0;
    return offsets.map((offset) => {
      const stream = this.#byKey.get(run.moveTo(offset).key);
      if (stream === undefined) this.orphanedGroups++;
      end += run.rows;
      return { stream, rows: { batch, first: end - run.rows, end } };
    });
  }

  /** A second series record means that the stream was recreated, so its counter starts again. */
  #readSeries({ tenant, series }: SeriesRecord): [] {
    for (const { ref: fingerprint, labels } of series) {
      const name = `${tenant} ${fingerprint}`;
      const previous = this.#byFingerprint.get(name);
      const counter = previous === undefined || previous.hasSeriesRecord ? 0 : previous.counter;
      this.#byFingerprint.set(name, { labels, fingerprint, counter, hasSeriesRecord: true });
    }
    return [];
  }

  #readCheckpoint(record: CheckpointSeries): LoggedRows[] {
    const { tenant, labels, fingerprint, entryCount } = record;
    const stream = { labels, fingerprint, counter: Number(entryCount), hasSeriesRecord: false };
    this.#byFingerprint.set(`${tenant} ${fingerprint}`, stream);
    const blocks = record.chunks.flatMap((chunk) => readCheckpoint(chunk, this.#codecs));
    return blocks.map((rows) => ({ stream, rows: rangeOf({ rows }) }));
  }

  #readEntries({ tenant, groups }: EntriesRecord): LoggedRows[] {
    return groups.flatMap((group) => {
      const stream = this.#byFingerprint.get(`${tenant} ${group.ref}`);
      if (stream === undefined) this.orphanedGroups++;
      // A counter of 0 means that the record has none.
      else if (group.counter === 0 || group.counter > stream.counter)
        stream.counter = group.counter;
      else {
        this.duplicateGroups++;
        return [];
      }
      return { stream, rows: rangeOf(group) };
    });
  }
}
