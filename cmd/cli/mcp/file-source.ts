/**
 * Lets the tools of `lokits mcp`, the Model Context Protocol server, read local log files. Each
 * tool call opens its own session, which expands the globs and folders again and so sees the
 * current files.
 */

import { lstatSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { openLogFiles } from "../../../adapters/disk/log-file.ts";
import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { LineBounds } from "../../../core/analysis/logfile/line-splitter.ts";
import { Pacer } from "../../../core/lib/concurrency/pacer.ts";
import type { ByteStream, LogFile } from "../../../core/ports/log-file.ts";
import { explainEmptyResult } from "../../query/empty-result.ts";
import { describeFileError, expandPaths } from "../../query/files/expand-paths.ts";
import { findFileBlindSpot } from "../../query/files/file-gate-check.ts";
import { queryInputFiles } from "../../query/files/file-query.ts";
import { ALL_FILES, planFileSearch } from "../../query/files/file-search.ts";
import { createFollowUpSource } from "../../query/files/follow-up.ts";
import type { InputFile } from "../../query/files/input-file.ts";
import { type NamedLog, openResolvedFiles, wasFullyRead } from "../../query/files/input-files.ts";
import { describeGuessedTimes, describeMissingTimes } from "../../query/files/timestamp-notes.ts";
import { getLooksLikeRegexWarning, NO_GREP_OPTIONS } from "../../query/grep-to-logql.ts";
import { readFileLines } from "../../query/read-lines.ts";
import { parseSearchInput, translateForFiles } from "../../query/search-syntax.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { warn } from "../../terminal/stderr-log.ts";
import { resolveTimezone } from "../../terminal/timezone.ts";
import { parseEncodingFlag } from "../query/query-flags.ts";
import type { LogSource } from "./source.ts";

/** Creates the source for the paths on the command line. Throws if one of them cannot be opened. */
export async function openFileSource(flags: Flags): Promise<LogSource> {
  if (flags.positionals.includes("-"))
    throw new UsageError("standard input carries the protocol; specify files instead");
  const cache: LogCache = new Map();
  // List the files once at startup, so that a bad path fails immediately.
  await listLogs(flags.positionals, cache, warn, (error) => {
    throw error;
  });
  const zone = resolveTimezone(flags).name;
  const readOptions = {
    labels: [],
    zone,
    layout: flags.text("time-format"),
    encoding: parseEncodingFlag(flags),
    field: flags.text("timestamp-field"),
  };
  return {
    kind: "files",
    async open(addWarning, signal) {
      const pacer = new Pacer(systemClock, signal);
      const streams = new Set<ByteStream>();
      const unreadable: string[] = [];
      const readErrors: string[] = [];
      const { logs, foundInFolders } = await listLogs(
        flags.positionals,
        cache,
        addWarning,
        ({ message }) => {
          addWarning(message);
          unreadable.push(message);
        },
      );
      const trackedLogs = logs.map(({ file, path }) => ({
        path,
        file: trackStreams(file, streams, pacer),
      }));
      const files = await openResolvedFiles(trackedLogs, {
        ...readOptions,
        splitsIndented: true,
        foundInFolders,
        onReadError(text) {
          addWarning(text);
          readErrors.push(text);
        },
        onNote: addWarning,
      });
      const { inputs } = files;
      for (const { formatWarning } of inputs)
        if (formatWarning !== undefined) addWarning(formatWarning);
      return {
        translateSearch: async (text) => translateForFiles(parseSearchInput(text)),
        runQuery(query) {
          const { text } = planFileSearch(query).adapt(files);
          if (getLooksLikeRegexWarning(query.text, NO_GREP_OPTIONS) !== undefined)
            addWarning(
              'the query was taken as literal text; a regular expression is written {} |~ "…"',
            );
          [
            ...describeMissingTimes(inputs),
            ...describeGuessedTimes(inputs, zone, { isZoneGiven: flags.wasPassed("timezone") }),
          ].forEach(addWarning);
          return queryInputFiles({ ...query, text, signal }, files, {
            zone,
            numbered: true,
            onDisorder: addWarning,
            onNote: () => {},
          });
        },
        async explainEmpty(request) {
          if (inputs.length === 0) return "there are no files";
          const { userQuery: query, isPlainText: isTextSearch } = planFileSearch({
            ...request,
            signal,
          });
          // A blind spot is a reason why an empty result proves nothing. The kind "empty" (no lines
          // in the time range) gets the general explanation below.
          const blindSpot = await findFileBlindSpot(query, files, { zone, isTextSearch });
          if (blindSpot?.kind === "selector")
            return `no line matches ${request.text}; the files are ${inputs.map(({ name }) => name).join(", ")}`;
          if (blindSpot !== undefined && blindSpot.kind !== "empty") return blindSpot.message;
          const reason = await explainEmptyResult(
            query,
            createFollowUpSource(files, zone, { stopsEarly: false }),
          );
          return reason?.replace(ALL_FILES, "{}");
        },
        async labels(name, { start, end }, limit) {
          if ((start ?? end) !== undefined)
            addWarning("labels cover the whole files, regardless of the time range");
          return name === "filename"
            ? inputs.map((text) => text.name)
            : await collectLineLabels(inputs, name, limit);
        },
        lines(name, window) {
          return readFileLines(name === undefined ? inputs : findByName(inputs, name), window);
        },
        checkComplete() {
          if (flags.isEnabled("strict") && (!wasFullyRead(files) || unreadable.length > 0))
            throw new Error(
              `the result is incomplete: ${[...unreadable, ...readErrors].join("; ")}`,
            );
        },
        close() {
          for (const stream of streams) stream.close();
        },
      };
    },
  };
}

/** The logs at each path, so that an archive is extracted again only when it changes. */
type LogCache = Map<string, { readonly version: string; readonly files: readonly LogFile[] }>;

/**
 * Expands the patterns into log files. A file that cannot be opened goes to `onError` if the user
 * named it, and to `onWarning` if it was only found in a folder.
 */
async function listLogs(
  patterns: readonly string[],
  cache: LogCache,
  onWarning: (text: string) => void,
  onError: (error: Error) => void,
): Promise<{ logs: NamedLog[]; foundInFolders: ReadonlySet<string> }> {
  const { paths, foundInFolders, errors } = await expandPaths(patterns, onError);
  errors.forEach(onWarning);
  const current = new Set(paths);
  for (const path of cache.keys()) if (!current.has(path)) cache.delete(path);
  const logs: NamedLog[] = [];
  for (const path of paths) {
    try {
      const stat = statSync(path);
      if (!stat.isFile()) throw new UsageError("a pipe can be read only once: save it to a file");
      refuseForeignLinks(path, stat.uid);
      const version = `${stat.ino} ${stat.size} ${stat.mtimeMs}`;
      if (cache.get(path)?.version !== version)
        cache.set(path, { version, files: await openLogFiles(path) });
      for (const file of cache.get(path)!.files) logs.push({ file, path });
    } catch (error) {
      const message = `${path}: ${describeFileError(error)}`;
      if (foundInFolders.has(path)) onWarning(message);
      else onError(error instanceof UsageError ? error : new Error(message));
    }
  }
  return { logs, foundInFolders };
}

/**
 * Throws if the path contains another account's link to a file that is not that account's.
 * Whoever can write to a log folder could otherwise put the user's private files before the assistant.
 */
function refuseForeignLinks(path: string, fileOwner: number): void {
  const trusted = [0, process.geteuid?.(), fileOwner];
  for (let part = resolve(path); part !== dirname(part); part = dirname(part)) {
    const stat = lstatSync(part);
    if (stat.isSymbolicLink() && !trusted.includes(stat.uid))
      throw new Error(`${part} is another account's link to a file that it does not own`);
  }
}

/**
 * Finds an input by its full path or by an unambiguous suffix such as `build.log`. Throws
 * otherwise.
 */
function findByName(inputs: readonly InputFile[], name: string): InputFile[] {
  const exact = inputs.filter((input) => input.name === name);
  if (exact.length > 0) return exact;
  const matches = inputs.filter((input) => input.name.replaceAll("\\", "/").endsWith(`/${name}`));
  if (matches.length === 1) return matches;
  const problem = matches.length === 0 ? "is not among the files" : "matches several files";
  throw new Error(`${name} ${problem}: labels with name=filename lists them`);
}

/**
 * Wraps a file so that its open streams are recorded in `streams`. The session closes them later,
 * because a query that ends early would leak them. Each read also steps the pacer, which yields to
 * the event loop; otherwise the synchronous reads would block cancellation.
 */
function trackStreams(file: LogFile, streams: Set<ByteStream>, pacer: Pacer): LogFile {
  const track = (inner: ByteStream) => {
    const stream: ByteStream = {
      get fault() {
        return inner.fault;
      },
      async read(into) {
        await pacer.step();
        return await inner.read(into);
      },
      close() {
        if (streams.delete(stream)) inner.close();
      },
    };
    streams.add(stream);
    return stream;
  };
  const { openAt } = file;
  return {
    ...file,
    open: async () => track(await file.open()),
    openAt: openAt && (async (offset) => track(await openAt(offset))),
  };
}

/**
 * Scans the files for per-line labels, such as the level. Returns the label names, or the values of
 * `name` if it is given.
 */
async function collectLineLabels(
  inputFiles: readonly InputFile[],
  name: string | undefined,
  limit: number,
): Promise<string[]> {
  const collected = new Set(name === undefined ? ["filename"] : []);
  const bounds = new LineBounds();
  for (const file of inputFiles) {
    const reader = await file.open();
    for (
      let text = await reader.next();
      text !== undefined && collected.size < limit;
      text = await reader.next()
    ) {
      bounds.split(text);
      const { symbols, pairs } = reader.timestamper.labels.column(text, bounds);
      // `pairs` holds alternating name and value indexes into `symbols`.
      for (let index = 0; index < pairs.length; index += 2) {
        if (name === undefined) collected.add(symbols[pairs[index]!]!);
        else if (symbols[pairs[index]!] === name) collected.add(symbols[pairs[index + 1]!]!);
      }
    }
    file.done(reader);
    reader.close();
  }
  return [...collected].sort();
}
