/** `Querier/Tail` on an ingester: lines as they are pushed, one message a stream and push. The past is the querier's to ask for. */

import { printLabels } from "../../labels/labels.ts";
import { parseLogQuery } from "../../logql/syntax/parse.ts";
import type { ServedCall } from "../../ports/rpc.ts";
import { LinePipeline } from "../../query/operators/pipeline.ts";
import type { Follow } from "../../query/tail.ts";
import type { TAIL_REQUEST, TAIL_RESPONSE } from "../../rpc/logproto.ts";
import type { DraftOf, MessageOf } from "../../rpc/message.ts";
import { tenantOfCall } from "../caller.ts";
import { streamsOf } from "./ingester-lines.ts";
import type { MemoryParts } from "./ingester-scope.ts";

export async function* tailOf(
  { query }: MessageOf<typeof TAIL_REQUEST>,
  call: ServedCall,
  { follow, search, clock }: Pick<MemoryParts, "search" | "clock"> & { readonly follow: Follow },
): AsyncGenerator<DraftOf<typeof TAIL_RESPONSE>> {
  const { signal } = call;
  const expr = parseLogQuery(query);
  const pipeline = new LinePipeline(expr, { search, clock, signal });
  const follower = follow(tenantOfCall(call), expr.matchers);
  try {
    while (!signal.aborted) {
      await follower.wait(signal);
      const { rows, dropped } = follower.take();
      const droppedStreams = dropped.map(({ stream, time }) => {
        return { from: time, to: time, labels: printLabels(stream.labels) };
      });
      if (droppedStreams.length > 0) yield { droppedStreams };
      for (const { stream, block } of rows) {
        const survivors = await pipeline.run({ stream, block });
        const lines = Array.from({ length: survivors.count }, (_, index) => {
          const [time, line] = [survivors.time(index), survivors.line(index)];
          return { time, line, labels: survivors.labelsOf(index), stream };
        });
        for (const found of streamsOf(lines)) yield { stream: found };
      }
    }
  } finally {
    follower.close();
  }
}
