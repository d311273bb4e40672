/** `Querier/QuerySample` on an ingester: the samples of a range aggregation in batches, in time order. */
import { utf8 } from "../../bytes/text.ts";
import { ByteWriter } from "../../bytes/writer.ts";
import { xxhash64 } from "../../bytes/xxhash64.ts";
import { pushGrouping } from "../../logql/stages/extract.ts";
import type { Expr, RangeAggregation } from "../../logql/syntax/ast.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import { newScanStats } from "../../model/stats.ts";
import type { ServedCall } from "../../ports/rpc.ts";
import type { OrderedSample } from "../../query/operators/ordered-rows.ts";
import { orderedSamples } from "../../query/operators/ordered-rows.ts";
import type { SAMPLE_QUERY_REQUEST, SAMPLE_QUERY_RESPONSE } from "../../rpc/logproto.ts";
import type { DraftOf, MessageOf } from "../../rpc/message.ts";
import { type MemoryParts, scopeOfRequest } from "./ingester-scope.ts";
import { DeltaStats } from "./ingester-stats.ts";

type Request = MessageOf<typeof SAMPLE_QUERY_REQUEST>;
type Response = DraftOf<typeof SAMPLE_QUERY_RESPONSE>;

/** Samples that Loki's ingesters send at once. */
const BATCH_SAMPLES = 512;

export async function* samplesOf(
  request: Request,
  call: ServedCall,
  parts: MemoryParts,
): AsyncGenerator<Response> {
  const aggregation = aggregationOf(parseQuery(request.selector));
  const { start: from = 0n, end: through = 0n } = request;
  const { scanner } = scopeOfRequest(request, call, parts);
  const stats = newScanStats();
  const context = { ...parts, scanner, stats, signal: call.signal };
  const delta = new DeltaStats(stats);
  // Ingesters of one cluster must hash alike, or who merges them counts each line twice.
  const hasPlan = request.plan.length > 0;
  const hashOf = (parts.hashesLabels?.(hasPlan) ?? hasPlan) ? hashWithLabels : hashOfLine;
  let batch = new Batch(hashOf);
  for await (const sample of orderedSamples(aggregation, { from, through }, context)) {
    batch.add(sample);
    if (batch.size < BATCH_SAMPLES) continue;
    yield { series: batch.series(), stats: delta.next(0) };
    batch = new Batch(hashOf);
  }
  if (batch.size > 0) yield { series: batch.series(), stats: delta.next(0) };
  yield { stats: delta.next(0) };
}

/** The aggregation over the lines. The grouping of a sum around it is in it where that changes nothing. */
function aggregationOf(expr: Expr): RangeAggregation {
  if (expr.kind === "range") return expr;
  if (expr.kind === "vector-aggregation") return pushGrouping(expr) ?? aggregationOf(expr.inner);
  throw new BadRequest("only a range aggregation, or an aggregation of one, has samples");
}

type Hash = (labels: string, line: Uint8Array) => bigint;

function hashOfLine(_: string, line: Uint8Array): bigint {
  return xxhash64(line);
}

const out = new ByteWriter(1024);
const COLON = utf8(":");

/** The hash of Loki 3.6 and later. */
function hashWithLabels(labels: string, line: Uint8Array): bigint {
  out.reset();
  out.text(labels);
  out.raw(COLON);
  out.raw(line);
  return xxhash64(out.view());
}

interface Group {
  readonly labels: string;
  readonly streamHash: bigint;
  readonly samples: { timestamp: bigint; value: number; hash: bigint }[];
}

class Batch {
  size = 0;
  readonly #hashOf: Hash;
  readonly #groups = new Map<string, Group>();

  constructor(hashOf: Hash) {
    this.#hashOf = hashOf;
  }

  add({ time, value, labels, stream, line }: OrderedSample): void {
    const key = `${stream.fingerprint} ${labels.key}`;
    let group = this.#groups.get(key);
    if (group === undefined) {
      group = { labels: labels.key, streamHash: stream.fingerprint, samples: [] };
      this.#groups.set(key, group);
    }
    group.samples.push({ timestamp: time, value, hash: this.#hashOf(labels.key, line) });
    this.size++;
  }

  series(): Group[] {
    return [...this.#groups.values()];
  }
}
