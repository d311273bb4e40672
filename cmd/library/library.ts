/**
 * Implements the public JavaScript API (`import { openBucket } from "lokits"`), which types.d.ts
 * documents. Options are converted to CLI flags, so that the library shares the code of `lokits
 * query`.
 */

import type { Labels } from "../../core/model/labels.ts";
import type { QueryResult } from "../../core/model/result.ts";
import { openBucketForQueries } from "../cli/query/bucket.ts";
import { queryInputFiles } from "../cli/query/file-query.ts";
import { searchToLogql } from "../cli/query/grep-to-logql.ts";
import { openFiles as openPlainFiles, parseLabelFlag } from "../cli/query/input-files.ts";
import { buildUserQuery, parseQueryFlags } from "../cli/query/query-args.ts";
import { queryServer } from "../cli/query/server.ts";
import { isMetric, type QueryResponse, type UserQuery } from "../cli/query/user-query.ts";
import type { Flags } from "../terminal/flags.ts";
import type * as Api from "./types.d.ts";
import type { Line, Series, Time, WindowOptions } from "./types.d.ts";

const DEFAULT_SEARCH = { isFixed: false, ignoresCase: false, wholeWords: false, isInverted: false };

type RunQuery = (userQuery: UserQuery) => Promise<QueryResponse>;

export async function openBucket(
  address: string,
  { tenant, configFile, onWarning }: Api.BucketOptions = {},
): Promise<Api.Logs> {
  const sourceFlags = { store: address, "org-id": tenant, "config.file": configFile };
  return createLogs(sourceFlags, await openBucketForQueries(toFlags(sourceFlags)), { onWarning });
}

export function openServer(url: string, options: Api.ServerOptions = {}): Api.Logs {
  const { tenant, username, password, bearerToken, headers = {}, onWarning } = options;
  const sourceFlags = {
    addr: url,
    "org-id": tenant,
    username,
    password,
    "bearer-token": bearerToken,
    header: Object.entries(headers).map(([name, value]) => `${name}: ${value}`),
    quiet: true,
  };
  const flags = toFlags(sourceFlags);
  return createLogs(sourceFlags, (userQuery) => queryServer(userQuery, flags), { onWarning });
}

export function openFiles(
  patterns: string | readonly string[],
  options: Api.FileOptions = {},
): Api.Logs {
  const { labels = {}, timeFormat, multiline, onWarning = warn } = options;
  const names = [patterns].flat();
  // An empty list would read standard input, which belongs to the host application.
  if (names.length === 0) throw new Error("openFiles() needs at least one file, folder or glob");
  const readOptions = {
    labels: Object.entries(labels).map(([name, value]) => parseLabelFlag(`${name}=${value}`)),
    zone: Intl.DateTimeFormat().resolvedOptions().timeZone,
    layout: timeFormat,
    isMultiline: multiline === true,
    onReadError: onWarning,
    onNote: () => {},
  };
  const runQuery: RunQuery = async (request) => {
    // Plain text becomes a line filter on a selector that matches every file.
    const text = searchToLogql(request.text, '{filename=~".+"}', DEFAULT_SEARCH);
    // Reopen the files for each query, because they may have grown or been rotated.
    const files = await openPlainFiles(names, { ...readOptions, isMetricQuery: isMetric(text) });
    return await queryInputFiles({ ...request, text }, files, { ...readOptions, numbered: false });
  };
  return createLogs({}, runQuery, { onWarning, isFileSearch: true });
}

function createLogs(
  sourceFlags: Options,
  runQuery: RunQuery,
  {
    onWarning = warn,
    isFileSearch = false,
  }: { onWarning?: Api.CommonOptions["onWarning"]; isFileSearch?: boolean },
): Api.Logs {
  const execute = (text: string, options: Options) =>
    runQuery(
      buildUserQuery(toFlags({ ...sourceFlags, ...options }), {
        text,
        // A query still becomes instant if the `now` option is set.
        instant: false,
        isFileSearch,
      }),
    );
  return {
    async *lines(query, { limit = 0, direction = "forward", ...window } = {}) {
      // The direction becomes the flag --forward or --backward.
      const options = { limit: String(limit), [direction]: true, ...windowOptions(window) };
      yield* extractLines(await execute(query, options), onWarning);
    },
    series: async (query, { step, at, ...window } = {}) => {
      const options = { step, now: formatTimeOption(at), ...windowOptions(window) };
      return extractSeries(await execute(query, options), onWarning);
    },
  };
}

function warn(text: string): void {
  console.error(`lokits: ${text}`);
}

// Converts library options to command-line flags.

/** Option values by flag name; undefined if unset. */
type Options = Readonly<Record<string, string | boolean | readonly string[] | undefined>>;

/**
 * Throws UsageError for invalid options. Variables such as LOKI_BEARER_TOKEN are ignored, since
 * they may be meant for another server.
 */
function toFlags(options: Options): Flags {
  const argv = Object.entries(options).flatMap(([name, value]) => {
    if (typeof value === "boolean") return value ? [`--${name}`] : [];
    return [value ?? []].flat().map((text) => `--${name}=${text}`);
  });
  // The empty object replaces the environment variables.
  return parseQueryFlags(argv, {});
}

function windowOptions({ from, to, since }: WindowOptions): Options {
  return { from: formatTimeOption(from), to: formatTimeOption(to), since };
}

function formatTimeOption(time: Time | undefined): string | undefined {
  return time instanceof Date ? time.toISOString() : time;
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
        record = Object.freeze(toRecord(labels));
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
  const toPoint = (timeMs: number, value: number) => ({ time: new Date(timeMs), value });
  switch (result.kind) {
    case "scalar":
      return [{ labels: {}, points: [toPoint(result.timeMs, result.value)] }];
    case "vector":
      return result.samples.map(({ labels, timeMs, value }) => ({
        labels: toRecord(labels),
        points: [toPoint(timeMs, value)],
      }));
    case "matrix":
      return result.series.map(({ labels, times, values }) => ({
        labels: toRecord(labels),
        points: times.map((timeMs, index) => toPoint(timeMs, values[index]!)),
      }));
  }
}

function toDate(time: bigint): Date {
  return new Date(Number(time / 1_000_000n));
}

/** `fromEntries` treats a label named `__proto__` like any other. */
function toRecord(labels: Labels): Record<string, string> {
  return Object.fromEntries(labels);
}
