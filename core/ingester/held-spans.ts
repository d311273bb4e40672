/** A chunk in memory as spans: one for each run of blocks that has a skip file, and one for the rest, which may have filters. */
import type { ChunkRef } from "../model/chunk-ref.ts";
import type { BlockHandle, Select, Span } from "../ports/log-source.ts";
import { blocksLeft, type Consulting, outlineInstead, shareLeft } from "../skip/consult.ts";
import { heldBlock } from "../store/open-span.ts";
import type { HeldChunk, Run } from "./held-skip-files.ts";

/** The blocks are taken now: entries that come while the query runs must not appear out of order. */
export function spansOf(
  { stream, chunk: { builder, storedAs } }: HeldChunk,
  runs: readonly Run[],
  consulting: Consulting,
): Span[] {
  const { select } = consulting;
  const all = builder.handles(select.loan).map((handle) => counted(handle, select.stats));
  if (select.stats !== undefined) select.stats.ingesterChunks++;
  const spans: Span[] = [];
  let first = 0;
  for (const { end, file } of [...runs, { end: all.length, file: undefined }]) {
    const handles = all.slice(first, end);
    const skip = file ?? { filters: handles.map((_, at) => builder.blocks[first + at]?.filter) };
    first = end;
    const share = handles.length && shareLeft(skip.filters, select);
    if (share === 0) continue;
    const open = async () => (await blocksLeft(skip, stream, consulting)).map((at) => handles[at]!);
    const span = spanOf(handles, { storedAs, share, open });
    spans.push(
      file ? { ...span, outline: (need) => outlineInstead(file, need, consulting) } : span,
    );
  }
  return spans;
}

interface Opening {
  readonly storedAs: ChunkRef | undefined;
  /** Which part of the blocks `open` gives, about. */
  readonly share: number;
  open(): Promise<readonly BlockHandle[]>;
}

function spanOf(handles: readonly BlockHandle[], { storedAs, share, open }: Opening): Span {
  let { minTime, maxTime } = handles[0]!;
  let bytes = 0;
  for (const handle of handles) {
    if (handle.minTime < minTime) minTime = handle.minTime;
    if (handle.maxTime > maxTime) maxTime = handle.maxTime;
    bytes += handle.bytes;
  }
  return {
    minTime,
    maxTime,
    bytes: 0,
    lineBytes: share * bytes,
    storedAs,
    isFilling: true,
    open,
    data: async () => ({ kind: "held", blocks: (await open()).map(heldBlock) }),
  };
}

function counted(handle: BlockHandle, stats: Select["stats"]): BlockHandle {
  if (stats === undefined) return handle;
  const { rows, bytes } = handle;
  const read = () => {
    stats.headLines += rows;
    stats.headBytes += bytes;
    return handle.read();
  };
  return { ...handle, read };
}
