/** The MCP source for local log files. */
import { logFilesAt } from "../../../adapters/disk/log-file.ts";
import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { LineBounds } from "../../../core/analysis/logfile/line-splitter.ts";
import { Pacer } from "../../../core/lib/concurrency/pacer.ts";
import type { ByteStream, LogFile } from "../../../core/ports/log-file.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { warn } from "../../terminal/stderr-log.ts";
import { resolveTimezone } from "../../terminal/timezone.ts";
import { describeFileError, expandPaths } from "../query/expand-paths.ts";
import { queryPlainFiles } from "../query/file-query.ts";
import type { InputFile } from "../query/input-file.ts";
import { type NamedLog, openLogs } from "../query/input-files.ts";
import {
  filtersThroughColours,
  isPlainSearch,
  misreadWarning,
  searchToLogql,
} from "../query/search-text.ts";
import { guessedTimeRemarks, missingTimeRemarks } from "../query/timestamp-notes.ts";
import { adaptToWrappedLogs } from "../query/wrapped-query.ts";
import { readFileLines } from "../summary/read-lines.ts";
import type { Source } from "./source.ts";

const ALL_FILES = '{filename=~".+"}';
const PLAIN = { isFixed: false, ignoresCase: false, wholeWords: false, isInverted: false };

/** Globs, folders and archives are expanded once; each call reads the files as they are by then. */
export async function fileSource(flags: Flags): Promise<Source> {
  if (flags.positionals.includes("-"))
    throw new UsageError("standard input carries the protocol; specify files instead");
  const { paths, found, errors } = await expandPaths(flags.positionals);
  errors.forEach(warn);
  const logs: NamedLog[] = [];
  for (const path of paths) {
    try {
      for (const file of await logFilesAt(path)) logs.push({ file, path });
    } catch (error) {
      if (!found.has(path)) throw new Error(`${path}: ${describeFileError(error)}`);
      warn(`${path}: ${describeFileError(error)}`);
    }
  }
  if (logs.some(({ file }) => file.size === undefined))
    throw new UsageError("a pipe can be read only once: save it to a file");
  const zone = resolveTimezone(flags).name;
  const reading = {
    labels: [],
    zone,
    found,
    layout: flags.text("time-format"),
    field: flags.text("timestamp-field"),
  };
  return {
    kind: "files",
    async open(note, signal) {
      const pacer = new Pacer(systemClock, signal);
      const streams = new Set<ByteStream>();
      const trackedLogs = logs.map(({ file, path }) => ({
        path,
        file: trackStreams(file, streams, pacer),
      }));
      const files = await openLogs(trackedLogs, { ...reading, onTrouble: note, onRemark: note });
      const { inputs } = files;
      return {
        ask(query) {
          const text = isPlainSearch(query.text, PLAIN)
            ? `${ALL_FILES} ${filtersThroughColours(query.text, PLAIN)}`
            : adaptToWrappedLogs(searchToLogql(query.text, ALL_FILES, PLAIN), inputs);
          if (misreadWarning(query.text, PLAIN) !== undefined)
            note('the query was taken as literal text; a regular expression is written {} |~ "…"');
          [
            ...missingTimeRemarks(inputs),
            ...guessedTimeRemarks(inputs, zone, { isZoneGiven: flags.given("timezone") }),
          ].forEach(note);
          return queryPlainFiles({ ...query, text, signal }, files, {
            zone,
            numbered: true,
            onRemark: () => {},
          });
        },
        async labels(name, { start, end }, limit) {
          if ((start ?? end) !== undefined)
            note("labels cover the whole files, regardless of the time range");
          return name === "filename"
            ? inputs.map((text) => text.name)
            : await collectLineLabels(inputs, name, limit);
        },
        lines(name, window) {
          const chosen = inputs.filter((text) => name === undefined || text.name === name);
          if (chosen.length === 0)
            throw new Error(`${name} is not among the files: labels with name=filename lists them`);
          return readFileLines(chosen, window);
        },
        close() {
          for (const stream of streams) stream.close();
        },
      };
    },
  };
}

/**
 * A query that ends early leaves files open, which a long-lived process cannot afford. Files are read synchronously, so
 * without the pacer a cancellation would arrive only after the last byte.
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

async function collectLineLabels(
  texts: readonly InputFile[],
  name: string | undefined,
  limit: number,
): Promise<string[]> {
  const found = new Set(name === undefined ? ["filename"] : []);
  const bounds = new LineBounds();
  for (const file of texts) {
    const reader = await file.open();
    for (
      let text = await reader.next();
      text !== undefined && found.size < limit;
      text = await reader.next()
    ) {
      bounds.split(text);
      const { symbols, pairs } = reader.clock.labels.column(text, bounds);
      for (let at = 0; at < pairs.length; at += 2) {
        if (name === undefined) found.add(symbols[pairs[at]!]!);
        else if (symbols[pairs[at]!] === name) found.add(symbols[pairs[at + 1]!]!);
      }
    }
    file.done(reader);
    reader.close();
  }
  return [...found].sort();
}
