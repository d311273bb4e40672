/**
 * Opens the spans of a log query that drops most lines: each is read and filtered on another thread before its
 * turn comes, and only the rows that may be wanted come here. The first spans are read here, block by block, since
 * a query that finds enough in them wants no others.
 */

import { TRAITS } from "../logql/stages/traits.ts";
import type { LogExpr } from "../logql/syntax/ast.ts";
import type { StreamId } from "../model/block.ts";
import { addStats, type ScanStats } from "../model/stats.ts";
import type { BlockHandle, Span } from "../ports/log-source.ts";
import { handleOf } from "../store/open-span.ts";
import type { FilterResult, FilterTask, PartWorkers } from "./exchange/tasks.ts";

/** Of a part, so much is read here, and the first span in any case. */
const HERE_SHARE = 0.75;
/** Of more rows than this that pass, too much would be copied for nothing. */
const PASSING_SHARE = 0.3;
/** Rows after which that is known. */
const KNOWN_ROWS = 10_000;

export interface FilterRequest {
  readonly log: LogExpr;
  readonly from: bigint;
  readonly through: bigint;
  readonly stats: ScanStats;
  readonly signal?: AbortSignal;
}

/** Whether a query drops lines, so that filtering them is worth it. */
export function drops({ stages }: LogExpr): boolean {
  return stages.some(({ kind }) => TRAITS[kind].isFilter);
}

export class FilterAhead {
  readonly #request: FilterRequest;
  readonly #workers: PartWorkers;
  readonly #hereMax: number;
  #here = 0;
  #rows = 0;
  #passed = 0;

  constructor(
    request: FilterRequest,
    { workers, partBytes }: { workers: PartWorkers; partBytes: number },
  ) {
    this.#request = request;
    this.#workers = workers;
    this.#hereMax = HERE_SHARE * partBytes;
  }

  /** The span as a scan is to open it. */
  of(span: Span, stream: StreamId): Span {
    if (span.data === undefined) return span;
    return { ...span, open: () => this.#open(span, stream) };
  }

  async #open(span: Span, { labels, fingerprint }: StreamId): Promise<readonly BlockHandle[]> {
    const lineBytes = span.lineBytes ?? span.bytes;
    const isUseless = this.#rows > KNOWN_ROWS && this.#passed > PASSING_SHARE * this.#rows;
    if (this.#here === 0 || this.#here + lineBytes <= this.#hereMax || isUseless) {
      this.#here += lineBytes;
      return await span.open();
    }
    const data = await span.data!();
    if (data === undefined) return [];
    const { log, from, through, stats, signal } = this.#request;
    const { minTime, maxTime, isFilling = false } = span;
    const streams = [
      { stream: { labels, fingerprint }, spans: [{ minTime, maxTime, isFilling, data }] },
    ];
    const share = data.kind === "chunk" ? (data.share ?? 1) : 1;
    const task: FilterTask = {
      kind: "filter",
      log,
      from,
      through,
      streams,
      lineBytes: share * lineBytes,
    };
    const result = (await this.#workers.run(task, signal)) as FilterResult;
    addStats(stats, result.stats);
    this.#rows += result.rows;
    for (const { rows } of result.blocks) this.#passed += rows;
    return result.blocks.map(handleOf);
  }
}
