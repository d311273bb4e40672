/** Promtail's positions file: how far each source was read, offsets as texts. */

import { compareText } from "../bytes/text.ts";
import { writeYaml } from "../config/write-yaml.ts";
import { readYaml } from "../config/yaml.ts";
import { GoError } from "../golang/go-error.ts";

export interface Position {
  /** An offset as text, as promtail saves it; "" when the source is done with for good. */
  readonly offset: string;
  /** By what the file is known again, should another take its name. */
  readonly mark: string;
}

export const FINISHED: Position = { offset: "", mark: "" };

export type Positions = ReadonlyMap<string, string>;

/** What stands for a file that was renamed and may still be written to. The positions file has no place for it. */
export function rotatedSource(name: string, identity: string): string {
  return `rotated:${identity}:${name}`;
}

/** The name that such a file had; undefined for other sources. */
export function rotatedFrom(source: string): string | undefined {
  return /^rotated:\d+:\d+:([\s\S]*)$/.exec(source)?.[1];
}

/** Throws GoError when the text is no such file. */
export function parsePositions(text: string): Map<string, string> {
  const plain = plainPositions(text);
  if (plain !== undefined) return plain;
  const { root, problems } = readYaml(text);
  if (problems.length > 0)
    throw new GoError(`yaml: line ${problems[0]!.line}: ${problems[0]!.text}`);
  const positions = new Map<string, string>();
  if (root === undefined || (root.kind === "scalar" && root.tag === "null")) return positions;
  if (root.kind !== "map") throw new GoError("yaml: positions are a map of paths and offsets");
  const list = root.entries.find(({ key }) => key === "positions")?.value;
  if (list?.kind !== "map") return positions;
  for (const { key, value } of list.entries)
    if (value.kind === "scalar") positions.set(key, value.text);
  return positions;
}

/** A path that YAML takes as it stands. */
const PLAIN_PATH = /^\/[\w./@+=-]{0,1000}$/;

/** Fast path: a file as it is written here and by promtail. A reader of all YAML takes many seconds for 50,000 paths. */
function plainPositions(text: string): Map<string, string> | undefined {
  const [head, ...lines] = text.trimEnd().split("\n");
  if (head !== "positions:") return undefined;
  const positions = new Map<string, string>();
  const others = lines.filter((line) => {
    const [, path = "", offset = ""] = /^ {2}(\S+): "(\d+)"$/.exec(line) ?? [];
    return !(PLAIN_PATH.test(path) && positions.set(path, offset));
  });
  if (positions.size === 0) return undefined;
  const rest = [head, ...others].join("\n");
  if (readYaml(rest).problems.length > 0) return undefined;
  for (const [source, offset] of parsePositions(rest)) positions.set(source, offset);
  return positions;
}

export function printPositions(positions: Positions): string {
  const sorted = [...positions].sort(([a], [b]) => compareText(a, b));
  if (sorted.length === 0) return "positions: {}\n";
  const lines = sorted.map(([path, offset]) => {
    if (PLAIN_PATH.test(path)) return `  ${path}: ${JSON.stringify(offset)}\n`;
    const [, key] = /^([\s\S]*): x\n$/.exec(writeYaml({ [path]: "x" })) ?? [];
    return `  ${key}: ${JSON.stringify(offset)}\n`;
  });
  return `positions:\n${lines.join("")}`;
}
