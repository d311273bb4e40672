/**
 * Cuts what ingesters have for a query into slices that a querier can hold, each a selector and a time. An ingester decodes a
 * block for every slice that has some of its time, so where the reader allows it streams are told apart first, by the values
 * of a label. Shards would not do: which streams they mean to Loki's ingesters depends on the kind of index.
 */
import { labelValue } from "../../lib/labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import type { Select } from "../../ports/log-source.ts";
import { escapeRegex } from "../engine/plan/stream-matchers.ts";

/** More slices than this are not worth their calls. */
const SLICES_MAX = 1024;
const SLICE_NS_MIN = 1_000_000_000n;
/** Ingesters mostly have no more. Stored chunks in a slice's time are read line by line, so it should not reach further back. */
const RECENT_NS = 2n * 3600n * 1_000_000_000n;
/** Values that a matcher lists, and those that every ingester reads alike. */
const VALUES_MAX = 256;
const PLAIN = /^[ -~]{0,128}$/;

export type SliceBounds = Pick<Select, "matchers" | "from" | "through">;

export interface Slice extends SliceBounds {
  readonly streams: readonly StreamId[];
  /** Of lines, all copies together, roughly. */
  readonly bytes: number;
}

export interface Cutting {
  readonly bytesMax: number;
  readonly byStream: boolean;
  /** Whether ingesters take a question with so long a selector. */
  fits(bounds: SliceBounds): boolean;
  /** Undefined where there are no lines. */
  weigh(bounds: SliceBounds): Promise<number | undefined>;
}

/** In the order in which to read them. Those without lines are left out. */
export async function cutSlices(whole: Slice, cutting: Cutting): Promise<Slice[]> {
  let slice = whole;
  while (slice.through - slice.from > RECENT_NS) {
    const [early, late] = halvesByTime(slice);
    if ((await cutting.weigh(early!)) !== undefined) break;
    slice = late!;
  }
  return await halved(slice, cutting, SLICES_MAX);
}

async function halved(slice: Slice, cutting: Cutting, most: number): Promise<Slice[]> {
  if (slice.bytes <= cutting.bytesMax || most < 2) return [slice];
  const halves = (cutting.byStream && halvesByLabel(slice, cutting)) || halvesByTime(slice);
  if (halves.length === 0) return [slice];
  const weighed = halves.map(async (half) => {
    const bytes = await cutting.weigh(half);
    return bytes === undefined ? [] : [{ ...half, bytes }];
  });
  const filled = (await Promise.all(weighed)).flat();
  const slices = filled.map((half) => halved(half, cutting, most / filled.length));
  return (await Promise.all(slices)).flat();
}

function halvesByTime(slice: Slice): Slice[] {
  const width = (slice.through - slice.from) / 2n;
  if (width < SLICE_NS_MIN) return [];
  return [
    { ...slice, through: slice.from + width },
    { ...slice, from: slice.from + width },
  ];
}

/** Undefined when no label tells the streams apart, or its values are too much to list. */
function halvesByLabel(slice: Slice, { fits }: Cutting): Slice[] | undefined {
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
