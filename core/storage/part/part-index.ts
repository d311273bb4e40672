/**
 * Builds the index of a part. It is an index segment whose row groups have the rows of consecutive
 * frames, followed by a table for each group that says which chunk each of its rows belongs to.
 */

import { toLanes, toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block } from "../../model/block.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { MsBounds } from "../../ports/log-source.ts";
import { SegmentBuilder } from "../segment/builder.ts";
import type { DecodedChunk } from "../segment/group-builder.ts";
import type { Pause } from "../segment/line-parser.ts";
import { decodeRuns, RunCursor } from "../wal/runs.ts";
import type { Directory } from "./directory.ts";
import { createScratchAllocator, decodeSection, type Extent, writeSection } from "./section.ts";

/** It is plain data, so that another thread can run it. */
export interface PartIndexTask {
  readonly kind: "part";
  /** At least the frames of the part. */
  readonly bytes: Uint8Array;
  /** Set if nothing else uses the buffer of `bytes`, so that it can be moved to another thread. */
  readonly isDisposable?: boolean;
  readonly directory: Directory;
  /** The chunks to index. Their timestamps must be within `MAX_SPAN_MS` of each other. */
  readonly keys: Float64Array;
}

export interface GroupDescription extends MsBounds {
  readonly tenant: string;
  readonly firstKey: number;
  lastKey: number;
  readonly firstFrame: number;
  lastFrame: number;
  runCount: number;
  table: Extent;
}

export interface BuiltPartIndex {
  readonly segment: Uint8Array;
  readonly footerSize: number;
  /** The sections that the `table` of each group refers to. */
  readonly tables: Uint8Array;
  readonly groups: readonly GroupDescription[];
}

/** Returns undefined if the caller should run the task itself. */
export type OffloadIndexing = (task: PartIndexTask) => Promise<BuiltPartIndex> | undefined;

/** Throws Corrupt if a frame is damaged. */
export async function buildPartIndex(
  { bytes, directory: { frames, tenants }, keys }: PartIndexTask,
  codecs: Codecs,
  pause?: Pause,
): Promise<BuiltPartIndex> {
  const wanted = new Set(keys);
  const builder = new SegmentBuilder(codecs, pause);
  const allocate = createScratchAllocator();
  const groups: GroupDescription[] = [];
  const tables: ByteWriter[] = [];
  for (const [tenant, { firstFrame, endFrame }] of tenants) {
    for (let frame = firstFrame; frame < endFrame; frame++) {
      const stored = bytes.subarray(frames.offsets[frame], frames.offsets[frame + 1]);
      const plain = decodeSection(stored, allocate);
      const run = new RunCursor(plain);
      const offsets: number[] = [];
      while (run.next()) if (wanted.has(run.key)) offsets.push(run.start);
      if (offsets.length === 0) continue;
      const rows = describeRows(decodeRuns(plain, offsets));
      const number = await builder.addRows(rows, { startsGroup: groups.at(-1)?.tenant !== tenant });
      const { key: firstKey } = run.moveTo(offsets[0]!);
      const empty = { lastKey: 0, lastFrame: 0, runCount: 0, table: { start: 0, end: 0 } };
      groups[number] ??= { tenant, firstKey, firstFrame: frame, ...rows.bounds, ...empty };
      const group = groups[number];
      group.lastFrame = frame;
      group.firstMs = Math.min(group.firstMs, rows.bounds.firstMs);
      group.lastMs = Math.max(group.lastMs, rows.bounds.lastMs);
      group.runCount += offsets.length;
      const out = (tables[number] ??= new ByteWriter());
      for (const offset of offsets) {
        out.uvarint(run.moveTo(offset).key - group.lastKey);
        out.uvarint(run.rows);
        out.uvarint(frame);
        group.lastKey = run.key;
      }
    }
  }
  const { bytes: segment, footerSize } = await builder.finish();
  const out = new ByteWriter();
  for (const [number, group] of groups.entries())
    group.table = writeSection(out, tables[number]!.view());
  return { segment, footerSize, tables: out.take(), groups };
}

export function describeRows(block: Block): DecodedChunk & { readonly bounds: MsBounds } {
  const lanes = toLanes(block.times);
  const timesMs = new Float64Array(block.rows);
  let firstMs = Number.POSITIVE_INFINITY;
  let lastMs = Number.NEGATIVE_INFINITY;
  for (let row = 0; row < block.rows; row++) {
    const timeMs = toMsCeil(lanes[2 * row]!, lanes[2 * row + 1]! | 0);
    timesMs[row] = timeMs;
    if (timeMs < firstMs) firstMs = timeMs;
    if (timeMs > lastMs) lastMs = timeMs;
  }
  const offsets = new Uint32Array(block.rows);
  for (let row = 0; row < block.rows; row++) offsets[row] = timesMs[row]! - firstMs;
  return {
    blocks: [block],
    timestamps: { baseMs: firstMs, offsets },
    bounds: { firstMs, lastMs },
    bytes: block.text.length,
    blockRanges: undefined,
  };
}
