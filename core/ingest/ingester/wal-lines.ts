/**
 * Extracts the log lines from WAL records without building an ingester. It keeps only each stream's
 * labels and entry counter, which it uses to skip lines that a checkpoint already contained.
 */

import { fromUtf8 } from "../../lib/bytes/text.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import type { Label, Labels } from "../../model/labels.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import { ChunkBuilder } from "../../storage/chunk/builder.ts";
import type { CheckpointChunk } from "../../storage/wal/checkpoint-record.ts";
import type { WalRecord } from "../../storage/wal/record.ts";

export interface WalLine {
  readonly tenant: string;
  /** Stream labels and structured metadata together, as a query shows them. */
  readonly labels: Labels;
  /** The stream labels alone. */
  readonly stream: Labels;
  readonly time: bigint;
  readonly line: string;
}

interface StreamState {
  readonly labels: Labels;
  counter: number;
  /** False if only a checkpoint has named the stream. */
  readonly hasSeriesRecord: boolean;
}

export class WalLines {
  readonly #codecs: Codecs;
  readonly #streams = new Map<string, StreamState>();

  constructor(codecs: Codecs) {
    this.#codecs = codecs;
  }

  async *read(record: WalRecord): AsyncGenerator<WalLine> {
    const { tenant } = record;
    if (record.kind === "series") {
      for (const { ref, labels } of record.series) this.#addSeries(`${tenant} ${ref}`, labels);
    } else if (record.kind === "checkpoint") {
      const counter = Number(record.entryCount);
      this.#streams.set(`${tenant} ${record.fingerprint}`, {
        labels: record.labels,
        counter,
        hasSeriesRecord: false,
      });
      for (const chunk of record.chunks) yield* this.#chunkLines(tenant, record.labels, chunk);
    } else {
      for (const { ref, counter, rows } of record.groups) {
        const stream = this.#streams.get(`${tenant} ${ref}`);
        // Skip a group that the checkpoint contained. A counter of 0 means that the record has
        // none.
        if (stream !== undefined && counter > 0 && counter <= stream.counter) continue;
        if (stream !== undefined) stream.counter = counter;
        yield* blockLines(tenant, stream?.labels ?? [], rows);
      }
    }
  }

  /** A second series record means that the stream was recreated, so its counter starts again. */
  #addSeries(key: string, labels: Labels): void {
    const previous = this.#streams.get(key);
    const counter = previous === undefined || previous.hasSeriesRecord ? 0 : previous.counter;
    this.#streams.set(key, { labels, counter, hasSeriesRecord: true });
  }

  async *#chunkLines(
    tenant: string,
    labels: Labels,
    { data, head }: CheckpointChunk,
  ): AsyncGenerator<WalLine> {
    // Nothing is written, so encoding and sizes do not matter.
    const options = {
      encoding: ENCODINGS.none,
      blockSize: 1 << 18,
      targetSize: 0,
      codecs: this.#codecs,
    };
    const builder = ChunkBuilder.fromCheckpoint({ data, head }, options);
    for (const handle of builder.handles()) yield* blockLines(tenant, labels, await handle.read());
  }
}

function* blockLines(tenant: string, labels: Labels, rows: Block): Generator<WalLine> {
  for (let row = 0; row < rows.rows; row++) {
    yield {
      tenant,
      labels: withMetadata(labels, rows, row),
      stream: labels,
      time: rows.times[row]!,
      line: fromUtf8(rows.text, rows.starts[row]!, rows.ends[row]!),
    };
  }
}

function withMetadata(labels: Labels, { metadata }: Block, row: number): Labels {
  if (metadata === undefined || metadata.pairStarts[row] === metadata.pairStarts[row + 1])
    return labels;
  const { symbols, pairStarts, pairs } = metadata;
  const metadataLabels: Label[] = [];
  for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
    metadataLabels.push([symbols[pairs[2 * pair]!] ?? "", symbols[pairs[2 * pair + 1]!] ?? ""]);
  }
  return createLabels([...labels, ...metadataLabels]);
}
