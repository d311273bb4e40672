/**
 * Lenient helpers for looking up a few fields, such as the level, in a JSON or logfmt log line
 * without running a LogQL parser.
 */

import type { Block } from "../../model/block.ts";
import { fromUtf8 } from "../bytes/text.ts";

/** Only this many bytes of a line are inspected. */
export const MAX_INSPECTED_BYTES = 16_384;

/** Returns the text of a line, cut off after `MAX_INSPECTED_BYTES`. */
export function decodeLinePrefix(block: Block, row: number): string {
  return fromUtf8(block.text, block.starts[row]!, lineEnd(block, row));
}

/** Returns the end of the inspected part of a line. */
export function lineEnd({ starts, ends }: Block, row: number): number {
  return Math.min(ends[row]!, starts[row]! + MAX_INSPECTED_BYTES);
}

/** A cheap guess that looks only at the outer braces. */
export function isJson(line: string): boolean {
  return line.startsWith("{") && line.endsWith("}");
}

export type JsonObject = Readonly<Record<string, unknown>>;

/**
 * Returns the line's object and its nested objects down to a depth, outermost first; none for
 * invalid JSON.
 */
export function parseJsonObjects(line: string, maxDepth: number): readonly JsonObject[] {
  let object: JsonObject;
  try {
    object = JSON.parse(line);
  } catch {
    return [];
  }
  const objects = [object];
  for (let depth = 1, from = 0; depth < maxDepth; depth++) {
    const parents = objects.slice(from);
    from = objects.length;
    objects.push(...parents.flatMap((item) => Object.values(item).filter(isObject)));
  }
  return objects;
}

/** Returns the value from the first object that has it as an own property. */
export function findValue(objects: readonly JsonObject[], name: string): unknown {
  return objects.find((item) => Object.hasOwn(item, name))?.[name];
}

/** Yields the name and value of everything that looks like a logfmt pair. */
export function* scanLogfmtPairs(line: string): Generator<[name: string, value: string]> {
  for (const [, name, quoted, bare] of line.matchAll(LOGFMT)) {
    const value = quoted ?? bare;
    if (value !== undefined) yield [name!, value];
  }
}

/**
 * Matches one logfmt pair. A quoted value with escapes is consumed but not captured, so that text
 * inside it is not mistaken for further pairs.
 */
const LOGFMT = /(?<!\S)([^\s="]+)=(?:"([^"\\]*)"|([^\s"]+)|"[^"\\]*(?:\\.[^"\\]*)+")/g;

/** Calls `read` with each name in turn, and returns the first result that is not "". */
export function firstNonEmpty(
  names: readonly string[],
  read: (name: string) => string,
): string | undefined {
  for (const name of names) {
    const value = read(name);
    if (value !== "") return value;
  }
  return undefined;
}

export function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
