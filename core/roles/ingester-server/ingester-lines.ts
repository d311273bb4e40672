/** `Querier/Query` on an ingester: the lines of a log query in batches, in the direction asked for. */
import type { LogExpr } from "../../logql/syntax/ast.ts";
import { parseLogQuery } from "../../logql/syntax/parse.ts";
import type { Labels } from "../../model/labels.ts";
import { newScanStats } from "../../model/stats.ts";
import type { Direction } from "../../ports/query-service.ts";
import type { ServedCall } from "../../ports/rpc.ts";
import { LogQuery } from "../../query/operators/log-query.ts";
import type { OrderedLine } from "../../query/operators/ordered-rows.ts";
import { logPlan } from "../../query/plan/plan.ts";
import { DIRECTIONS, type QUERY_REQUEST, type QUERY_RESPONSE } from "../../rpc/logproto.ts";
import type { DraftOf, MessageOf } from "../../rpc/message.ts";
import { type MemoryParts, scopeOfRequest } from "./ingester-scope.ts";
import { DeltaStats } from "./ingester-stats.ts";

type Request = MessageOf<typeof QUERY_REQUEST>;
type Response = DraftOf<typeof QUERY_RESPONSE>;

/** Entries that Loki's ingesters send at once. */
const BATCH_ENTRIES = 128;

export async function* linesOf(
  request: Request,
  call: ServedCall,
  parts: MemoryParts,
): AsyncGenerator<Response> {
  const expr: LogExpr = parseLogQuery(request.selector);
  const { start = 0n, end = 0n } = request;
  const limit = request.limit === 0 ? Number.POSITIVE_INFINITY : request.limit;
  const direction: Direction = request.direction === DIRECTIONS.forward ? "forward" : "backward";
  const { scanner, limits } = scopeOfRequest(request, call, parts);
  const params = { start, end, step: 1n, interval: 0n, limit, direction, instant: false, limits };
  const stats = newScanStats();
  const context = { ...parts, scanner, stats, signal: call.signal };
  const delta = new DeltaStats(stats);
  let sent = 0;
  const pending: OrderedLine[] = [];
  const send = (): Response => {
    const batch = pending.splice(0, BATCH_ENTRIES);
    sent += batch.length;
    return { streams: streamsOf(batch), stats: delta.next(batch.length) };
  };
  const query = new LogQuery(logPlan(expr, params), limits, context, { ignoresRest: true });
  for await (const lines of query.lines()) {
    for (const line of lines) if (pending.push(line) === BATCH_ENTRIES) yield send();
  }
  if (pending.length > 0) yield send();
  // Loki's ingesters look once more for lines unless they have sent as many as were asked for.
  if (sent < limit) yield { stats: delta.next(0) };
}

interface Group {
  readonly labels: string;
  readonly hash: bigint;
  readonly entries: Entry[];
}

interface Entry {
  readonly timestamp: bigint;
  readonly line: string;
  readonly structuredMetadata: readonly Pair[];
  readonly parsed: readonly Pair[];
}

type Pair = { readonly name: string; readonly value: string };

export function streamsOf(lines: readonly OrderedLine[]): Group[] {
  const groups = new Map<string, Group>();
  for (const { time, line, labels, stream } of lines) {
    // Queriers drop copies by the hash, and stages may give two streams the same labels.
    const key = `${stream.fingerprint} ${labels.key}`;
    let group = groups.get(key);
    if (group === undefined) {
      group = { labels: labels.key, hash: stream.fingerprint, entries: [] };
      groups.set(key, group);
    }
    group.entries.push({
      timestamp: time,
      line,
      structuredMetadata: pairsOf(labels.metadata),
      parsed: pairsOf(labels.parsed),
    });
  }
  return [...groups.values()];
}

function pairsOf(labels: Labels): Pair[] {
  return labels.map(([name, value]) => ({ name, value }));
}
