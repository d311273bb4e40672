/** Has workers filter the spans of a log query ahead of the merge, which then sees only their matches. */
import type { Block } from "../../model/block.ts";
import { addStats } from "../../model/stats.ts";
import type { Span } from "../../ports/log-source.ts";
import { deriveSpan } from "../../ports/log-source.ts";
import { handleOf } from "../../store/open-span.ts";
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
  readonly inputs: StreamSpan[];
  lineBytes: number;
  blocks?: Promise<Block[][]>;
}

export class FilterTasks {
  readonly #filter: Filter;
  readonly #workers: TaskWorkers;
  readonly #taskBytes: number;
  readonly #context: ScanContext;
  #localBytes = 0;
  #rows = 0;
  #passed = 0;

  constructor(filter: Filter, workers: TaskWorkers, taskBytes: number, context: ScanContext) {
    this.#filter = filter;
    this.#workers = workers;
    this.#taskBytes = taskBytes;
    this.#context = context;
  }

  /** Neighbouring spans share a task, which starts when the first of them is opened. */
  assign(inputs: readonly StreamSpan[]): Span[] {
    let batch: Batch = { inputs: [], lineBytes: 0 };
    return inputs.map(({ stream, span }) => {
      const lineBytes = span.lineBytes ?? span.bytes;
      if (span.data === undefined || this.#localBytes < LOCAL_SHARE * this.#taskBytes) {
        this.#localBytes += lineBytes;
        return span;
      }
      if (batch.lineBytes >= TASK_SHARE * this.#taskBytes || batch.inputs.length >= TASK_SPANS)
        batch = { inputs: [], lineBytes: 0 };
      const own = batch;
      const position = own.inputs.push({ stream, span }) - 1;
      own.lineBytes += lineBytes;
      const open = async () => {
        if (own.blocks === undefined && !this.#isSelective) return await span.open();
        own.blocks ??= this.#run(own);
        // Spans live as long as the scan, so they must not keep their rows.
        return (await own.blocks)[position]!.splice(0).map(handleOf);
      };
      return deriveSpan(span, { open });
    });
  }

  get #isSelective(): boolean {
    return this.#rows <= SAMPLE_ROWS || this.#passed <= PASSING_SHARE * this.#rows;
  }

  async #run({ inputs, lineBytes }: Batch): Promise<Block[][]> {
    const streams = await Promise.all(inputs.map(fetchSpan));
    const task: FilterTask = { kind: "filter", ...this.#filter, streams, lineBytes };
    const result = (await this.#workers.run(task, this.#context.signal)) as FilterResult;
    addStats(this.#context.stats, result.stats);
    this.#rows += result.rows;
    for (const { rows } of result.blocks.flat()) this.#passed += rows;
    return result.blocks;
  }
}

async function fetchSpan({
  stream: { labels, fingerprint },
  span,
}: StreamSpan): Promise<TaskStream> {
  const { minTime, maxTime } = span;
  const data = await span.data!();
  return { stream: { labels, fingerprint }, spans: data ? [{ minTime, maxTime, data }] : [] };
}
