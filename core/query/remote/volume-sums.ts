/**
 * Gets the volume of streams from ingesters or an index gateway without their labels. With very many
 * streams, those would exhaust the memory on both sides.
 */
import { QUERIER } from "../../cluster/rpc/methods.ts";
import type { Quorum } from "../../cluster/rpc/quorum.ts";
import { toDataView } from "../../lib/bytes/copy.ts";
import { hashLabels } from "../../lib/labels/stream-interner.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Select, StreamVolume } from "../../ports/log-source.ts";
import { type CompleteReadsDeps, countCopySets } from "./complete-reads.ts";
import { buildIndexRequest } from "./index-calls.ts";
import type { StreamCache } from "./stream-cache.ts";

/** Up to this many streams on each ingester are compared one by one. It also bounds the sums. */
const MAX_LISTED = 10_000;
/** A stream in a size table: the hash of its labels (u64), chunks, entries (u32 each), bytes (f64). */
const SIZE_BYTES = 24;
/** The memory of such a stream once it is decoded. */
const DECODED_SIZE_BYTES = 200;
const NO_LABELS = [] as const;

export function encodeSizes(volumes: readonly StreamVolume[]) {
  const table = new Uint8Array(SIZE_BYTES * volumes.length);
  const view = toDataView(table);
  volumes.forEach(({ stream, chunks, entries, bytes }, index) => {
    const offset = SIZE_BYTES * index;
    view.setBigUint64(offset, hashLabels(stream));
    view.setUint32(offset + 8, chunks);
    view.setUint32(offset + 12, Math.min(entries, 2 ** 32 - 1));
    view.setFloat64(offset + 16, bytes);
  });
  return { table };
}

/**
 * Returns each stream's largest size among the replicas' statistics. The streams have no labels.
 * Returns undefined if a peer, such as Loki, has sent no table.
 */
export function decodeSizes(
  responses: readonly { readonly sizes: { readonly table: Uint8Array } | undefined }[],
  { memory }: Select,
): StreamVolume[] | undefined {
  const tables = responses.flatMap(({ sizes }) => (sizes === undefined ? [] : [sizes.table]));
  if (tables.length < responses.length) return undefined;
  const largest = new Map<bigint, StreamVolume>();
  for (const table of tables) {
    if (table.length % SIZE_BYTES !== 0) throw new Corrupt("a table of sizes is truncated");
    const view = toDataView(table);
    for (let offset = 0; offset < table.length; offset += SIZE_BYTES) {
      const fingerprint = view.getBigUint64(offset);
      const bytes = view.getFloat64(offset + 16);
      const other = largest.get(fingerprint);
      if (other === undefined) memory?.reserve(DECODED_SIZE_BYTES);
      else if (other.bytes >= bytes) continue;
      const stream = { labels: NO_LABELS, fingerprint };
      const chunks = view.getUint32(offset + 8);
      largest.set(fingerprint, { stream, chunks, entries: view.getUint32(offset + 12), bytes });
    }
  }
  return [...largest.values()];
}

/** Builds a volume request for the sums by `select.sumsBy`, which must name a label. */
export function buildSumsRequest(select: Select) {
  const { matchers, sumsBy = [] } = select;
  // Without targets, a stream that lacks one of the matchers' labels still counts.
  const isByMatchers =
    matchers.every(({ name }) => sumsBy.includes(name)) &&
    sumsBy.every((label) => matchers.some(({ name }) => name === label));
  const targetLabels = isByMatchers ? [] : [...sumsBy];
  return { ...buildIndexRequest(select), aggregateBy: "series", targetLabels, limit: MAX_LISTED };
}

/** Adds up the responses to that request, times `factor`. Returns undefined if one is cut off. */
export function addSums(
  responses: readonly { readonly volumes: readonly { name: string; volume: number }[] }[],
  factor: number,
  streamCache: StreamCache,
): StreamVolume[] | undefined {
  if (responses.some(({ volumes }) => volumes.length === MAX_LISTED)) return undefined;
  const sums = new Map<string, number>();
  for (const { name, volume } of responses.flatMap(({ volumes }) => volumes))
    sums.set(name, (sums.get(name) ?? 0) + factor * volume);
  return Array.from(sums, ([name, bytes]) => ({
    stream: streamCache.fromText(name),
    chunks: 0,
    entries: 0,
    bytes,
  }));
}

/** Returns undefined if the caller must compare the ingesters' streams by their labels. */
export async function readIngesterSums(
  quorum: Quorum,
  select: Select,
  deps: CompleteReadsDeps,
  streamCache: StreamCache,
): Promise<StreamVolume[] | undefined> {
  const { sumsBy } = select;
  // Loki's ingesters reject an empty selector.
  if (sumsBy === undefined || select.matchers.length === 0) return undefined;
  const wantsSizes = sumsBy.length === 0;
  const totals = await quorum.unary(QUERIER.stats, { ...buildIndexRequest(select), wantsSizes });
  if (wantsSizes) return decodeSizes(totals, select);
  if (totals.every(({ streams }) => streams <= MAX_LISTED)) return undefined;
  const responses = await quorum.unary(QUERIER.volume, buildSumsRequest(select));
  // The members that respond stand for all, and together those have each line once per replica.
  return addSums(responses, countCopySets(deps) / responses.length, streamCache);
}
