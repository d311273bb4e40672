/**
 * Splits an ingester read into slices that fit a querier's memory, each with a selector and a time
 * range. An ingester decodes a block for every slice that overlaps it, so splitting by label values
 * comes first if the reader allows it. Shards are unsuitable: their meaning in Loki depends on the
 * index type.
 */
import { labelValue } from "../../lib/labels/labels.ts";
import { escapeRegex } from "../../lib/text/escape-regex.ts";
import type { StreamId } from "../../model/block.ts";
import type { Select } from "../../ports/log-source.ts";

/** More slices than this are not worth their calls. */
const SLICES_MAX = 1024;
const SLICE_NS_MIN = 1_000_000_000n;
/**
 * Ingesters rarely hold older lines. A slice should not reach further back, since stored chunks
 * that overlap it are read line by line.
 */
const RECENT_NS = 2n * 3600n * 1_000_000_000n;
/**
 * A label is used for splitting only if its values are few and plain enough for every ingester to
 * parse alike.
 */
const VALUES_MAX = 256;
const PLAIN = /^[ -~]{0,128}$/;

export type SliceBounds = Pick<Select, "matchers" | "from" | "through">;

export interface Slice extends SliceBounds {
  readonly streams: readonly StreamId[];
  /** The estimated line bytes over all replicas. */
  readonly bytes: number;
}

export interface SliceOptions {
  readonly bytesMax: number;
  readonly byStream: boolean;
  /** Whether the selector is short enough for ingesters. */
  fits(bounds: SliceBounds): boolean;
  /** Estimates the bytes, or returns undefined if there are no lines. */
  estimateBytes(bounds: SliceBounds): Promise<number | undefined>;
}

/** Returns the non-empty slices in read order. */
export async function planSlices(whole: Slice, options: SliceOptions): Promise<Slice[]> {
  let slice = whole;
  while (slice.through - slice.from > RECENT_NS) {
    const [early, late] = splitByTime(slice);
    if ((await options.estimateBytes(early!)) !== undefined) break;
    slice = late!;
  }
  return await bisect(slice, options, SLICES_MAX);
}

async function bisect(slice: Slice, options: SliceOptions, slicesMax: number): Promise<Slice[]> {
  if (slice.bytes <= options.bytesMax || slicesMax < 2) return [slice];
  const halves = (options.byStream && splitByLabel(slice, options)) || splitByTime(slice);
  if (halves.length === 0) return [slice];
  const estimates = halves.map(async (half) => {
    const bytes = await options.estimateBytes(half);
    return bytes === undefined ? [] : [{ ...half, bytes }];
  });
  const nonEmpty = (await Promise.all(estimates)).flat();
  const slices = nonEmpty.map((half) => bisect(half, options, slicesMax / nonEmpty.length));
  return (await Promise.all(slices)).flat();
}

function splitByTime(slice: Slice): Slice[] {
  const width = (slice.through - slice.from) / 2n;
  if (width < SLICE_NS_MIN) return [];
  return [
    { ...slice, through: slice.from + width },
    { ...slice, from: slice.from + width },
  ];
}

/** Returns undefined if no label separates the streams, or the selector would be too long. */
function splitByLabel(slice: Slice, { fits }: SliceOptions): Slice[] | undefined {
  const [name, values] = finestLabel(slice.streams);
  if (values.length < 2) return undefined;
  // The empty value, of streams without the label, is never among them.
  const listed = new Set(values.sort().slice(values.length >> 1));
  const value = Array.from(listed, escapeRegex).join("|");
  const halves = (["=~", "!~"] as const).map((op) => ({
    ...slice,
    matchers: [...slice.matchers, { name, op, value }],
    streams: slice.streams.filter(
      ({ labels }) => listed.has(labelValue(labels, name)) === (op === "=~"),
    ),
  }));
  return halves.every(fits) ? halves : undefined;
}

function finestLabel(streams: readonly StreamId[]): [name: string, values: string[]] {
  let finest: [string, string[]] = ["", []];
  for (const [name] of streams[0]?.labels ?? []) {
    if (name.startsWith("__")) continue;
    const values = [...new Set(streams.map(({ labels }) => labelValue(labels, name)))];
    const isFiner = values.length > finest[1].length && values.length <= VALUES_MAX;
    if (isFiner && values.every((value) => PLAIN.test(value))) finest = [name, values];
  }
  return finest;
}
