/**
 * The `loki_push_api` handler: accepts Loki pushes, raw lines and OTLP, and responds once the lines
 * are queued.
 */

import { LineBounds } from "../../analysis/logfile/line-splitter.ts";
import { decompressBody, openBody, openOtlpBody, type PushBody } from "../../ingest/codec/body.ts";
import { compileOtlpRules } from "../../ingest/codec/otlp-rules.ts";
import { OtlpStreamsBuilder } from "../../ingest/codec/otlp-streams.ts";
import { IDEMPOTENCY_HEADER, IdempotencyCache } from "../../ingest/distributor/idempotency.ts";
import { rawText } from "../../lib/bytes/raw-text.ts";
import { release } from "../../lib/bytes/release.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { runStepsPaced } from "../../lib/concurrency/steps.ts";
import { parsePushedLabels } from "../../lib/labels/parse-labels.ts";
import type { Block } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { Meter } from "../../ports/meter.ts";
import { textResponse, toHttpError } from "../../server/http/errors.ts";
import { InflightPushLimiter } from "../../server/http/inflight-push-limiter.ts";
import { withPushBody } from "../../server/http/read-push.ts";
import { getRowPairs, pairsToStrings } from "../../storage/chunk/deduplicate.ts";
import type { ScrapeConfig } from "../config/config.ts";
import { asMillis } from "../config/values.ts";
import { Entry } from "../entry.ts";
import type { EntryProcessor, Job } from "../processor.ts";
import { relabelEntry } from "../target.ts";

export interface ReceiverOptions {
  readonly job: Job;
  readonly scrape: ScrapeConfig;
  readonly processor: EntryProcessor;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly meter: Meter;
}

interface ReceivedStream {
  readonly labels: Labels;
  /** The stream's lines. `times` is empty for the raw endpoint, which receives no timestamps. */
  readonly rows: Block;
}

const MAX_BODY_BYTES = 32 << 20;
const NEWLINE = 10;

type Decode = (body: PushBody, options: ReceiverOptions) => Promise<readonly ReceivedStream[]>;

const DECODERS: ReadonlyMap<string, Decode> = new Map([
  ["/loki/api/v1/push", decodePush],
  ["/api/prom/push", decodePush],
  ["/promtail/api/v1/raw", decodeRaw],
  ["/otlp/v1/logs", decodeOtlp],
  ["/v1/logs", decodeOtlp],
]);

export function pushReceiver(
  options: ReceiverOptions,
): (request: Request, path: string) => Promise<Response> {
  const { job, scrape, processor, clock, meter } = options;
  const readTimeoutMs = asMillis(scrape.pushApi?.settings["server.http_server_read_timeout"]);
  const limiter = new InflightPushLimiter({ maxPushes: 1000, maxBytes: 2 * MAX_BODY_BYTES, meter });
  const context = {
    limiter,
    clock,
    settings: { maxPushBytes: MAX_BODY_BYTES, readTimeoutMs },
  };
  const deduplicator = new IdempotencyCache(meter);
  return async (request, path) => {
    if (path === "/ready") return new Response("ready");
    const decode = DECODERS.get(path);
    if (decode === undefined) return textResponse(404, "404 page not found");
    if (request.method !== "POST")
      return new Response(null, { status: 405, headers: { Allow: "POST" } });
    const id = request.headers.get(IDEMPOTENCY_HEADER);
    try {
      await withPushBody(request, context, (body) =>
        deduplicator.once({ tenant: SINGLE_TENANT, id, bytes: body.bytes }, async () => {
          const streams = await decode(body, options);
          requireLabels(streams, scrape);
          await processor.waitForCapacity(job, request.signal);
          processor.processPush(job, createEntries(streams, options));
          if (!(await processor.sync())) throw new Unavailable("the agent is stopping");
        }),
      );
      return new Response(null, { status: 204 });
    } catch (error) {
      const { status, text } = toHttpError(error);
      // Report a 500 as 503, because OTLP exporters do not retry a 500.
      return textResponse(status === 500 ? 503 : status, text);
    }
  };
}

/** Rejects a stream without labels, unless static labels or relabelling could add some. */
function requireLabels(streams: readonly ReceivedStream[], scrape: ScrapeConfig): void {
  const mayAddLabels = scrape.pushApi?.labels.length !== 0 || scrape.relabel.length > 0;
  if (!mayAddLabels && streams.some(({ labels }) => labels.length === 0))
    throw new BadRequest("at least one label pair is required per stream (loki_push_api.labels)");
}

function* createEntries(
  streams: readonly ReceivedStream[],
  { scrape, processor }: ReceiverOptions,
): Generator<Entry> {
  const { labels: staticLabels, settings } = scrape.pushApi!;
  for (const { labels: streamLabels, rows } of streams) {
    const labels = relabelEntry(new Map([...streamLabels, ...staticLabels]), scrape.relabel);
    if (labels === undefined) continue;
    const times = settings["use_incoming_timestamp"] === true ? rows.times : [];
    const now = processor.nextTimestamp(rows.rows);
    for (let row = 0; row < rows.rows; row++) {
      const line = rawText(rows.text.subarray(rows.starts[row], rows.ends[row]));
      const entry = new Entry(labels, now + BigInt(row), line);
      entry.time = times[row] ?? entry.time;
      const namesAndValues = pairsToStrings(getRowPairs(rows.metadata, row));
      if (namesAndValues.length > 0)
        entry.metadata = namesAndValues.flatMap((name, index): Label[] =>
          index % 2 ? [] : [[name, namesAndValues[index + 1]!]],
        );
      yield entry;
    }
  }
}

async function decodePush(
  body: PushBody,
  { codecs, clock }: ReceiverOptions,
): Promise<ReceivedStream[]> {
  const { steps, protobuf } = await openBody(body, codecs, MAX_BODY_BYTES);
  if (protobuf !== undefined) release(protobuf.compressed);
  const streams = await runStepsPaced(steps, new Pacer(clock, undefined, "ingest"));
  return streams.map(({ labelText, rows }) => ({ labels: parsePushedLabels(labelText), rows }));
}

async function decodeOtlp(
  body: PushBody,
  { codecs, clock }: ReceiverOptions,
): Promise<ReceivedStream[]> {
  // Only a server counts that cache against its memory and evicts from it.
  const streams = new OtlpStreamsBuilder(compileOtlpRules(DEFAULT_LIMITS.otlp), clock.now(), {
    cachesResources: false,
  });
  const { steps } = await openOtlpBody(body, streams, codecs, MAX_BODY_BYTES);
  await runStepsPaced(steps, new Pacer(clock, undefined, "ingest"));
  return streams.take().map(({ labels, rows }) => ({
    labels: labels.length > 0 ? labels : [["service_name", "unknown_service"]],
    rows,
  }));
}

async function decodeRaw(body: PushBody, { codecs }: ReceiverOptions): Promise<ReceivedStream[]> {
  const isCompressed = body.contentEncoding === "gzip";
  const text = isCompressed ? await decompressBody(body, codecs, MAX_BODY_BYTES) : body.bytes;
  const bounds = new LineBounds();
  for (let start = 0, end = 0; start < text.length; start = end + 1) {
    end = text.indexOf(NEWLINE, start);
    if (end < 0) end = text.length;
    if (end > start) bounds.add(text, start, end);
  }
  const { starts, ends, count: rows } = bounds;
  return [{ labels: [], rows: { rows, times: new BigInt64Array(0), text, starts, ends } }];
}
