/** `import { openBucket } from "lokits"`: queries as the command line asks them, for programs. */

import { userQueryOf } from "../query/asked-query.ts";
import { openToQuery } from "../query/bucket.ts";
import { queryPlainFiles } from "../query/file-query.ts";
import { labelOf, openFiles as openPlainFiles } from "../query/plain-files.ts";
import { queryOfText } from "../query/search-text.ts";
import { queryServer } from "../query/server.ts";
import type { QueryResponse, UserQuery } from "../query/user-query.ts";
import { isMetric } from "../query/user-query.ts";
import { flagsOf, type Options, timeText, windowOptions } from "./options.ts";
import { linesIn, seriesIn } from "./results.ts";
import type * as Offered from "./types.d.ts";

const AS_TYPED = { isFixed: false, ignoresCase: false, wholeWords: false, isInverted: false };

type Ask = (userQuery: UserQuery) => Promise<QueryResponse>;

export async function openBucket(
  address: string,
  { tenant, configFile, onWarning }: Offered.BucketOptions = {},
): Promise<Offered.Logs> {
  const place = { store: address, "org-id": tenant, "config.file": configFile };
  return logsOf(place, await openToQuery(flagsOf(place)), { onWarning });
}

export function openServer(url: string, options: Offered.ServerOptions = {}): Offered.Logs {
  const { tenant, username, password, bearerToken, headers = {}, onWarning } = options;
  const place = {
    addr: url,
    "org-id": tenant,
    username,
    password,
    "bearer-token": bearerToken,
    header: Object.entries(headers).map(([name, value]) => `${name}: ${value}`),
    quiet: true,
  };
  const flags = flagsOf(place);
  return logsOf(place, (userQuery) => queryServer(userQuery, flags), { onWarning });
}

export function openFiles(
  patterns: string | readonly string[],
  options: Offered.FileOptions = {},
): Offered.Logs {
  const { labels = {}, timeFormat, multiline, onWarning = warn } = options;
  const names = [patterns].flat();
  // Without a name the command line reads standard input, which is the program's own.
  if (names.length === 0) throw new Error("openFiles() needs at least one file, folder or glob");
  const reading = {
    labels: Object.entries(labels).map(([name, value]) => labelOf(`${name}=${value}`)),
    zone: Intl.DateTimeFormat().resolvedOptions().timeZone,
    layout: timeFormat,
    isMultiline: multiline === true,
    onTrouble: onWarning,
    onRemark: () => {},
  };
  const ask: Ask = async (asked) => {
    const text = queryOfText(asked.text, '{filename=~".+"}', AS_TYPED);
    // Opened for each query: files grow and are rotated meanwhile.
    const files = await openPlainFiles(names, { ...reading, isCounted: isMetric(text) });
    return await queryPlainFiles({ ...asked, text }, files, { ...reading, numbered: false });
  };
  return logsOf({}, ask, { onWarning, isText: true });
}

function logsOf(
  place: Options,
  ask: Ask,
  {
    onWarning = warn,
    isText = false,
  }: { onWarning?: Offered.CommonOptions["onWarning"]; isText?: boolean },
): Offered.Logs {
  const respond = (text: string, options: Options) =>
    ask(userQueryOf(flagsOf({ ...place, ...options }), { text, instant: false, isText }));
  return {
    async *lines(query, { limit = 0, direction = "forward", ...window } = {}) {
      const options = { limit: String(limit), [direction]: true, ...windowOptions(window) };
      yield* linesIn(await respond(query, options), onWarning);
    },
    series: async (query, { step, at, ...window } = {}) => {
      const options = { step, now: timeText(at), ...windowOptions(window) };
      return seriesIn(await respond(query, options), onWarning);
    },
  };
}

function warn(text: string): void {
  console.error(`lokits: ${text}`);
}
