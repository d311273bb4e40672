/** Converts between blocks and single rows, for callers that have few rows or get them one by one. */
import type { Block } from "./block.ts";
import type { Label, Labels } from "./labels.ts";
import { MetadataBuilder } from "./metadata-builder.ts";

export interface BlockRow {
  readonly time: bigint;
  readonly text: Uint8Array;
  readonly metadata: Labels;
}

/** Copies the rows into a block, in the given order. */
export function buildBlock(rows: readonly BlockRow[]): Block {
  const text = new Uint8Array(rows.reduce((size, row) => size + row.text.length, 0));
  const times = new BigInt64Array(rows.length);
  const starts = new Uint32Array(rows.length);
  const ends = new Uint32Array(rows.length);
  let offset = 0;
  rows.forEach((row, index) => {
    times[index] = row.time;
    starts[index] = offset;
    text.set(row.text, offset);
    ends[index] = offset += row.text.length;
  });
  const block = { rows: rows.length, times, text, starts, ends };
  if (rows.every(({ metadata }) => metadata.length === 0)) return block;
  const column = new MetadataBuilder();
  for (const { metadata } of rows) {
    for (const [name, value] of metadata) column.add(name, value);
    column.endRow();
  }
  return { ...block, metadata: column.build() };
}

/** Presents one line as a block, without copying it. */
export function wrapLine(text: Uint8Array, time = 0n): Block {
  const ends = Uint32Array.of(text.length);
  return { rows: 1, times: BigInt64Array.of(time), text, starts: Uint32Array.of(0), ends };
}

export function readRowMetadata({ metadata }: Pick<Block, "metadata">, row: number): Label[] {
  if (metadata === undefined) return [];
  const { symbols, pairStarts, pairs } = metadata;
  const labels: Label[] = [];
  for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++)
    labels.push([symbols[pairs[2 * pair]!] ?? "", symbols[pairs[2 * pair + 1]!] ?? ""]);
  return labels;
}
