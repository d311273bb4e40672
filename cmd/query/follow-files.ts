/** `query -f` over files: their last lines, then those that come, through rotation. */

import { type FollowedFile, followedFile } from "../../adapters/disk/followed-file.ts";
import { logFilesAt } from "../../adapters/disk/log-file.ts";
import { LogReader } from "../../core/logfile/log-reader.ts";
import type { LogExpr } from "../../core/logql/syntax/ast.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import { isLogExpr } from "../../core/logql/syntax/visit.ts";
import type { LogFile } from "../../core/ports/log-file.ts";
import { UsageError } from "../common/flags.ts";
import type { OutputEntry } from "../common/output.ts";
import { filesOf } from "./file-names.ts";
import { linesOf } from "./file-query.ts";
import type { FileQueryOptions } from "./plain-files.ts";
import { openLogs, type PlainFiles, type PlainFilesOptions } from "./plain-files.ts";
import type { UserQuery } from "./user-query.ts";

export interface Followed {
  readonly files: PlainFiles;
  /** The last lines first, then whatever comes until the signal is aborted. */
  readonly lines: AsyncIterable<readonly OutputEntry[]>;
}

export async function followFiles(
  userQuery: UserQuery,
  patterns: readonly string[],
  options: PlainFilesOptions &
    FileQueryOptions & {
      readonly signal: AbortSignal;
      /** The query for these logs, once their first lines are known. */
      readonly adapt?: (files: PlainFiles) => UserQuery;
    },
): Promise<Followed> {
  const parsed = parseQuery(userQuery.text);
  if (!isLogExpr(parsed))
    throw new UsageError("only lines can be followed, and this query gives numbers");
  const followed = new Map<string, FollowedFile>();
  const logs: { file: LogFile; path: string }[] = [];
  const { paths, found } = await filesOf(patterns);
  for (const path of paths) {
    const [file, ...others] = await logFilesAt(path);
    if (file?.openAt === undefined || others.length > 0)
      throw new UsageError(`${path} cannot be followed: it is compressed`);
    const each = followedFile(path, options.signal);
    followed.set(path, each);
    logs.push({ file: each.past, path });
  }
  const files = await openLogs(logs, { ...options, found });
  const expr = parseQuery((options.adapt?.(files) ?? userQuery).text) as LogExpr;
  const own = { ...options, onRemark: () => {} };
  async function* lines(): AsyncGenerator<readonly OutputEntry[]> {
    yield* linesOf(expr, userQuery, files.texts, own).lines;
    const all = { ...userQuery, limit: Number.POSITIVE_INFINITY, isLast: false };
    // Each by itself: a log in which nothing happens holds up no other.
    yield* asTheyCome(
      files.texts.map((text) => {
        const { coming } = followed.get(text.name)!;
        const { stream, isAny, isMultiline } = text;
        const open = () => LogReader.open(coming, text.continued);
        const next = { stream, isAny, isMultiline, first: 0n, bytes: 0, open, done: () => {} };
        return linesOf(expr, all, [next], own).lines;
      }),
    );
  }
  return { files, lines: lines() };
}

async function* asTheyCome<T>(sources: readonly AsyncIterable<T>[]): AsyncGenerator<T> {
  const next = (iterator: AsyncIterator<T>) =>
    iterator.next().then((result) => ({ iterator, result }));
  const waiting = new Map(
    sources.map((source) => {
      const iterator = source[Symbol.asyncIterator]();
      return [iterator, next(iterator)] as const;
    }),
  );
  while (waiting.size > 0) {
    const { iterator, result } = await Promise.race(waiting.values());
    if (result.done === true) {
      waiting.delete(iterator);
      continue;
    }
    yield result.value;
    waiting.set(iterator, next(iterator));
  }
}
