/**
 * Splits a large read from ingesters into slices that fit in a querier's memory. Each slice has a
 * selector and a time range, and is halved until it is small enough.
 *
 * Splitting by label value is preferred where the query allows it, because with time splits an
 * ingester decodes a block once per overlapping slice. Loki's shards are not used, since their
 * meaning depends on the index type.
 */
import { labelValue } from "../../lib/labels/labels.ts";
import { escapeRegex } from "../../lib/text/escape-regex.ts";
import type { StreamId } from "../../model/block.ts";
import { NS_PER_SECOND } from "../../model/time.ts";
import type { Select } from "../../ports/log-source.ts";

/** With more slices than this, the request overhead outweighs the benefit. */
const MAX_SLICES = 1024;
const MIN_SLICE_NS = NS_PER_SECOND;
/**
 * Ingesters rarely hold more than two hours of lines, so the start of a longer range is usually
 * empty. It is trimmed because a stored chunk that overlaps a slice must be read line by line to
 * remove duplicates.
 */
const RECENT_NS = 2n * 3600n * NS_PER_SECOND;
/**
 * A label is used for splitting only if it has few values, all of them short printable ASCII that
 * every ingester version parses the same way.
 */
const MAX_LABEL_VALUES = 256;
const SAFE_VALUE = /^[ -~]{0,128}$/;

export type SliceBounds = Pick<Select, "matchers" | "from" | "through">;

export interface Slice extends SliceBounds {
  readonly streams: readonly StreamId[];
  /** The estimated line bytes over all replicas. */
  readonly bytes: number;
}

export interface SliceOptions {
  readonly maxBytes: number;
  /** Whether slices may be split by label value as well as by time. */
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
  return await bisect(slice, options, MAX_SLICES);
}

async function bisect(slice: Slice, options: SliceOptions, maxSlices: number): Promise<Slice[]> {
  if (slice.bytes <= options.maxBytes || maxSlices < 2) return [slice];
  const halves = (options.byStream && splitByLabel(slice, options)) || splitByTime(slice);
  if (halves.length === 0) return [slice];
  const estimates = halves.map(async (half) => {
    const bytes = await options.estimateBytes(half);
    return bytes === undefined ? [] : [{ ...half, bytes }];
  });
  const nonEmpty = (await Promise.all(estimates)).flat();
  const slices = nonEmpty.map((half) => bisect(half, options, maxSlices / nonEmpty.length));
  return (await Promise.all(slices)).flat();
}

function splitByTime(slice: Slice): Slice[] {
  const halfLength = (slice.through - slice.from) / 2n;
  if (halfLength < MIN_SLICE_NS) return [];
  return [
    { ...slice, through: slice.from + halfLength },
    { ...slice, from: slice.from + halfLength },
  ];
}

/** Returns undefined if no label separates the streams, or the selector would be too long. */
function splitByLabel(slice: Slice, { fits }: SliceOptions): Slice[] | undefined {
  const { name, values } = findLabelWithMostValues(slice.streams);
  if (values.length < 2) return undefined;
  // List the upper half of the values. It never includes "", which stands for streams without the
  // label.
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

function findLabelWithMostValues(streams: readonly StreamId[]) {
  let best: { name: string; values: string[] } = { name: "", values: [] };
  for (const [name] of streams[0]?.labels ?? []) {
    if (name.startsWith("__")) continue;
    const distinct = new Set<string>();
    for (const { labels } of streams)
      if (distinct.add(labelValue(labels, name)).size > MAX_LABEL_VALUES) break;
    const values = [...distinct];
    const isBetter = values.length > best.values.length && values.length <= MAX_LABEL_VALUES;
    if (isBetter && values.every((value) => SAFE_VALUE.test(value))) best = { name, values };
  }
  return best;
}
