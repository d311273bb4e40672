/** Test helpers that build columnar blocks and stream IDs from plain entries and labels. */

import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import type { Block, MetadataColumn, StreamId } from "../../../model/block.ts";
import type { Labels } from "../../../model/labels.ts";

export interface TestEntry {
  readonly time: bigint;
  readonly line: string | Uint8Array;
  readonly metadata?: Labels;
}

export function streamOf(labels: Readonly<Record<string, string>>): StreamId {
  const sorted = createLabels(labels);
  return { labels: sorted, fingerprint: fingerprint(sorted) };
}

/**
 * Builds a block with filler bytes between the lines, as in stored chunks. Filters must not match
 * the filler, so by default it is a word that tests search for.
 */
export function blockOf(entries: readonly TestEntry[], filler = "needle"): Block {
  const encoder = new TextEncoder();
  const gap = encoder.encode(filler);
  const lines = entries.map(({ line }) => (typeof line === "string" ? encoder.encode(line) : line));
  const size = lines.reduce((sum, line) => sum + line.length + gap.length, gap.length);
  const text = new Uint8Array(size);
  const starts = new Uint32Array(lines.length);
  const ends = new Uint32Array(lines.length);
  text.set(gap);
  let offset = gap.length;
  for (const [row, line] of lines.entries()) {
    starts[row] = offset;
    text.set(line, offset);
    offset += line.length;
    ends[row] = offset;
    text.set(gap, offset);
    offset += gap.length;
  }
  const times = BigInt64Array.from(entries, ({ time }) => time);
  const block = { rows: entries.length, times, text, starts, ends };
  const hasMetadata = entries.some(({ metadata }) => (metadata ?? []).length > 0);
  return hasMetadata
    ? { ...block, metadata: buildMetadataColumn(entries.map((e) => e.metadata ?? [])) }
    : block;
}

function buildMetadataColumn(rows: readonly Labels[]): MetadataColumn {
  const symbols: string[] = [];
  const intern = (text: string): number => {
    const existing = symbols.indexOf(text);
    return existing >= 0 ? existing : symbols.push(text) - 1;
  };
  const pairs: number[] = [];
  const pairStarts = [0];
  for (const row of rows) {
    for (const [name, value] of row) pairs.push(intern(name), intern(value));
    pairStarts.push(pairs.length / 2);
  }
  return { symbols, pairStarts: Uint32Array.from(pairStarts), pairs: Uint32Array.from(pairs) };
}
