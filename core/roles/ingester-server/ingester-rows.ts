/**
 * `Querier/Query` for a querier that puts lines in order itself, as ours do: the same messages, but block by block as memory
 * has them, and without a string being made. Loki's ingesters do not know the wish, and send the same lines one by one.
 */

import { rowsWithin } from "../../chunk/merge.ts";
import { pickRows } from "../../chunk/sort.ts";
import { Pacer } from "../../concurrency/pacer.ts";
import { encodePush } from "../../distributor/encode-proto.ts";
import { printLabels } from "../../labels/labels.ts";
import type { LogExpr } from "../../logql/syntax/ast.ts";
import { parseLogQuery } from "../../logql/syntax/parse.ts";
import type { Block, StreamBlock } from "../../model/block.ts";
import type { PushStream } from "../../model/push.ts";
import type { LogSource, Select } from "../../ports/log-source.ts";
import type { ServedCall } from "../../ports/rpc.ts";
import { LinePipeline } from "../../query/operators/pipeline.ts";
import { decodeMessage } from "../../query/plan/message.ts";
import type { QUERY_REQUEST } from "../../rpc/logproto.ts";
import type { MessageOf } from "../../rpc/message.ts";
import { MESSAGE_BYTES } from "../../rpc/snapshot.ts";
import { tenantOfCall } from "../caller.ts";
import { AS_PUSHED } from "../ingester-client/sent-streams.ts";
import { type MemoryParts, scopeOfRequest } from "./ingester-scope.ts";

/** What an entry, and a pair of its metadata, take beside their texts. */
const [ENTRY_BYTES, PAIR_BYTES] = [20, 6];

/** Encoded answers, with all rows that the stages of the query let through. */
export async function* rowsOf(
  request: MessageOf<typeof QUERY_REQUEST>,
  call: ServedCall,
  parts: MemoryParts & { readonly release: string | undefined },
): AsyncGenerator<Uint8Array> {
  const { search, clock } = parts;
  const { selector, reader } = request;
  const named = parseLogQuery(selector);
  const isOurs = reader !== undefined && reader.release === parts.release;
  const expr = isOurs ? decodeMessage<LogExpr>(reader.log) : named;
  const pipeline = new LinePipeline(expr, { search, clock, signal: call.signal });
  const pacer = new Pacer(clock, call.signal);
  const { start: from = 0n, end: through = 0n } = request;
  const { source } = scopeOfRequest(request, call, parts);
  const asked = {
    tenant: tenantOfCall(call),
    matchers: named.matchers,
    from,
    through,
    signal: call.signal,
  };
  let waiting: PushStream[] = [];
  let bytes = 0;
  for await (const { stream, block } of blocksOf(source, asked, pacer)) {
    const within = rowsWithin(block, from, through);
    const rows = (await pipeline.run({ stream, block }, within)).rows.slice();
    const { labels } = stream;
    for (let first = 0, end = 0; first < rows.length; first = end) {
      const labelText = printLabels(labels) + AS_PUSHED;
      bytes += labelText.length;
      do bytes += sizeOfRow(block, rows[end++]!);
      while (end < rows.length && bytes < MESSAGE_BYTES);
      waiting.push({ labels, labelText, rows: pickRows(block, rows.subarray(first, end)) });
      if (bytes < MESSAGE_BYTES) continue;
      yield encodePush(waiting);
      [waiting, bytes] = [[], 0];
    }
  }
  if (waiting.length > 0) yield encodePush(waiting);
}

async function* blocksOf(
  source: LogSource,
  select: Select,
  pacer: Pacer,
): AsyncGenerator<StreamBlock> {
  for (const { stream, spans } of await source.streams(select)) {
    for (const handle of (await Promise.all(spans.map((span) => span.open()))).flat()) {
      if (handle.maxTime < select.from || handle.minTime >= select.through) continue;
      await pacer.step();
      yield { stream, block: await handle.read() };
    }
  }
}

/** About what it takes of a message. */
export function sizeOfRow({ starts, ends, metadata }: Block, row: number): number {
  let bytes = ENTRY_BYTES + ends[row]! - starts[row]!;
  if (metadata === undefined) return bytes;
  const { symbols, firsts, pairs } = metadata;
  for (let at = 2 * firsts[row]!; at < 2 * firsts[row + 1]!; at++)
    bytes += PAIR_BYTES / 2 + (symbols[pairs[at]!]?.length ?? 0);
  return bytes;
}
