/**
 * Implements `lokits query -f` on files, which works like `tail -F` with a filter: it prints the
 * last matching lines, then new matches as they are written, also after a file is rotated.
 */

import { type FollowedFile, openFollowedFile } from "../../../adapters/disk/followed-file.ts";
import { openLogFiles } from "../../../adapters/disk/log-file.ts";
import { LogReader } from "../../../core/analysis/logfile/log-reader.ts";
import type { LogExpr } from "../../../core/logql/syntax/ast.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { isLogExpr } from "../../../core/logql/syntax/visit.ts";
import type { LogFile } from "../../../core/ports/log-file.ts";
import { UsageError } from "../../terminal/flags.ts";
import type { OutputEntry } from "../../terminal/output.ts";
import type { UserQuery } from "../user-query.ts";
import { expandPaths } from "./expand-paths.ts";
import { queryFileLines } from "./file-query.ts";
import type { FileQueryOptions } from "./input-files.ts";
import { type InputFiles, type InputFilesOptions, openResolvedFiles } from "./input-files.ts";

export interface FollowResult {
  readonly files: InputFiles;
  /** Yields the last lines, then new ones until the signal is aborted. */
  readonly lines: AsyncIterable<readonly OutputEntry[]>;
}

/**
 * Opens the files and starts following them. Throws UsageError for a metric query or a compressed
 * file.
 */
export async function followFiles(
  userQuery: UserQuery,
  patterns: readonly string[],
  options: InputFilesOptions &
    FileQueryOptions & {
      readonly signal: AbortSignal;
      /** Adapts the query once the first lines of the files are known. */
      readonly adapt?: (files: InputFiles) => UserQuery;
    },
): Promise<FollowResult> {
  const parsed = parseQuery(userQuery.text);
  if (!isLogExpr(parsed)) throw new UsageError("a metric query cannot be followed");
  const followed = new Map<string, FollowedFile>();
  const logs: { file: LogFile; path: string }[] = [];
  const { paths, foundInFolders } = await expandPaths(patterns);
  for (const path of paths) {
    const [file, ...others] = await openLogFiles(path);
    // Only a single, seekable file can be followed. Compressed files and archives have no `openAt`
    // or several members.
    if (file?.openAt === undefined || others.length > 0)
      throw new UsageError(`${path} cannot be followed: it is compressed`);
    const follower = openFollowedFile(path, options.signal, options.encoding);
    followed.set(path, follower);
    logs.push({ file: follower.existingLines, path });
  }
  const files = await openResolvedFiles(logs, { ...options, foundInFolders });
  const expr = parseQuery((options.adapt?.(files) ?? userQuery).text) as LogExpr;
  const quietOptions = { ...options, onNote: () => {} };
  async function* lines(): AsyncGenerator<readonly OutputEntry[]> {
    yield* queryFileLines(expr, userQuery, files.inputs, quietOptions).lines;
    const unlimitedQuery = { ...userQuery, limit: Number.POSITIVE_INFINITY, isLast: false };
    // Files are followed independently, so that an idle one does not block the others.
    yield* mergeByArrival(
      files.inputs.map((input) => {
        const { futureLines: appendedData } = followed.get(input.name)!;
        const { stream, isAny, isMultiline } = input;
        const open = () => LogReader.open(appendedData, input.followOptions);
        // The appended data is queried as an input of its own. Its first timestamp and size are
        // unknown, so both are 0.
        const next = { stream, isAny, isMultiline, first: 0n, bytes: 0, open, done: () => {} };
        return queryFileLines(expr, unlimitedQuery, [next], quietOptions).lines;
      }),
    );
  }
  return { files, lines: lines() };
}

/** Merges several async iterables, yielding each item as soon as it arrives. */
async function* mergeByArrival<T>(sources: readonly AsyncIterable<T>[]): AsyncGenerator<T> {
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
