/** The call of rpc/snapshot.ts on an ingester: its lines for one metric query, as they were when that began. */
import { BufferLoan } from "../../bytes/spare.ts";
import { ascending } from "../../chunk/sort.ts";
import { Pacer } from "../../concurrency/pacer.ts";
import { encodePush } from "../../distributor/encode-proto.ts";
import { printLabels } from "../../labels/labels.ts";
import { parseLogQuery } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { StreamSpans, StreamWindow } from "../../ports/log-source.ts";
import type { ServedCall } from "../../ports/rpc.ts";
import { aggregateWindows, type PushdownOptions } from "../../query/exchange/pushdown-server.ts";
import { BlockDecoder } from "../../query/scan/block-decoder.ts";
import { inWholeMs, type ScanBounds } from "../../query/scan/scan-order.ts";
import type { DraftOf, MessageOf } from "../../rpc/message.ts";
import { MESSAGE_BYTES, type SNAPSHOT_ANSWER, type SNAPSHOT_QUESTION } from "../../rpc/snapshot.ts";
import { inShards } from "../../store/index/shard.ts";
import { tenantOfCall } from "../caller.ts";
import { withinKeepalive } from "../keepalive.ts";
import { cutRows, readBlocks } from "./ingester-rows.ts";
import type { MemoryParts } from "./ingester-scope.ts";
import { describeSpans } from "./snapshot-digests.ts";

type Question = MessageOf<typeof SNAPSHOT_QUESTION>;
type Answer = DraftOf<typeof SNAPSHOT_ANSWER>;

/** What a span takes of a message beside its digests. */
const SPAN_BYTES = 50;

/** What an ingester needs beside its lines to read them for a querier. */
export interface SnapshotParts extends Pick<PushdownOptions, "workers" | "memory"> {
  readonly release: string;
  readonly codecs: Codecs;
}

interface Snapshot extends MemoryParts, SnapshotParts {
  readonly streams: readonly StreamSpans[];
  readonly signal: AbortSignal;
}

export async function* serveSnapshot(
  questions: AsyncGenerator<Question>,
  call: ServedCall,
  parts: MemoryParts & SnapshotParts,
): AsyncGenerator<Answer> {
  const { opening } = ((await questions.next()).value ?? {}) as Partial<Question>;
  if (opening?.release !== parts.release)
    throw new BadRequest(`this ingester is of release ${parts.release}, not ${opening?.release}`);
  const { selector, shards, from, through } = opening;
  const { matchers } = parseLogQuery(selector);
  const [tenant, { signal }, loan] = [tenantOfCall(call), call, new BufferLoan()];
  // The querier's windows reach as far.
  const window = inWholeMs({ low: from, high: through - 1n });
  const select = { tenant, matchers, from: window.low, through: window.high + 1n };
  try {
    const streams = await inShards(parts.source, shards).streams({ ...select, signal, loan });
    const snapshot = { ...parts, streams, signal };
    yield* described(snapshot, window);
    const memoryBytesMax = parts.limits.of(tenant).maxQueryMemoryBytes;
    let windows: StreamWindow[] = [];
    for await (const { work, isLast, ...question } of questions) {
      windows = windows.concat(question.windows as readonly StreamWindow[]);
      if (!isLast) continue;
      const answers =
        work.length > 0
          ? inPieces(aggregateWindows(work, windows, { ...snapshot, memoryBytesMax }))
          : rowsIn(windows, snapshot);
      yield* withKeepalives(answers, parts.clock);
      yield { isLast: true };
      windows = [];
    }
  } finally {
    loan.end();
  }
}

async function* described(snapshot: Snapshot, window: ScanBounds): AsyncGenerator<Answer> {
  const pacer = new Pacer(snapshot.clock, snapshot.signal);
  const digesting = { window, pacer, texts: new BlockDecoder(snapshot, []) };
  let streams: NonNullable<Answer["streams"]>[number][] = [];
  let bytes = 0;
  for (const { stream, spans: own } of snapshot.streams) {
    const [labels, spans] = [printLabels(stream.labels), await describeSpans(own, digesting)];
    streams.push({ labels, spans });
    bytes += spans.reduce((sum, { digests }) => sum + SPAN_BYTES + digests!.length, labels.length);
    await pacer.step();
    if (bytes < MESSAGE_BYTES) continue;
    yield { streams };
    [streams, bytes] = [[], 0];
  }
  yield { streams, isLast: true };
}

async function* inPieces(collecting: Promise<Uint8Array>): AsyncGenerator<Answer> {
  const result = await collecting;
  for (let at = 0; at < result.length; at += MESSAGE_BYTES)
    yield { result: result.subarray(at, at + MESSAGE_BYTES) };
}

async function* rowsIn(windows: readonly StreamWindow[], { streams, clock, signal }: Snapshot) {
  const pacer = new Pacer(clock, signal);
  for (const [window, { stream, minTime, maxTime }] of windows.entries()) {
    const bounds = { from: minTime, through: maxTime + 1n };
    for await (const { block, range } of readBlocks(streams[stream]!.spans, bounds, pacer)) {
      for (const { rows } of cutRows(block, ascending(range.end).subarray(range.first)))
        yield { window, rows: encodePush([{ labels: [], labelText: "{}", rows }]) };
    }
  }
}

/** Inserts empty responses while the next one is not ready. */
async function* withKeepalives(responses: AsyncGenerator<Answer>, clock: Clock) {
  for (let next = responses.next(); ; ) {
    const ready = await withinKeepalive(next, clock);
    if (ready?.done) return;
    yield ready?.value ?? {};
    if (ready !== undefined) next = responses.next();
  }
}
