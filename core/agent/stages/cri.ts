/**
 * The agent's `cri` pipeline stage. Kubernetes container runtimes prefix each log line with a time,
 * the output stream and a flag, and split long lines. This stage undoes both.
 */
import { rawBytes, rawText } from "../../lib/bytes/raw-text.ts";
import type { Entry } from "../entry.ts";
import type { BufferingStage, Next, SimpleStage, StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";
import { timestampStage } from "./timestamp.ts";

export const CRI_SCHEMA = {
  max_partial_lines: "int",
  max_partial_line_size: "int",
  max_partial_line_size_truncate: "bool",
} as const;

const DEFAULT_MAX_PARTIAL_LINES = 100;
/** A joined line is emitted once it reaches this size, even if its final part has not arrived. */
const MAX_JOINED_CHARS = 4 << 20;

/**
 * Parses `2023-11-02T04:36:20.161238895Z stderr F text`. Partial lines have P in place of F and are
 * joined.
 */
export class CriStage implements BufferingStage {
  readonly #applyTimestamp: SimpleStage;
  readonly #deps: StageDeps;
  readonly #maxPartialLines: number;
  /** A joined line is truncated to this many bytes. */
  readonly #maxLineBytes: number;
  /** Each stream's latest partial entry, holding the text joined so far. */
  readonly #latestPartials = new Map<string, Entry>();
  /** Each stream's first partial entry, which is where reading must resume after a restart. */
  readonly #firstPartials = new Map<string, Entry>();

  constructor(config: YamlValue, deps: StageDeps) {
    const settings = decodeStage(config, CRI_SCHEMA);
    this.#maxPartialLines = settings.max_partial_lines || DEFAULT_MAX_PARTIAL_LINES;
    const { max_partial_line_size: size = 0, max_partial_line_size_truncate: truncates } = settings;
    this.#maxLineBytes = truncates && size > 0 ? size : Number.POSITIVE_INFINITY;
    this.#applyTimestamp = timestampStage({ source: "time", format: "RFC3339Nano" }, deps);
    this.#deps = deps;
  }

  run(entry: Entry, next: Next): void {
    const flags = unwrap(entry);
    if (flags === undefined) {
      next(entry);
      return;
    }
    this.#applyTimestamp(entry);
    const key = entry.labels.text;
    const previous = this.#latestPartials.get(key);
    if (flags === "P" && (previous?.line.length ?? 0) < MAX_JOINED_CHARS) {
      // With too many unfinished lines, all of them are emitted as they are.
      if (this.#latestPartials.size >= this.#maxPartialLines) {
        const warning = "cri stage: partial lines upperbound exceeded. merging it to single line";
        this.#deps.logger.log("warn", warning, { threshold: this.#maxPartialLines });
        const partials = [...this.#latestPartials.values()];
        this.#clear();
        for (const partial of partials) next(partial);
      } else if (previous !== undefined) entry.line = this.#join(previous.line, entry.line);
      if (!this.#firstPartials.has(key)) this.#firstPartials.set(key, entry);
      this.#latestPartials.set(key, entry);
      return;
    }
    if (previous !== undefined) {
      entry.line = this.#join(previous.line, entry.line);
      // A later stage may buffer the line, which must then be read again from its first part.
      entry.origin = this.#firstPartials.get(key)?.origin;
      this.#latestPartials.delete(key);
      this.#firstPartials.delete(key);
    }
    next(entry);
  }

  bufferedEntries(): Iterable<Entry> {
    return this.#firstPartials.values();
  }

  #clear(): void {
    this.#latestPartials.clear();
    this.#firstPartials.clear();
  }

  #join(previous: string, line: string): string {
    const text = previous + line;
    // A UTF-16 code unit takes at most three bytes, so a short text need not be encoded.
    if (text.length * 3 <= this.#maxLineBytes) return text;
    const bytes = rawBytes(text);
    return bytes.length <= this.#maxLineBytes
      ? text
      : rawText(bytes.subarray(0, this.#maxLineBytes));
  }
}

const SPACE = /[\t\n\f\r]/;

/** Extracts the CRI fields and returns the flags, or undefined if the line has another format. */
function unwrap(entry: Entry): string | undefined {
  const { line } = entry;
  const timeEnd = line.indexOf(" ");
  const streamEnd = timeEnd + " stdout".length;
  if (timeEnd <= 0 || line[streamEnd] !== " ") return undefined;
  const stream = line.slice(timeEnd + 1, streamEnd);
  if (stream !== "stdout" && stream !== "stderr") return undefined;
  const flagsEnd = line.indexOf(" ", streamEnd + 1);
  if (flagsEnd <= streamEnd + 1) return undefined;
  const time = line.slice(0, timeEnd);
  const flags = line.slice(streamEnd + 1, flagsEnd);
  if (SPACE.test(time) || SPACE.test(flags)) return undefined;
  const content = line.slice(flagsEnd + 1);
  entry.setExtracted("time", time);
  entry.setExtracted("stream", stream);
  entry.setExtracted("flags", flags);
  entry.setExtracted("content", content);
  entry.labels = entry.labels.with("stream", stream);
  entry.line = content;
  return flags;
}
