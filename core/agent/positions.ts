/**
 * Parses and formats promtail's positions file. It records how far the agent has read each source
 * (a log file, the journal or a container), so that reading resumes there after a restart.
 */

import { readYaml } from "../config/yaml.ts";
import { compareText } from "../lib/bytes/text.ts";
import { GoError } from "../lib/go/go-error.ts";

export interface Position {
  /** The offset as a string, as promtail saves it. "" means that the source is finished. */
  readonly offset: string;
  /**
   * Source-specific data that promtail's format has no room for. For a file, this is a fingerprint
   * that tells it apart from a later file with the same name.
   */
  readonly mark: string;
  /** Set if a stage took the timestamps of earlier lines from their text. */
  readonly usedTimes?: UsedTimes;
}

/** A summary of the timestamps that lines were given, so that their repeats can avoid them. */
export interface UsedTimes {
  readonly latestNs: bigint;
  /** The furthest that a line was moved from its own time. */
  readonly maxShiftNs: bigint;
}

export function formatUsedTimes({ latestNs, maxShiftNs }: UsedTimes): string {
  return `${latestNs} ${maxShiftNs}`;
}

/** Returns the property to spread into a position. */
export function parseUsedTimes(text = ""): Pick<Position, "usedTimes"> {
  const [, latest, maxShift] = /^(-?\d+) (\d+)$/.exec(text) ?? [];
  return latest ? { usedTimes: { latestNs: BigInt(latest), maxShiftNs: BigInt(maxShift!) } } : {};
}

/** Recorded for a source that will not be read again, to remove its saved position. */
export const FINISHED: Position = { offset: "", mark: "" };

export type Positions = ReadonlyMap<string, string>;

/**
 * Returns the key under which the agent tracks a rotated file: one that was renamed but may still
 * be written to. Such keys are not saved in the positions file.
 */
export function formatRotatedSource(name: string, identity: string): string {
  return `rotated:${identity}:${name}`;
}

/** Returns the original name of a rotated source, or undefined for other sources. */
export function parseRotatedSource(source: string): string | undefined {
  // The two numbers are the file's identity.
  return /^rotated:\d+:\d+:([\s\S]*)$/.exec(source)?.[1];
}

/** Throws GoError if the text is not a positions file. */
export function parsePositions(text: string): Map<string, string> {
  const parsed = parsePositionsFast(text);
  if (parsed !== undefined) return parsed;
  const { root, problems } = readYaml(text);
  if (problems.length > 0)
    throw new GoError(`yaml: line ${problems[0]!.line}: ${problems[0]!.text}`);
  const positions = new Map<string, string>();
  if (root === undefined || (root.kind === "scalar" && root.tag === "null")) return positions;
  if (root.kind !== "map") throw new GoError("yaml: positions must be a map of paths to offsets");
  const list = root.entries.find(({ key }) => key === "positions")?.value;
  if (list?.kind !== "map") return positions;
  for (const { key, value } of list.entries)
    if (value.kind === "scalar") positions.set(key, value.text);
  return positions;
}

/** A path, or the key of a container or journal, that needs no quoting in YAML. */
const PLAIN_PATH = /^(?:\/|cursor-|journal-)[\w./@+=-]{0,1000}$/;

/**
 * A fast path for the exact layout that lokits and promtail write; returns undefined for any other.
 * The full YAML parser takes many seconds for 50,000 paths.
 */
function parsePositionsFast(text: string): Map<string, string> | undefined {
  const [head, ...lines] = text.trimEnd().split("\n");
  if (head !== "positions:") return undefined;
  const positions = new Map<string, string>();
  const unparsedLines: string[] = [];
  for (const line of lines) {
    const [, path = "", offset = ""] = /^ {2}(\S+): "(\d+)"$/.exec(line) ?? [];
    if (PLAIN_PATH.test(path)) positions.set(path, offset);
    else unparsedLines.push(line);
  }
  if (positions.size === 0) return undefined;
  // The remaining lines, such as those with quoted paths, go through the full parser.
  const rest = [head, ...unparsedLines].join("\n");
  if (readYaml(rest).problems.length > 0) return undefined;
  for (const [source, offset] of parsePositions(rest)) positions.set(source, offset);
  return positions;
}

export function printPositions(positions: Positions): string {
  const sorted = [...positions].sort(([a], [b]) => compareText(a, b));
  if (sorted.length === 0) return "positions: {}\n";
  // A JSON string is valid YAML, and far quicker to write for many paths.
  const lines = sorted.map(
    ([path, offset]) =>
      `  ${PLAIN_PATH.test(path) ? path : JSON.stringify(path)}: ${JSON.stringify(offset)}\n`,
  );
  return `positions:\n${lines.join("")}`;
}
