/** Has workers filter the spans of a log query ahead of the merge, which then sees only their matches. */
import type { Block } from "../../../model/block.ts";
import { addStats } from "../../../model/stats.ts";
import {
  deriveStoredSpan,
  type MemorySpan,
  type Span,
  type StoredSpan,
} from "../../../ports/log-source.ts";
import { toBlockHandle } from "../../../storage/store/open-span.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { StreamSpan } from "../scan/ordered-scan.ts";
import type { FilterResult, FilterTask, TaskStream, TaskWorkers } from "./tasks.ts";

type Filter = Pick<FilterTask, "log" | "literals" | "from" | "through">;

/** The first spans, this share of a task, are read block by block: they may be all a query needs. */
const LOCAL_SHARE = 1 / 2;
/** Tasks are smaller than a metric query's, because several must fit in the prefetch window. */
const TASK_SHARE = 1 / 4;
const TASK_SPANS = 32;
/** When a larger share of a sample of rows passes, copying them costs more than the filter saves. */
const PASSING_SHARE = 0.3;
const SAMPLE_ROWS = 10_000;

interface Batch {
  readonly inputs: TaskInput[];
  lineBytes: number;
  blocks?: Promise<Block[][]>;
}

/** Neighbouring spans share a task, which starts when the first of them is opened. */
export function filterInTasks(
  filter: Filter,
  workers: TaskWorkers,
  taskBytes: number,
  { stats, signal }: ScanContext,
): (inputs: readonly StreamSpan[]) => Span[] {
  let localBytes = 0;
  let scannedRows = 0;
  let passedRows = 0;
  const run = async ({ inputs, lineBytes }: Batch) => {
    const streams = await Promise.all(inputs.map(fetchSpan));
    const task: FilterTask = { kind: "filter", ...filter, streams, lineBytes };
    const result = (await workers.run(task, signal)) as FilterResult;
    addStats(stats, result.stats);
    scannedRows += result.rows;
    for (const { rows } of result.blocks.flat()) passedRows += rows;
    return result.blocks;
  };
  const addTo = (batch: Batch, { stream, span }: TaskInput) => {
    const position = batch.inputs.push({ stream, span }) - 1;
    const open = async () => {
      const isSelective = scannedRows <= SAMPLE_ROWS || passedRows <= PASSING_SHARE * scannedRows;
      if (batch.blocks === undefined && !isSelective) return await span.open();
      batch.blocks ??= run(batch);
      // Spans live as long as the scan, so they must not keep their rows.
      return (await batch.blocks)[position]!.splice(0).map(toBlockHandle);
    };
    return span.kind === "stored" ? deriveStoredSpan(span, { open }) : { ...span, open };
  };
  return (inputs) => {
    let batch: Batch = { inputs: [], lineBytes: 0 };
    return inputs.map(({ stream, span }) => {
      const lineBytes = span.lineBytes ?? span.bytes;
      if (
        span.kind === "remote" ||
        span.data === undefined ||
        localBytes < LOCAL_SHARE * taskBytes
      ) {
        localBytes += lineBytes;
        return span;
      }
      if (batch.lineBytes >= TASK_SHARE * taskBytes || batch.inputs.length >= TASK_SPANS)
        batch = { inputs: [], lineBytes: 0 };
      batch.lineBytes += lineBytes;
      return addTo(batch, { stream, span });
    });
  };
}

/** A span whose data can be sent to another thread. */
interface TaskInput extends StreamSpan {
  readonly span: StoredSpan | MemorySpan;
}

async function fetchSpan({ stream, span }: TaskInput): Promise<TaskStream> {
  const { labels, fingerprint } = stream;
  const { minTime, maxTime } = span;
  const data = await span.data!();
  return { stream: { labels, fingerprint }, spans: data ? [{ minTime, maxTime, data }] : [] };
}
