/**
 * The library entry point (`import { openBucket } from "lokits"`), built on the query code of the
 * CLI.
 */

import { openBucketForQueries } from "../cli/query/bucket.ts";
import { queryPlainFiles } from "../cli/query/file-query.ts";
import { openFiles as openPlainFiles, parseLabelFlag } from "../cli/query/input-files.ts";
import { buildUserQuery } from "../cli/query/query-args.ts";
import { searchToLogql } from "../cli/query/search-text.ts";
import { queryServer } from "../cli/query/server.ts";
import type { QueryResponse, UserQuery } from "../cli/query/user-query.ts";
import { isMetric } from "../cli/query/user-query.ts";
import { formatTimeOption, type Options, toFlags, windowOptions } from "./options.ts";
import { extractLines, extractSeries } from "./results.ts";
import type * as Api from "./types.d.ts";

const DEFAULT_SEARCH = { isFixed: false, ignoresCase: false, wholeWords: false, isInverted: false };

type RunQuery = (userQuery: UserQuery) => Promise<QueryResponse>;

export async function openBucket(
  address: string,
  { tenant, configFile, onWarning }: Api.BucketOptions = {},
): Promise<Api.Logs> {
  const source = { store: address, "org-id": tenant, "config.file": configFile };
  return createLogs(source, await openBucketForQueries(toFlags(source)), { onWarning });
}

export function openServer(url: string, options: Api.ServerOptions = {}): Api.Logs {
  const { tenant, username, password, bearerToken, headers = {}, onWarning } = options;
  const source = {
    addr: url,
    "org-id": tenant,
    username,
    password,
    "bearer-token": bearerToken,
    header: Object.entries(headers).map(([name, value]) => `${name}: ${value}`),
    quiet: true,
  };
  const flags = toFlags(source);
  return createLogs(source, (userQuery) => queryServer(userQuery, flags), { onWarning });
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
    onTrouble: onWarning,
    onRemark: () => {},
  };
  const runQuery: RunQuery = async (request) => {
    const text = searchToLogql(request.text, '{filename=~".+"}', DEFAULT_SEARCH);
    // Opened for each query: files grow and are rotated meanwhile.
    const files = await openPlainFiles(names, { ...readOptions, isCounted: isMetric(text) });
    return await queryPlainFiles({ ...request, text }, files, { ...readOptions, numbered: false });
  };
  return createLogs({}, runQuery, { onWarning, isText: true });
}

function createLogs(
  source: Options,
  runQuery: RunQuery,
  {
    onWarning = warn,
    isText = false,
  }: { onWarning?: Api.CommonOptions["onWarning"]; isText?: boolean },
): Api.Logs {
  const execute = (text: string, options: Options) =>
    runQuery(buildUserQuery(toFlags({ ...source, ...options }), { text, instant: false, isText }));
  return {
    async *lines(query, { limit = 0, direction = "forward", ...window } = {}) {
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
