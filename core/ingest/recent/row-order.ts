/**
 * Sorts the rows of a buffer that arrived out of order, and drops those that their chunk already has.
 * Every reader of a chunk can then count its rows without looking for duplicates.
 */

import { timeOrder, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Block } from "../../model/block.ts";
import type { Tenant } from "../../model/tenant.ts";
import { NO_ROW, withoutDuplicates } from "../../storage/chunk/deduplicate.ts";
import { concatenate } from "../../storage/chunk/merge.ts";
import { copyRows, identityOrder, pickRows, sortedByTime } from "../../storage/chunk/sort.ts";
import { decodeEncodedBlock } from "../../storage/store/open-span.ts";
import { RowWriter } from "../../storage/wal/entries.ts";
import { decodeRuns, RunCursor, writeRun } from "../../storage/wal/runs.ts";
import { measureRows } from "./measure-rows.ts";
import { byKey, type PlannedChunk } from "./planned-chunk.ts";
import type { RowBuffer } from "./row-buffer.ts";
import { type RowRequest, readRows, requestAll, type ViewDeps } from "./rows-view.ts";

/** The earlier rows that are in memory for one comparison. */
const BATCH_BYTES = 4 << 20;
/** A later row can make the last run be encoded again, so runs are kept short. */
const MAX_RUN_ROWS = 128;

interface Check {
  readonly chunk: PlannedChunk;
  /** The rows of the chunk's first `runCount` unchecked runs, in time order. */
  readonly rows: Block;
  readonly runCount: number;
  readonly wasSorted: boolean;
}

/** `getView` must have the buffer and everything before it. Calls must not overlap. */
export async function checkRuns(
  buffer: RowBuffer,
  getView: (tenant: Tenant) => ViewDeps,
  pacer: Pacer,
): Promise<void> {
  const byTenant = Map.groupBy([...buffer.uncheckedRuns.keys()], ({ stream }) => stream.tenant);
  for (const [tenant, chunks] of byTenant) {
    chunks.sort(byKey);
    for (let next = 0; next < chunks.length;) {
      const checks: Check[] = [];
      const requests: RowRequest[] = [];
      for (let bytes = 0; next < chunks.length && bytes < BATCH_BYTES; next++) {
        const check = beginCheck(buffer, chunks[next]!);
        const { times, rows } = check.rows;
        checks.push(check);
        requests.push(requestAll(check.chunk, { minTime: times[0]!, maxTime: times[rows - 1]! }));
        bytes += 1024 + requests.at(-1)!.expectedBytes;
        await pacer.step();
      }
      const view = getView(tenant);
      const earlier = await readRows(view, requests, pacer).catch(() => {
        // All tenants wait for this, so a part that cannot be read is left out of the comparison.
        for (const { chunk } of checks) tolerateDuplicates(chunk, buffer);
        return readRows({ ...view, parts: [] }, requests, pacer);
      });
      for (const [index, check] of checks.entries()) {
        finishCheck(buffer, check, earlier[index]!.map(decodeEncodedBlock));
        await pacer.step();
      }
    }
  }
}

/** Has the chunk stored soon, and read as text until then, which finds its duplicates. */
function tolerateDuplicates(chunk: PlannedChunk, { number }: RowBuffer): void {
  if (chunk.firstPart >= number) return;
  chunk.closed = chunk.isDamaged = true;
  chunk.firstIndexedPart = chunk.lastPart + 1;
}

function beginCheck({ out, uncheckedRuns }: RowBuffer, chunk: PlannedChunk): Check {
  const offsets = uncheckedRuns.get(chunk)!;
  const arrived = decodeRuns(out.view(), offsets);
  const rows = sortedByTime(arrived);
  return { chunk, rows, runCount: offsets.length, wasSorted: rows === arrived };
}

function finishCheck(buffer: RowBuffer, check: Check, earlier: readonly Block[]): void {
  const { chunk, runCount, wasSorted } = check;
  const unchecked = buffer.uncheckedRuns.get(chunk)!;
  const offsets = unchecked.splice(0, runCount);
  if (unchecked.length === 0) buffer.uncheckedRuns.delete(chunk);
  const rows = dropDuplicates(chunk, check.rows, earlier);
  if (rows.rows === 0) return;
  const runs = buffer.runs.get(chunk) ?? [];
  buffer.runs.set(chunk, runs);
  const bytes = buffer.out.view();
  const cursor = new RunCursor(bytes);
  let kept = runs.length;
  while (kept > 0 && cursor.moveTo(runs[kept - 1]!).lastTime > rows.times[0]!) kept--;
  if (kept === runs.length && wasSorted && rows === check.rows) {
    for (const offset of offsets) runs.push(offset);
    return;
  }
  const overlapped = copyRows(decodeRuns(bytes, runs.splice(kept)));
  const batch = sortedByTime(concatenate([overlapped, copyRows(rows)]));
  const writer = new RowWriter(buffer.out);
  for (let first = 0; first < batch.rows; first += MAX_RUN_ROWS) {
    const end = Math.min(batch.rows, first + MAX_RUN_ROWS);
    runs.push(buffer.out.size);
    writeRun(buffer.out, writer, chunk.key, { batch, first, end });
  }
}

/** Returns the rows that neither `earlier` nor a row before them has. The chunk forgets the others. */
function dropDuplicates(chunk: PlannedChunk, rows: Block, earlier: readonly Block[]): Block {
  const all = earlier.length === 0 ? rows : concatenate([...earlier, copyRows(rows)]);
  const found = withoutDuplicates(all, timeOrder(toLanes(all.times), all.rows));
  if (found === undefined) return rows;
  const isNew = (row: number) => found.duplicateOf[all.rows - rows.rows + row] === NO_ROW;
  const numbers = identityOrder(rows.rows);
  const dropped = pickRows(
    rows,
    numbers.filter((row) => !isNew(row)),
  );
  const range = { batch: dropped, first: 0, end: dropped.rows };
  chunk.rows -= dropped.rows;
  chunk.bytes -= measureRows(range);
  (chunk.digests ?? chunk.partialDigests)?.addRows(range, -1);
  return pickRows(rows, numbers.filter(isNew));
}
