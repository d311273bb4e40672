/**
 * Wraps a log source to hide deleted lines before the compactor removes them. A source returns each
 * stream as spans: time ranges of its data, such as a stored chunk, that open into blocks. Fully
 * deleted spans and blocks are dropped unread, and partly deleted blocks are filtered as they are
 * read. Labels, series and volumes come from the index and change only after compaction.
 */
import type { DeleteRequest } from "../../model/delete-request.ts";
import { addWarning } from "../../model/stats.ts";
import type { Tenant } from "../../model/tenant.ts";
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type {
  BlockHandle,
  LogSource,
  ReadHints,
  Select,
  Span,
  SpanBounds,
  SpanData,
  StreamSpans,
} from "../../ports/log-source.ts";
import {
  deriveMemorySpan,
  deriveStoredSpan,
  requireFullList,
  splitRun,
  wrapSource,
} from "../../ports/log-source.ts";
import type { DeleteFilter, StreamDeletes } from "./filter.ts";

/** Provides each tenant's filter, or undefined if it has no active requests. */
export interface DeleteFilters {
  getFilter(tenant: Tenant): Promise<DeleteFilter | undefined>;
  /** Describes the requests missing from the tenant's filter, whose lines may be visible. */
  listProblems(tenant: Tenant): Promise<readonly string[]>;
}

export function hideDeletedLines(source: LogSource, filters: DeleteFilters): LogSource {
  async function streams(select: Select, hints?: ReadHints): Promise<StreamSpans[]> {
    const { tenant, stats } = select;
    const filter = await filters.getFilter(tenant);
    if (stats !== undefined) {
      for (const problem of await filters.listProblems(tenant)) {
        addWarning(
          stats,
          `the result may include deleted lines, a request cannot be read: ${problem}`,
        );
      }
    }
    if (!filter?.overlaps(nsToMs(select.from), nsToMsCeil(select.through)))
      return await source.streams(select, hints);
    const found = await source.streams(select, requireFullList(hints));
    const lastTime = select.through - 1n;
    return found.flatMap(({ stream, spans }) => {
      const deletes = filter.forStream(stream.labels, select.from, lastTime);
      if (deletes === undefined) return [{ stream, spans }];
      const view = new SpanDeleteFilter(deletes, select, filter.requests);
      const remaining = spans.flatMap(splitRun).flatMap((span) => view.filterSpan(span) ?? []);
      return remaining.length === 0 ? [] : [{ stream, spans: remaining }];
    });
  }
  return { ...wrapSource((read) => read(source)), streams };
}

/** Filters the spans of one stream within the queried time range. */
export class SpanDeleteFilter {
  readonly #deletes: StreamDeletes;
  readonly #requests: readonly DeleteRequest[];
  readonly #from: bigint;
  readonly #last: bigint;

  /**
   * `deletes` filters the blocks that are read here. A span's raw `data` is decoded elsewhere, so
   * `requests` is attached to it for that reader to apply. It lists all of the tenant's requests,
   * which lets streams share one list. `through` is exclusive.
   */
  constructor(
    deletes: StreamDeletes,
    { from, through }: Pick<Select, "from" | "through">,
    requests: readonly DeleteRequest[],
  ) {
    this.#deletes = deletes;
    this.#requests = requests;
    this.#from = from;
    this.#last = through - 1n;
  }

  /** Returns the span without its deleted lines, or undefined if all of it is deleted. */
  filterSpan(span: Span): Span | undefined {
    const portion = this.#deletedPortion(span);
    if (portion === "all") return undefined;
    if (portion === "none") return span;
    // Filtering needs the lines, so an ingester must not aggregate this span remotely.
    if (span.kind === "remote")
      return { ...span, open: this.#filterOpen(span), pushdown: undefined };
    if (span.kind === "memory") {
      const data = span.data && this.#attachDeletes(span.data.bind(span));
      return deriveMemorySpan(span, { open: this.#filterOpen(span), data });
    }
    const data = this.#attachDeletes(span.data.bind(span));
    return deriveStoredSpan(span, { open: this.#filterOpen(span), data, hasDeletes: true });
  }

  /** Each kind of span has its own way to select rows. */
  #filterOpen<Rows>(span: { open(rows?: Rows): Promise<readonly BlockHandle[]> }) {
    return async (rows?: Rows): Promise<BlockHandle[]> =>
      (await span.open(rows)).flatMap((handle) => this.#filterBlock(handle) ?? []);
  }

  #attachDeletes<Rows>(getData: (rows?: Rows) => Promise<SpanData | undefined>) {
    return async (rows?: Rows): Promise<SpanData | undefined> => {
      const found = await getData(rows);
      return found && { ...found, deletes: this.#requests };
    };
  }

  #filterBlock(handle: BlockHandle): BlockHandle | undefined {
    const portion = this.#deletedPortion(handle);
    if (portion === "all") return undefined;
    if (portion === "none") return handle;
    const { minTime, maxTime, rows, bytes, symbolBytes } = handle;
    const read = () => {
      const block = handle.read();
      return block instanceof Promise
        ? block.then((loaded) => this.#deletes.apply(loaded))
        : this.#deletes.apply(block);
    };
    return { minTime, maxTime, rows, bytes, symbolBytes, read };
  }

  /**
   * Returns how much of a time range is deleted, considering only the part inside the queried
   * range.
   */
  #deletedPortion({ minTime, maxTime }: SpanBounds): "all" | "some" | "none" {
    const from = minTime > this.#from ? minTime : this.#from;
    const last = maxTime < this.#last ? maxTime : this.#last;
    if (from > last || !this.#deletes.touches(from, last)) return "none";
    return this.#deletes.findCoveringRequest(from, last) === undefined ? "some" : "all";
  }
}
