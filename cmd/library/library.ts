/**
 * Implements the public JavaScript API (`import { openBucket } from "lokits"`), which types.d.ts
 * documents. Variables such as LOKI_BEARER_TOKEN are ignored, since they may be meant for another
 * server.
 */

import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import type { TimeContext } from "../../core/analysis/logfile/time-expression.ts";
import { compileSearch } from "../../core/logql/search/translate.ts";
import type { Labels } from "../../core/model/labels.ts";
import { ALL_STREAMS } from "../../core/model/matcher.ts";
import { type QueryResult, resultSeries } from "../../core/model/result.ts";
import { createFileLabel } from "../query/files/file-label.ts";
import { queryInputFiles } from "../query/files/file-query.ts";
import { planFileSearch } from "../query/files/file-search.ts";
import { openFiles as openPlainFiles, wasFullyRead } from "../query/files/input-files.ts";
import { NO_GREP_OPTIONS, searchesAllStreams, searchToLogql } from "../query/grep-to-logql.ts";
import { openRemoteSource, type RemoteLocation } from "../query/remote-source.ts";
import { findSearchAfterQuery, translateForFiles } from "../query/search-syntax.ts";
import {
  buildUnlimitedQuery,
  type QueryResponse,
  type QueryRunner,
  type UserQuery,
} from "../query/user-query.ts";
import { expandAngleSelectors } from "../terminal/angle-selectors.ts";
import { UsageError } from "../terminal/flags.ts";
import { parseDuration, parseTime, parseTimeRange } from "../terminal/time-flags.ts";
import { localZone } from "../terminal/timezone.ts";
import type * as Api from "./types.d.ts";
import type { Line, Series, Time, WindowOptions } from "./types.d.ts";

export async function openBucket(
  address: string,
  { tenant, configFile, onWarning, strict }: Api.BucketOptions = {},
): Promise<Api.Logs> {
  const location = { store: toText(address), config: toText(configFile), tenant: toText(tenant) };
  const open = () =>
    openRemoteSource({ kind: "bucket", ...location }, { isStrict: strict !== false });
  let source = await open();
  return createLogs(async (query) => {
    if (await source.isOutdated?.()) source = await open();
    return await source.runQuery(toRemoteQuery(query));
  }, onWarning);
}

export function openServer(url: string, options: Api.ServerOptions = {}): Api.Logs {
  const { tenant, username, password, bearerToken, headers = {}, onWarning } = options;
  const location: RemoteLocation = {
    kind: "server",
    address: toText(url),
    tenant: toText(tenant),
    username: toText(username),
    password: toText(password),
    bearerToken: toText(bearerToken),
    headers: Object.fromEntries(
      Object.entries(headers).map(([name, value]) => [name.trim(), String(value).trim()]),
    ),
  };
  const isStrict = options.strict !== false;
  return createLogs(
    async (query) =>
      (await openRemoteSource(location, { isStrict })).runQuery(toRemoteQuery(query)),
    onWarning,
  );
}

export function openFiles(
  patterns: string | readonly string[],
  options: Api.FileOptions = {},
): Api.Logs {
  const { labels = {}, timeFormat, multiline, plain, encoding, onWarning = warn } = options;
  const names = [patterns].flat();
  // An empty list would read standard input, which belongs to the host application.
  if (names.length === 0) throw new Error("openFiles() needs at least one file, folder or glob");
  const readOptions = {
    labels: Object.entries(labels).map(([name, value]) => createFileLabel(name, String(value))),
    zone: Intl.DateTimeFormat().resolvedOptions().timeZone,
    layout: timeFormat,
    isMultiline: multiline === true,
    isPlain: plain === true,
    encoding,
    onDisorder: onWarning,
    onNote: () => {},
  };
  const runQuery: QueryRunner = async (request) => {
    const search = findSearchAfterQuery(request.text);
    const text = search === undefined ? request.text : translateForFiles(search);
    const { readMode, adapt } = planFileSearch({ ...request, text });
    // Reopen the files for each query, because they may have grown or been rotated.
    const readErrors: string[] = [];
    const onReadError = (text: string) => {
      onWarning(text);
      readErrors.push(text);
    };
    const files = await openPlainFiles(names, { ...readOptions, ...readMode, onReadError });
    for (const { formatWarning } of files.inputs)
      if (formatWarning !== undefined && !readMode.isTextSearch) onWarning(formatWarning);
    const response = await queryInputFiles(adapt(files), files, {
      ...readOptions,
      numbered: false,
    });
    if (options.strict === false) return response;
    return checkAtEnd(response, () => {
      if (!wasFullyRead(files))
        throw new Error(`the result is incomplete: ${readErrors.join("; ")}`);
    });
  };
  return createLogs(runQuery, onWarning);
}

/** Calls `check` once the whole result has been read. */
function checkAtEnd(response: QueryResponse, check: () => void): QueryResponse {
  if (response.kind !== "lines") {
    check();
    return response;
  }
  const { lines } = response;
  async function* readAndCheck() {
    yield* lines;
    check();
  }
  return { ...response, lines: readAndCheck() };
}

/** As in `lokits query`, words after a selector are a search, and other text is literal. */
function toRemoteQuery(query: UserQuery): UserQuery {
  const { text } = query;
  const search = findSearchAfterQuery(text);
  if (search !== undefined) return { ...query, text: compileSearch(search) };
  if (!searchesAllStreams(text, NO_GREP_OPTIONS)) return query;
  return { ...query, text: searchToLogql(text, ALL_STREAMS, NO_GREP_OPTIONS) };
}

function createLogs(runQuery: QueryRunner, onWarning: OnWarning = warn): Api.Logs {
  return {
    async *lines(query, options = {}) {
      yield* extractLines(await runQuery(buildLogQuery(query, options)), onWarning);
    },
    series: async (query, options = {}) =>
      extractSeries(await runQuery(buildMetricQuery(query, options)), onWarning),
  };
}

function warn(text: string): void {
  console.error(`lokits: ${text}`);
}

// Converts the library's options to queries. Invalid options throw the errors of `lokits query`.

function buildLogQuery(
  text: string,
  { limit = 0, direction = "forward", ...window }: Api.LinesOptions,
): UserQuery {
  const maxLines = Number(limit);
  if (!Number.isInteger(maxLines) || maxLines < 0)
    throw new UsageError(`--limit is "${limit}", want a whole number of at least 0`);
  if (direction !== "forward" && direction !== "backward")
    throw new UsageError(`direction is "${direction}", want forward or backward`);
  return { ...buildQuery(text, window), direction, limit: maxLines || Number.POSITIVE_INFINITY };
}

function buildMetricQuery(text: string, options: Api.SeriesOptions): UserQuery {
  const step = toText(options.step);
  const at = toText(options.at);
  return {
    ...buildQuery(text, options),
    // With a limit, a query that only the server can parse is not assumed to return lines.
    limit: 30,
    step: step === undefined ? undefined : parseDuration("step", step),
    instantTime: at === undefined ? undefined : parseTime("now", at, getTimeContext()),
  };
}

function buildQuery(text: string, { from, to, since }: WindowOptions): UserQuery {
  const range = { from: toText(from), to: toText(to), since: toText(since) };
  const window = parseTimeRange(range, getTimeContext());
  return { ...buildUnlimitedQuery(expandAngleSelectors(text), window), categorize: false };
}

function getTimeContext(): TimeContext {
  return { zone: localZone(), now: systemClock.now(), prefersPast: true };
}

/** An empty option counts as unset, since options often come from environment variables. */
function toText(value: Time | undefined): string | undefined {
  return value instanceof Date ? value.toISOString() : String(value ?? "") || undefined;
}

// Converts query responses to the library's public types.

type OnWarning = (text: string) => void;

async function* extractLines(
  response: QueryResponse,
  onWarning: OnWarning,
): AsyncGenerator<Line, void> {
  if (response.kind !== "lines") {
    throw new Error("this is a metric query; use series()");
  }
  // Lines of one stream share a label set, so each set is converted only once.
  const cache = new WeakMap<Labels, Readonly<Record<string, string>>>();
  for await (const batch of response.lines) {
    for (const { time, labels, line } of batch) {
      let record = cache.get(labels);
      if (record === undefined) {
        record = Object.freeze(Object.fromEntries(labels));
        cache.set(labels, record);
      }
      yield { time: toDate(time), timeNs: time, labels: record, line };
    }
  }
  for (const warning of response.diagnostics.warnings) onWarning(warning);
}

function extractSeries(response: QueryResponse, onWarning: OnWarning): Series[] {
  if (response.kind !== "metric") throw new Error("this is a log query; use lines()");
  for (const warning of response.diagnostics.warnings) onWarning(warning);
  return toSeries(response.result);
}

function toSeries(result: Exclude<QueryResult, { kind: "streams" }>): Series[] {
  return resultSeries(result).map(({ labels, times, values }) => ({
    labels: Object.fromEntries(labels),
    points: times.map((timeMs, index) => ({ time: new Date(timeMs), value: values[index]! })),
  }));
}

function toDate(time: bigint): Date {
  return new Date(Number(time / 1_000_000n));
}
