/** The streams of a task, seen through the delete requests that came with their data. */

import { sliceRows } from "../../chunk/copies.ts";
import { rowsWithin } from "../../chunk/merge.ts";
import { DeleteFilter } from "../../deletes/filter.ts";
import { StreamView } from "../../deletes/filtered-source.ts";
import type { StreamId } from "../../model/block.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { BlockHandle, Select, Span, StreamSpans } from "../../ports/log-source.ts";
import { openSpan } from "../../store/open-span.ts";
import type { BlockDecoder } from "../scan/block-decoder.ts";
import type { TaskSpan, TaskStream } from "./tasks.ts";

/** What a part needs of wherever it is done. */
export interface TaskTools {
  readonly codecs: Codecs;
  readonly search: ByteSearch;
  readonly clock: Clock;
  /** Lets go of garbage soon; for threads, which nobody else asks. */
  readonly collect?: () => void;
}

export function taskSpans(
  streams: readonly TaskStream[],
  select: Pick<Select, "from" | "through" | "stats">,
  { codecs, search }: Pick<TaskTools, "codecs" | "search">,
  { codecs: blockCodecs }: BlockDecoder,
): StreamSpans[] {
  const filters = new Map<readonly DeleteRequest[], DeleteFilter>();
  const filterOf = (requests: readonly DeleteRequest[]) => {
    const known = filters.get(requests) ?? new DeleteFilter(requests, { search });
    filters.set(requests, known);
    return known;
  };
  const spanOf = ({ data, isCut, ...bounds }: TaskSpan, { labels }: StreamId) => {
    const { stats, from, through } = select;
    const open = async () => {
      const handles = await openSpan(data, { codecs, blockCodecs, stats });
      return isCut ? handles.flatMap((handle) => within(handle, bounds)) : handles;
    };
    const span: Span = { ...bounds, bytes: 0, open };
    const { deletes = [] } = data;
    if (deletes.length === 0) return [span];
    const own = filterOf(deletes).of(labels, from, through - 1n);
    return own === undefined ? [span] : (new StreamView(own, select, deletes).span(span) ?? []);
  };
  return streams.map(({ stream, spans }) => ({
    stream,
    spans: spans.flatMap((span) => spanOf(span, stream)),
  }));
}

/** What a block has within these bounds. */
function within(handle: BlockHandle, bounds: Pick<Span, "minTime" | "maxTime">): BlockHandle[] {
  const minTime = handle.minTime > bounds.minTime ? handle.minTime : bounds.minTime;
  const maxTime = handle.maxTime < bounds.maxTime ? handle.maxTime : bounds.maxTime;
  if (minTime > maxTime) return [];
  if (minTime === handle.minTime && maxTime === handle.maxTime) return [handle];
  const read = async () => {
    const block = await handle.read();
    const { first, end } = rowsWithin(block, minTime, maxTime + 1n);
    return sliceRows(block, first, end);
  };
  return [{ ...handle, minTime, maxTime, read }];
}
