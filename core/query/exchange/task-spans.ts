/** The streams of a task, with their pending delete requests applied. */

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

/** What a task needs from its thread. */
export interface TaskTools {
  readonly codecs: Codecs;
  readonly search: ByteSearch;
  readonly clock: Clock;
  /** Requests a garbage collection, which nothing else does on a worker thread. */
  readonly collect?: () => void;
}

export function taskSpans(
  streams: readonly TaskStream[],
  select: Pick<Select, "from" | "through" | "stats">,
  { codecs, search }: Pick<TaskTools, "codecs" | "search">,
  { codecs: blockCodecs }: BlockDecoder,
): StreamSpans[] {
  const filters = new Map<readonly DeleteRequest[], DeleteFilter>();
  const cachedFilter = (requests: readonly DeleteRequest[]) => {
    const filter = filters.get(requests) ?? new DeleteFilter(requests, { search });
    filters.set(requests, filter);
    return filter;
  };
  const makeSpan = ({ data, isCut, ...bounds }: TaskSpan, { labels }: StreamId) => {
    const { stats, from, through } = select;
    const open = async () => {
      const handles = await openSpan(data, { codecs, blockCodecs, stats });
      return isCut ? handles.flatMap((handle) => clipBlock(handle, bounds)) : handles;
    };
    const span: Span = { ...bounds, bytes: 0, open };
    const { deletes = [] } = data;
    if (deletes.length === 0) return [span];
    const own = cachedFilter(deletes).of(labels, from, through - 1n);
    return own === undefined ? [span] : (new StreamView(own, select, deletes).span(span) ?? []);
  };
  return streams.map(({ stream, spans }) => ({
    stream,
    spans: spans.flatMap((span) => makeSpan(span, stream)),
  }));
}

/** The block clipped to the bounds. */
function clipBlock(handle: BlockHandle, bounds: Pick<Span, "minTime" | "maxTime">): BlockHandle[] {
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
