/**
 * Opens the log files, folders and globs given on the command line, or standard input, and assigns
 * stream labels to each file.
 */

import { openLogFiles, openStandardInput, recordPipe } from "../../../adapters/disk/log-file.ts";
import { BinaryFile } from "../../../core/analysis/logfile/log-reader.ts";
import type { SplitOptions } from "../../../core/analysis/logfile/records/open-records.ts";
import { createLabels } from "../../../core/lib/labels/labels.ts";
import type { Label } from "../../../core/model/labels.ts";
import type { LogFile } from "../../../core/ports/log-file.ts";
import type { SelectWorker } from "../../../core/query/engine/files/parallel-selector.ts";
import { describeFileError, expandPaths } from "./expand-paths.ts";
import { InputFile } from "./input-file.ts";
import type { SortOptions } from "./time-order.ts";

export interface InputFilesOptions extends SplitOptions {
  /** Labels in addition to `filename`. */
  readonly labels: readonly Label[];
  /** The time zone assumed for timestamps that do not specify one. */
  readonly zone: string;
  /** The timestamp format, if the user gave one. */
  readonly layout?: string | undefined;
  /** The JSON or logfmt field that contains the timestamp. */
  readonly field?: string | undefined;
  /** The encoding of files without a byte order mark, if it is not UTF-8. */
  readonly encoding?: string | undefined;
  /** Whether to join stack traces to the preceding line. */
  readonly isMultiline?: boolean;
  /** Whether to read exports line by line, like any other text. */
  readonly isPlain?: boolean;
  /** Whether to join the lines of each indented JSON object. */
  readonly joinsJson?: boolean;
  /** How much of a pipe is kept, so that it can be read again. */
  readonly recordsPipes?: "start" | "all" | undefined;
  /** True for a metric query, which reads larger blocks because they are sent to worker threads. */
  readonly isMetricQuery?: boolean;
  /** True if lines are only counted. Larger blocks then spread the fixed cost of their columns. */
  readonly isCount?: boolean;
  /** True for a search of plain text, which is so fast that the processor's cache limits it. */
  readonly isTextSearch?: boolean;
  /** Bytes read at a time, if not the default. */
  readonly bufferBytes?: number;
  /** Called as soon as something cannot be read. */
  readonly onReadError: (text: string) => void;
  /** Called with informational notes about the files. */
  readonly onNote: (text: string) => void;
}

export interface FileQueryOptions extends Pick<SortOptions, "createProgress"> {
  /** Set if the order of the result does not matter, so that no file need be sorted. */
  readonly ignoresOrder?: boolean;
  /** Called in place of `onNote` if a merge is not in order of time. */
  readonly onDisorder?: (text: string) => void;
  /** Hour and day steps are aligned in this zone. */
  readonly zone: string;
  /** Whether to include line numbers. */
  readonly numbered: boolean;
  /** Whether statistics are to count all lines that were searched. */
  readonly isMeasured?: boolean;
  /**
   * Skips extracting per-line labels, such as the level. Set it if neither the query nor the output
   * uses them.
   */
  readonly skipsLineLabels?: boolean;
  /** LogQL that replaces a log query on the parts of the files that have colour codes. */
  readonly colourAwareQuery?: string | undefined;
  /** Called with informational notes about the result. */
  readonly onNote: (text: string) => void;
}

export interface InputFiles {
  /** The files, sorted by first timestamp. */
  readonly inputs: readonly InputFile[];
  /** The number of explicitly named files that could not be read. */
  readonly unreadableNamedCount: number;
  /** The number of unreadable files that were found by walking folders. */
  readonly skipped: number;
  /** Whether a file in a folder was skipped as binary, though it may be a damaged log. */
  readonly hasSkippedBinaries?: boolean;
  /** Hidden files and folders that were left out. */
  readonly hidden?: readonly string[];
}

/** The buffer budget of all files together. */
const BUFFER_BUDGET_BYTES = 64 << 20;
/** A buffer that fits the CPU cache is searched fastest. */
const TEXT_SEARCH_READ_BYTES = 1 << 19;
const READ_BYTES = 1 << 20;
/** The read size for metric queries, large enough to amortize dispatching to a worker thread. */
const METRIC_READ_BYTES = 2 << 20;
const MIN_READ_BYTES = 1 << 16;
/** With up to this many files, each stays open after its first lines are sampled. */
const MAX_OPEN_FILES = 32;
/**
 * Binary files that are certainly not damaged logs, such as the screenshots that test runs save.
 */
const MEDIA_FILE = /\.(?:png|jpe?g|gif|webp|ico|mp4|webm|pdf|woff2?|ttf)$/i;

/**
 * Opens the files that the patterns name, or standard input if there are no patterns. Unreadable
 * files are reported and skipped. The promise rejects only if no input could be opened and an
 * explicitly named file failed, or if a glob matches nothing.
 */
export async function openFiles(
  patterns: readonly string[],
  options: InputFilesOptions,
): Promise<InputFiles> {
  const { onReadError } = options;
  const isStdin = patterns.length === 0;
  const { paths, errors, foundInFolders, hidden } = await expandPaths(isStdin ? ["-"] : patterns);
  for (const message of errors) onReadError(message);
  if (hidden.length > 0)
    options.onNote(
      `hidden files and folders were skipped; name one to read it, such as ${hidden[0]}`,
    );
  const logs: NamedLog[] = [];
  const failures: Failure[] = [];
  for (const path of paths) {
    try {
      const members = path === "-" ? await openStandardInput() : await openLogFiles(path);
      for (const file of members) {
        // Only pipes, which have no size, need recording.
        const extent = file.size === undefined ? options.recordsPipes : undefined;
        logs.push({ file: extent === undefined ? file : recordPipe(file, extent), path });
      }
    } catch (error) {
      failures.push({ name: path, path, error });
    }
  }
  const files = await openResolvedFiles(logs, { ...options, foundInFolders, failures });
  const denied = errors.filter((message) => message.endsWith("permission denied"));
  return { ...files, hidden, skipped: files.skipped + denied.length };
}

/** False if a file could not be opened or turned out to be damaged. Call it after reading. */
export function wasFullyRead({ inputs, unreadableNamedCount, skipped }: InputFiles): boolean {
  return unreadableNamedCount + skipped === 0 && inputs.every(({ isDamaged }) => !isDamaged);
}

/** A log file and the path through which it was opened. */
export interface NamedLog {
  readonly file: LogFile;
  readonly path: string;
}

interface Failure {
  readonly name: string;
  readonly path: string;
  readonly error: unknown;
}

/**
 * Opens files whose paths are already resolved, and sorts them oldest first. Binary files that were
 * found in folders are skipped.
 */
export async function openResolvedFiles(
  files: readonly NamedLog[],
  options: InputFilesOptions & {
    readonly foundInFolders: ReadonlySet<string>;
    readonly failures?: readonly Failure[];
  },
): Promise<InputFiles> {
  const {
    labels,
    zone,
    layout,
    field,
    isMultiline = false,
    onReadError,
    onNote,
    foundInFolders,
  } = options;
  const failures = [...(options.failures ?? [])];
  const bytesPerFile = Math.floor(BUFFER_BUDGET_BYTES / Math.max(1, files.length));
  const bufferBytes =
    options.bufferBytes ??
    Math.max(MIN_READ_BYTES, Math.min(preferredReadBytes(options), bytesPerFile));
  const readerOptions = {
    zone,
    layout,
    field,
    bufferBytes,
    isMultiline,
    joinsJson: options.joinsJson && !options.isPlain,
    isPlain: options.isPlain,
    splitsIndented: options.splitsIndented === true && !isMultiline,
    keepsAllText: options.keepsAllText === true,
  };
  const inputs: InputFile[] = [];
  const binaries: string[] = [];
  for (const { file, path } of files) {
    const name: Label = path === "-" ? ["source", "logcli"] : ["filename", file.name];
    // With several inputs, each needs a `filename` label, even if it came from standard input.
    const filenameLabels: Label[] = files.length > 1 ? [["filename", file.name]] : [];
    const stream = {
      labels: createLabels([...new Map<string, string>([name, ...filenameLabels, ...labels])]),
      // The input's position serves as a unique fingerprint.
      fingerprint: BigInt(inputs.length),
    };
    const keepsOpen = files.length <= MAX_OPEN_FILES;
    // As in logcli, any selector matches standard input, unless the user gave it labels.
    const isAny = path === "-" && labels.length === 0;
    try {
      const input = await InputFile.open(
        { ...file, encoding: options.encoding },
        {
          stream,
          isAny,
          readerOptions,
          onReadError,
          onNote,
          keepsOpen,
        },
      );
      if (!input.isBinary || !foundInFolders.has(path)) inputs.push(input);
      else binaries.push(file.name);
    } catch (error) {
      if (error instanceof BinaryFile && foundInFolders.has(path)) binaries.push(file.name);
      else failures.push({ name: file.name, path, error });
    }
  }
  const messages = failures.map(({ name, error }) => `${name}: ${describeFileError(error)}`);
  const unreadableNamedCount = failures.filter(({ path }) => !foundInFolders.has(path)).length;
  if (inputs.length === 0 && unreadableNamedCount > 0) throw new Error(messages.join("\n"));
  for (const message of messages) onReadError(message);
  const possibleLog = binaries.find((name) => !MEDIA_FILE.test(name));
  if (binaries.length > 0)
    onReadError(
      `${binaries.length} binary files were skipped; to search one, such as ${possibleLog ?? binaries[0]}, name it with --encoding or --plain`,
    );
  return {
    inputs: inputs.sort(compareByAge),
    unreadableNamedCount,
    skipped: failures.length - unreadableNamedCount,
    hasSkippedBinaries: possibleLog !== undefined,
  };
}

/** Sorts by first timestamp, then oldest rotation first: `app.log.2.gz`, `app.log.1`, `app.log`. */
function compareByAge(a: InputFile, b: InputFile): number {
  if (a.first !== b.first) return a.first < b.first ? -1 : 1;
  return getRotationIndex(b) - getRotationIndex(a);
}

/** Returns the 2 of `app.log.2` or `app.log.2.gz`, or 0 if the name has no rotation number. */
function getRotationIndex({ name }: InputFile): number {
  return Number(/\.(\d{1,4})(\.\w+)?$/.exec(name)?.[1] ?? 0);
}

function preferredReadBytes({ isMetricQuery, isCount, isTextSearch }: InputFilesOptions): number {
  if (isMetricQuery || (isCount && !isTextSearch)) return METRIC_READ_BYTES;
  return isTextSearch ? TEXT_SEARCH_READ_BYTES : READ_BYTES;
}

let selectThread: typeof import("./select-thread.ts") | undefined;

/** Finds the matching lines of a block on a worker thread, whose code is loaded on first use. */
export const selectWorker: SelectWorker = async (task) => {
  selectThread ??= await import("./select-thread.ts");
  return await selectThread.runOnThread(task);
};
