/**
 * `lokits rules backfill`: evaluates recording rules over past data from a server or a bucket. The
 * time range is split into windows, with one query per rule and window. The samples are printed as
 * OpenMetrics, or sent to the --remote-write endpoint.
 */

import type { ArgsDef } from "citty";
import { backoffMs } from "../../../core/lib/concurrency/backoff.ts";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import type { MatrixSeries } from "../../../core/model/result.ts";
import { msToNs, nsToMs, nsToMsCeil } from "../../../core/model/time.ts";
import type { Point } from "../../../core/ruler/evaluation/context.ts";
import { resolveRules } from "../../../core/ruler/rules/group.ts";
import { deliver, type Endpoint, parseEndpoint } from "../../../core/ruler/send/endpoint.ts";
import {
  encodeWriteRequest,
  WRITE_HEADERS,
} from "../../../core/ruler/send/remote-write-request.ts";
import {
  type BackfillRange,
  evaluateRange,
  formatOpenMetrics,
  type Recording,
  splitRange,
} from "../../../core/ruler/tools/backfill.ts";
import { CLIENT_ARGS, GLOBAL_ARGS } from "../../client/client-flags.ts";
import { runtime } from "../../platform/runtime.ts";
import { openRemoteSource } from "../../query/remote-source.ts";
import { buildUnlimitedQuery } from "../../query/user-query.ts";
import { rulerNetwork } from "../../server/ruler/ruler-network.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { Output } from "../../terminal/output.ts";
import { Progress } from "../../terminal/progress.ts";
import { parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { defineFlagCommand } from "../define-command.ts";
import { parseRemoteLocation, STORE_ARGS, TIME_RANGE_ARGS } from "../query/query-flags.ts";
import { FILES_ARG, INTERVAL_ARG, parseIntervalMs, readValidRuleFiles } from "./rule-files.ts";

const args: ArgsDef = {
  files: FILES_ARG,
  ...TIME_RANGE_ARGS,
  interval: INTERVAL_ARG,
  "remote-write": {
    type: "string",
    valueHint: "URL",
    description: "Send samples to this URL instead of printing them; it may include credentials",
  },
  "remote-write-token-file": {
    type: "string",
    valueHint: "FILE",
    description: "File with the bearer token for --remote-write",
  },
  ...STORE_ARGS,
  ...CLIENT_ARGS,
  quiet: GLOBAL_ARGS["quiet"]!,
  timezone: GLOBAL_ARGS["timezone"]!,
};

export const command = defineFlagCommand({
  description: `Evaluate recording rules on past logs, as OpenMetrics or remote write

Examples:
  lokits rules backfill shop.yaml --from 2026-11-01 --to 2026-11-08 > shop.om
  lokits rules backfill shop.yaml --since 1h --remote-write http://localhost:9090/api/v1/write`,
  args,
  run,
});

const MAX_STEPS_PER_QUERY = 5000;
const DAY_MS = 86_400_000;
/**
 * Prometheus rejects a sample that is more than an hour older than its newest one. All rules are
 * therefore sent for one window of at most this length before the next window starts.
 */
const REMOTE_WRITE_WINDOW_MS = 1_800_000;

async function run(flags: Flags): Promise<number> {
  const now = runtime.clock.now();
  const { start, end = now } = parseTimeRangeFlags(flags, now);
  if (start === undefined) throw new UsageError("--from or --since is required");
  const fullRange = { firstMs: nsToMsCeil(start), lastMs: nsToMs(end) };
  const remoteWrite = createRemoteWriter(flags);
  const recordings = await loadRecordingRules(flags);
  const windowMs = recordings.reduce(
    (ms, { intervalMs }) => Math.min(ms, intervalMs * MAX_STEPS_PER_QUERY),
    remoteWrite ? REMOTE_WRITE_WINDOW_MS : DAY_MS,
  );
  const ranges = [...splitRange(fullRange, windowMs)];
  const source = await openRemoteSource(parseRemoteLocation(flags));
  const progress = new Progress("backfill", {
    quiet: flags.isEnabled("quiet"),
    unit: "samples",
    showsRate: false,
  });
  let samples = 0;

  async function* evaluate(selected: readonly Recording[], windows: readonly BackfillRange[]) {
    for (const range of windows) {
      for (const recording of selected) yield* await evaluateRule(recording, range);
    }
  }

  async function evaluateRule(recording: Recording, range: BackfillRange) {
    const series = await evaluateRange(recording, range, async ({ query, stepMs, ...window }) => {
      const response = await source.runQuery({
        ...buildUnlimitedQuery(query, window),
        step: msToNs(stepMs),
      });
      if (response.kind !== "metric") throw new Error("the rule is not a metric query");
      for (const note of response.diagnostics.warnings) console.error(`warning: ${note}`);
      return response.result;
    }).catch((cause) => {
      throw new Error(
        `${recording.rule.record} from ${new Date(range.firstMs).toISOString()}: ${cause.message}`,
        { cause },
      );
    });
    const count = series.reduce((sum, { values }) => sum + values.length, 0);
    samples += count;
    // The bar advances by query, so each query is counted as one byte.
    progress.add({ bytes: 1, items: count, totalBytes: ranges.length * recordings.length });
    return series;
  }

  try {
    if (remoteWrite !== undefined)
      for (const range of ranges) await remoteWrite(evaluate(recordings, [range]));
    else await printMetrics(recordings, (selected) => evaluate(selected, ranges));
  } finally {
    progress.done();
  }
  if (!flags.isEnabled("quiet"))
    console.error(`${pluralize(samples, "sample")} of ${pluralize(recordings.length, "rule")}`);
  return 0;
}

async function printMetrics(
  all: readonly Recording[],
  evaluate: (selected: Recording[]) => AsyncIterable<MatrixSeries>,
): Promise<void> {
  const output = new Output();
  // OpenMetrics requires all samples of one metric name to be adjacent.
  for (const name of new Set(all.map(({ rule }) => rule.record))) {
    const series = evaluate(all.filter(({ rule }) => rule.record === name));
    for await (const text of formatOpenMetrics(series)) await output.text(text);
  }
  await output.line("# EOF");
  await output.flush();
}

async function loadRecordingRules(flags: Flags): Promise<Recording[]> {
  const defaultIntervalMs = parseIntervalMs(flags);
  const recordings = (await readValidRuleFiles(flags.positionals))
    .flatMap(({ groups }) => groups)
    .flatMap((group) =>
      resolveRules(group).map((rule) => ({
        rule,
        intervalMs: group.intervalMs || defaultIntervalMs,
      })),
    )
    // Alerting rules have an empty `record`.
    .filter(({ rule }) => rule.record !== "");
  if (recordings.length === 0) throw new Error("the files have no recording rules");
  return recordings;
}

const MAX_SAMPLES_PER_WRITE = 2000;
const MAX_WRITE_ATTEMPTS = 5;

/**
 * Returns a function that sends series in batches with retries, or undefined if --remote-write is
 * not set.
 */
function createRemoteWriter(
  flags: Flags,
): ((series: AsyncIterable<MatrixSeries>) => Promise<void>) | undefined {
  if (flags.text("remote-write") === undefined) return undefined;
  const endpoint = parseEndpointFlags(flags);
  const network = rulerNetwork();
  const tenant = flags.text("org-id");
  const headers = { ...WRITE_HEADERS, ...(tenant && { "x-scope-orgid": tenant }) };
  const send = async (points: readonly Point[]) => {
    const request = {
      headers,
      body: encodeWriteRequest(points),
      signal: new AbortController().signal,
    };
    for (let attempt = 1; ; attempt++) {
      const failure = await deliver(endpoint, request, network);
      if (failure === undefined) return;
      const hint = /out of (bounds|order)|too old/.test(failure.text)
        ? "; Prometheus accepts old samples only within its out_of_order_time_window"
        : "";
      if (!failure.isRetryable || attempt === MAX_WRITE_ATTEMPTS)
        throw new Error(
          `remote write at ${new Date(points[0]!.timeMs).toISOString()}: ${failure.text}${hint}`,
        );
      await network.clock.sleep(backoffMs({ minMs: 250 }, attempt));
    }
  };
  return async (series) => {
    const points: Point[] = [];
    for await (const { labels, times, values } of series) {
      points.push(...times.map((timeMs, index) => ({ labels, timeMs, value: values[index]! })));
      while (points.length >= MAX_SAMPLES_PER_WRITE)
        await send(points.splice(0, MAX_SAMPLES_PER_WRITE));
    }
    if (points.length > 0) await send(points);
  };
}

function parseEndpointFlags(flags: Flags): Endpoint {
  const http = { bearer_token_file: flags.text("remote-write-token-file") ?? "" };
  try {
    return parseEndpoint(flags.text("remote-write")!, { http, timeoutMs: 30_000 });
  } catch (error) {
    throw new UsageError(`--remote-write: ${(error as Error).message}`);
  }
}
