/** Runs a task that parses the selected rows of some chunks into columns. */
import { getExtractKernel } from "../../../lib/bytes/extract-kernel.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { listPositions } from "../../../logql/stages/selection.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { BlockHandle } from "../../../ports/log-source.ts";
import { openSpan, readBlockOrWarn } from "../../../storage/store/open-span.ts";
import type { ExtractedColumns } from "../operators/text/extracted-columns.ts";
import { Extractor, type Lines } from "../operators/text/extractor.ts";
import type { ScanContext } from "../runtime/context.ts";
import { BlockDecoder } from "../spans/block-decoder.ts";
import type { ExtractResult, ExtractTask } from "./tasks.ts";

/** Blocks are collected up to this size, since each pass of the kernels has a fixed cost. */
const BATCH_BYTES = 192 << 10;
/** The task gives up if, after this many rows, the stages would have to read most of them anyway. */
const TRIAL_ROWS = 256;
const MAX_UNDECIDED_FRACTION = 1 / 2;

export async function runExtractTask(
  { steps, streams, rowCounts }: ExtractTask,
  context: ScanContext & { readonly codecs: Codecs },
): Promise<ExtractResult> {
  const { stats, codecs } = context;
  const pacer = new Pacer(context.clock, context.signal);
  const decoder = new BlockDecoder(context, []);
  const extractor = new Extractor(getExtractKernel()!, steps);
  const columns: ExtractedColumns[] = extractor.createColumns(rowCounts.reduce((a, b) => a + b, 0));
  const batch: Lines[] = [];
  let batchBytes = 0;
  let batchRow = 0;
  let nextRow = 0;
  const extractBatch = () => {
    extractor.extract(batch, columns, batchRow);
    for (const { block } of batch.splice(0)) decoder.release(block);
    batchBytes = 0;
    batchRow = nextRow;
  };
  const isFutile = () =>
    batchRow >= TRIAL_ROWS && extractor.undecidedRows > MAX_UNDECIDED_FRACTION * batchRow;

  /** Returns false unless the blocks start with the rows before `endRow`. A tail may follow. */
  async function addBlocks(handles: readonly BlockHandle[], endRow: number): Promise<boolean> {
    for (const handle of handles) {
      if (nextRow === endRow || isFutile()) break;
      await pacer.step();
      const block = await readBlockOrWarn(handle, stats, { skipsMetadata: true });
      if (block === undefined) return false;
      const rows = listPositions(Math.min(block.rows, endRow - nextRow));
      batch.push({ block, rows });
      nextRow += rows.length;
      batchBytes += block.text.length;
      if (batchBytes >= BATCH_BYTES) extractBatch();
    }
    return nextRow === endRow;
  }

  const isComplete: boolean[] = [];
  for (const [index, { spans }] of streams.entries()) {
    const endRow = nextRow + rowCounts[index]!;
    const options = { codecs, blockCodecs: decoder.codecs, stats };
    const handles = spans[0] === undefined ? [] : await openSpan(spans[0].data, options);
    isComplete.push(await addBlocks(handles, endRow));
    if (isFutile()) return { columns: undefined, isComplete, stats };
    if (nextRow === endRow) continue;
    extractBatch();
    batchRow = nextRow = endRow;
  }
  extractBatch();
  return { columns: columns.map((step) => step.pack()), isComplete, stats };
}
