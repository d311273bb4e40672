/** A stream in memory as a querier is told of it: spans with digests, by which it sees what replicas and stored chunks have too. */
import { sliceRows } from "../../chunk/copies.ts";
import { rowsWithin } from "../../chunk/merge.ts";
import type { Pacer } from "../../concurrency/pacer.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { type Digests, joinDigests } from "../../model/digests.ts";
import { Unavailable } from "../../model/errors.ts";
import type { HeldBlock, Span } from "../../ports/log-source.ts";
import type { BlockDecoder } from "../../query/scan/block-decoder.ts";
import { inWholeMs, type ScanBounds } from "../../query/scan/scan-order.ts";
import type { DraftOf } from "../../rpc/message.ts";
import type { SNAPSHOT_SPAN } from "../../rpc/snapshot.ts";
import { computeDigests, encodeDigests } from "../../segment/digests.ts";
import { openSpan } from "../../store/open-span.ts";

/** Of lines. Where digests do not help, a span is fetched at once. */
const SPAN_BYTES = 4 << 20;
const SPAN_BLOCKS = 64;
/** Blocks of a span have cells of about one width, so that a burst does not get those of a quiet hour. */
const WIDTHS_APART = 4;

export interface Digesting {
  /** The time that is asked for, in whole milliseconds. */
  readonly window: ScanBounds;
  readonly texts: BlockDecoder;
  readonly pacer: Pacer;
}

/** Lines that follow one another in a chunk. */
interface Lines extends ScanBounds {
  readonly bytes: number;
  readonly digests: readonly Digests[];
  readonly storedAs: ChunkRef | undefined;
}

/** By the bytes of a block that is cut, which never change. */
const known = new WeakMap<Uint8Array, Digests>();

export async function describeSpans(
  spans: readonly Span[],
  digesting: Digesting,
): Promise<DraftOf<typeof SNAPSHOT_SPAN>[]> {
  const all: Lines[] = [];
  for (const span of spans) {
    const { storedAs } = span;
    const held = await span.data?.();
    if (held?.kind !== "held") throw new Unavailable("these lines are not in memory");
    for (const block of held.blocks) {
      const digests = await digestsWithin(block, digesting);
      if (digests === undefined) continue;
      const bounds = inWholeMs({ low: block.minTime, high: block.maxTime });
      const next = { ...bounds, bytes: block.bytes, digests: [digests], storedAs };
      const last = all.at(-1);
      if (last !== undefined && belongTogether(last, next)) all[all.length - 1] = both(last, next);
      else all.push(next);
    }
  }
  return all.map(({ low, high, bytes, digests, storedAs: ref }) => ({
    ...{ minTime: low, maxTime: high, lineBytes: bytes },
    digests: encodeDigests(joinDigests(digests)),
    storedAs: ref && { from: ref.fromMs, through: ref.throughMs, checksum: ref.checksum },
  }));
}

/** Of the rows in the window at least; undefined where there are none. A head is another one each time, and gets no more. */
async function digestsWithin(
  held: HeldBlock,
  { window, texts, pacer }: Digesting,
): Promise<Digests | undefined> {
  if (held.maxTime < window.low || held.minTime > window.high) return undefined;
  const key = "packed" in held.content ? held.content.packed : undefined;
  // The turn comes first: pieces of one query want the same blocks.
  if (!(key && known.has(key))) await pacer.step();
  if (key && known.has(key)) return known.get(key);
  const [handle] = await openSpan({ kind: "held", blocks: [held] }, texts);
  const whole = await handle!.read();
  const { first, end } = rowsWithin(whole, window.low, window.high + 1n);
  const block = key ? whole : sliceRows(whole, first, end);
  if (block.rows === 0) return undefined;
  const digests = computeDigests([block]);
  if (digests === undefined) throw new Unavailable("a block covers too much time for digests");
  texts.release(whole);
  if (key) known.set(key, digests);
  return digests;
}

function belongTogether(last: Lines, next: Lines): boolean {
  if (last.storedAs !== next.storedAs || last.bytes + next.bytes > SPAN_BYTES) return false;
  if (last.digests.length >= SPAN_BLOCKS) return false;
  const widths = [...last.digests, ...next.digests].map(({ widthMs }) => widthMs);
  if (Math.max(...widths) > WIDTHS_APART * Math.min(...widths)) return false;
  // The time between them has cells too.
  const longest = next.high - next.low;
  return next.low <= last.high + longest && next.high >= last.low - longest;
}

function both(last: Lines, next: Lines): Lines {
  return {
    low: last.low < next.low ? last.low : next.low,
    high: last.high > next.high ? last.high : next.high,
    bytes: last.bytes + next.bytes,
    digests: [...last.digests, ...next.digests],
    storedAs: last.storedAs,
  };
}
