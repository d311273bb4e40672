/**
 * The `index/shards` route tells a query frontend how to split a query into parts of about a target
 * size. Every stream has a fingerprint, the 64-bit hash of its labels, and a shard is a range of
 * fingerprints.
 */
import { parseByteSize } from "../../lib/go/byte-size.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { collectSelectors } from "../../logql/syntax/visit.ts";
import { BadRequest } from "../../model/errors.ts";
import type { IndexStats } from "../../ports/query-service.ts";
import { parseBounds } from "../http/params.ts";
import { type ReadRequest, type ReadRouteDeps, readRoute } from "../http/read-request.ts";
import type { Route } from "../http/route.ts";
import { BOUNDS, jsonResponseDoc, METADATA_GROUP, parameter, QUERY } from "../http/route-docs.ts";
import { resultResponse } from "../http/warnings.ts";

const TARGET_BYTES_PARAMETER = parameter(
  "targetBytesPerShard",
  "Target size of a shard, such as `600MB`.",
  {
    defaultValue: "600MB",
  },
);

/** Loki's default of `tsdb_max_bytes_per_shard`. */
const DEFAULT_TARGET_BYTES = 600 * 2 ** 20;
/** More shards than this would be impractical to run. */
const MAX_SHARDS = 1 << 16;
const FINGERPRINT_COUNT = 2n ** 64n;

export function shardsRoutes(deps: ReadRouteDeps): Route[] {
  async function handleShards(readRequest: ReadRequest): Promise<Response> {
    const { form, tenants, now } = readRequest;
    const target = parseTargetBytes(form.get("targetBytesPerShard"));
    // Loki's frontends also send metric queries here. Only the first selector is used.
    const [matchers = []] = collectSelectors(parseQuery(form.get("query")));
    const request = { ...parseBounds(form, now), matchers };
    const { result, warnings } = await readRequest.executeWithWarnings((warn, signal) =>
      readRequest.service.indexStats(tenants, { ...request, warn }, signal),
    );
    const list = splitIntoShards(result, target).map(encodeShard);
    return resultResponse(`{"shards":[${list.join(",")}]}`, warnings);
  }

  return [
    readRoute(deps, "/loki/api/v1/index/shards", handleShards, {
      ...METADATA_GROUP,
      summary: "Fingerprint ranges of a target size.",
      parameters: [QUERY, ...BOUNDS, TARGET_BYTES_PARAMETER],
      responses: {
        200: jsonResponseDoc(
          "Shards that together cover all fingerprints.",
          '{"shards":[{"bounds":{"min":0,"max":1},"stats":{"streams":1,"chunks":1,"bytes":1,"entries":1}}]}',
        ),
      },
    }),
  ];
}

export interface SizedShard {
  /** The shard's first and last fingerprint, both inclusive. */
  readonly min: bigint;
  readonly max: bigint;
  readonly stats: IndexStats;
}

/**
 * Splits the fingerprint space into equal ranges, doubling their number until each is within the
 * target size. Fingerprints are hashes, so each range is assumed to hold an equal share of the
 * data.
 */
export function splitIntoShards(stats: IndexStats, targetBytes: number): SizedShard[] {
  let count = 1;
  while (count < MAX_SHARDS && stats.bytes / count > targetBytes) count *= 2;
  const rangeSize = FINGERPRINT_COUNT / BigInt(count);
  const perShard = (total: number) => Math.ceil(total / count);
  const share = {
    streams: perShard(stats.streams),
    chunks: perShard(stats.chunks),
    bytes: perShard(stats.bytes),
    entries: perShard(stats.entries),
  };
  return Array.from({ length: count }, (_, index) => {
    const min = BigInt(index) * rangeSize;
    return { min, max: min + rangeSize - 1n, stats: share };
  });
}

function parseTargetBytes(text: string): number {
  const bytes = text === "" ? DEFAULT_TARGET_BYTES : parseByteSize(text);
  if (bytes === undefined || bytes <= 0) {
    throw new BadRequest("targetBytesPerShard must be a positive value");
  }
  return bytes;
}

function encodeShard({ min, max, stats }: SizedShard): string {
  const { streams, chunks, bytes, entries } = stats;
  const json = JSON.stringify({ streams, chunks, bytes, entries });
  return `{"bounds":{"min":${min},"max":${max}},"stats":${json}}`;
}
