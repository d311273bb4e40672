/** The logs that `query FILE…` names, or what is piped in. */
import { logFilesAt, standardInput } from "../../adapters/disk/log-file.ts";
import { labelsOf } from "../../core/labels/labels.ts";
import type { Label } from "../../core/model/labels.ts";
import type { LogFile } from "../../core/ports/log-file.ts";
import { UsageError } from "../common/flags.ts";
import { filesOf, reasonOf } from "./file-names.ts";
import { PlainText } from "./plain-text.ts";

export interface PlainFilesOptions {
  /** Labels beside the name of the file. */
  readonly labels: readonly Label[];
  /** Holds where a time names no zone. */
  readonly zone: string;
  /** How times are written, where somebody says so. */
  readonly layout?: string | undefined;
  /** The field that has the time. */
  readonly field?: string | undefined;
  /** Whether a stack trace is one line with the line before it. */
  readonly isMultiline?: boolean;
  /** Whether lines are counted, on all cores, and not searched. */
  readonly isCounted?: boolean;
  /** Bytes read at a time, if not the default. */
  readonly pieceBytes?: number;
  /** Told of what could not be read, as it happens. */
  readonly onTrouble: (text: string) => void;
  /** Told of what is good to know of them. */
  readonly onRemark: (text: string) => void;
}

export interface FileQueryOptions {
  /** Steps of days and hours are those of this zone. */
  readonly zone: string;
  /** Whether lines are wanted with their numbers. */
  readonly numbered: boolean;
  /** Whether statistics are to count all lines that were searched. */
  readonly isMeasured?: boolean;
  /** Neither query nor output uses the labels of single lines, such as the level. */
  readonly skipsLineLabels?: boolean;
  /** Told of what is good to know about the answer. */
  readonly onRemark: (text: string) => void;
}

export interface PlainFiles {
  /** In the order of their first times. */
  readonly texts: readonly PlainText[];
  /** Files that were named by themselves and could not be read. */
  readonly unread: number;
  /** Files in folders that could not be read. */
  readonly skipped: number;
}

/** Bytes that all files together have in memory. */
const HELD_BYTES = 64 << 20;
/** What lies in a processor's memory is searched soonest. */
const PIECE_BYTES = 1 << 20;
/** Enough that telling a thread of it is nothing beside counting. */
const COUNTED_BYTES = 2 << 20;
const PIECE_BYTES_MIN = 1 << 16;
/** Files that stay open from the look at their first lines on. */
const OPEN_MAX = 32;

/** Without patterns standard input. What cannot be read is told and passed over; rejects when nothing else was named. */
export async function openFiles(
  patterns: readonly string[],
  options: PlainFilesOptions,
): Promise<PlainFiles> {
  const { onTrouble } = options;
  const isInput = patterns.length === 0;
  const { paths, passed, found } = await filesOf(isInput ? ["-"] : patterns);
  for (const trouble of passed) onTrouble(trouble);
  const logs: NamedLog[] = [];
  const failures: Failure[] = [];
  for (const path of paths) {
    try {
      const inside = path === "-" ? await standardInput() : await logFilesAt(path);
      logs.push(...inside.map((file) => ({ file, path })));
    } catch (error) {
      failures.push({ name: path, path, error });
    }
  }
  const files = await openLogs(logs, { ...options, found, failures });
  const denied = passed.filter((trouble) => trouble.endsWith("permission denied"));
  return { ...files, skipped: files.skipped + denied.length };
}

/** A log and the name that stands for it on the command line. */
export interface NamedLog {
  readonly file: LogFile;
  readonly path: string;
}

interface Failure {
  readonly name: string;
  readonly path: string;
  readonly error: unknown;
}

export async function openLogs(
  files: readonly NamedLog[],
  options: PlainFilesOptions & {
    /** Paths that were found in folders. */
    readonly found: ReadonlySet<string>;
    readonly failures?: readonly Failure[];
  },
): Promise<PlainFiles> {
  const { labels, zone, layout, field, isMultiline = false, onTrouble, onRemark, found } = options;
  const failures = [...(options.failures ?? [])];
  const room = Math.floor(HELD_BYTES / Math.max(1, files.length));
  const pieceBytes =
    options.pieceBytes ??
    Math.max(PIECE_BYTES_MIN, Math.min(options.isCounted ? COUNTED_BYTES : PIECE_BYTES, room));
  const reading = { zone, layout, field, pieceBytes, isMultiline };
  const texts: PlainText[] = [];
  let binaries = 0;
  for (const { file, path } of files) {
    const name: Label = path === "-" ? ["source", "logcli"] : ["filename", file.name];
    // Members of a piped archive, and a pipe among files, need a name too.
    const member: Label[] = files.length > 1 ? [["filename", file.name]] : [];
    const stream = {
      labels: labelsOf([...new Map<string, string>([name, ...member, ...labels])]),
      fingerprint: BigInt(texts.length),
    };
    const keepsOpen = files.length <= OPEN_MAX;
    // logcli takes any selector for standard input; who gives its lines labels chooses by them.
    const isAny = path === "-" && labels.length === 0;
    try {
      const text = await PlainText.open(file, {
        stream,
        isAny,
        reading,
        onTrouble,
        onRemark,
        keepsOpen,
      });
      if (!text.isBinary || !found.has(path)) texts.push(text);
      else binaries++;
    } catch (error) {
      failures.push({ name: file.name, path, error });
    }
  }
  const troubles = failures.map(({ name, error }) => `${name}: ${reasonOf(error)}`);
  const unread = failures.filter(({ path }) => !found.has(path)).length;
  if (texts.length === 0 && unread > 0) throw new Error(troubles.join("\n"));
  for (const trouble of troubles) onTrouble(trouble);
  if (binaries > 0) onTrouble(`${binaries} binary files were skipped; name one to search it`);
  return { texts: texts.sort(inTurn), unread, skipped: failures.length - unread };
}

/** Of equal times the older of two rotated files comes first: `app.log.2.gz`, `app.log.1`, `app.log`. */
function inTurn(a: PlainText, b: PlainText): number {
  if (a.first !== b.first) return a.first < b.first ? -1 : 1;
  return rotationOf(b) - rotationOf(a);
}

function rotationOf({ name }: PlainText): number {
  return Number(/\.(\d{1,4})(\.\w+)?$/.exec(name)?.[1] ?? 0);
}

/** `k=v` of `--label`. */
export function labelOf(text: string): Label {
  const cut = text.indexOf("=");
  if (cut <= 0 || !/^[a-zA-Z_][a-zA-Z0-9_]*$/.test(text.slice(0, cut))) {
    throw new UsageError(`--label is "${text}", want name=value`);
  }
  return [text.slice(0, cut), text.slice(cut + 1)];
}
