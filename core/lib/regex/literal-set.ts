/**
 * Expands patterns that match a finite set of strings, such as `a|b|c` or `pod-[01]`. Users and
 * Grafana write matchers with thousands of alternatives, which one set lookup can evaluate.
 */
import { type Node, runesToString } from "./ast.ts";

const TEXTS_MAX = 20_000;
const SIZE_MAX = 1024 * 1024;

/** Returns every string that the pattern matches in full, or undefined if there are too many. */
export function expandToLiteralSet(node: Node): ReadonlySet<string> | undefined {
  const texts = expand(node);
  return texts && new Set(texts);
}

function expand(node: Node): string[] | undefined {
  switch (node.kind) {
    case "empty":
      return [""];
    case "literal":
      return node.fold ? undefined : [runesToString(node.runes)];
    case "class":
      return expandRanges(node.ranges);
    case "capture":
      return expand(node.sub);
    case "quest": {
      const texts = expand(node.sub);
      return texts && ["", ...texts];
    }
    case "concat":
      return node.subs.reduce<string[] | undefined>(
        (heads, sub) => heads && crossProduct(heads, expand(sub)),
        [""],
      );
    case "alternate": {
      const all: string[] = [];
      for (const sub of node.subs) {
        const texts = expand(sub);
        if (texts === undefined || all.length + texts.length > TEXTS_MAX) return undefined;
        for (const text of texts) all.push(text);
      }
      return all;
    }
    default:
      return undefined;
  }
}

function crossProduct(heads: readonly string[], tails: readonly string[] | undefined) {
  if (tails === undefined || heads.length * tails.length > TEXTS_MAX) return undefined;
  const all = heads.flatMap((head) => tails.map((tail) => head + tail));
  const size = all.reduce((sum, text) => sum + text.length, 0);
  return size > SIZE_MAX ? undefined : all;
}

const RUNES_MAX = 16;

function expandRanges(ranges: readonly number[]): string[] | undefined {
  const texts: string[] = [];
  for (let index = 0; index < ranges.length; index += 2) {
    for (let rune = ranges[index]!; rune <= ranges[index + 1]!; rune++) {
      if (texts.push(String.fromCodePoint(rune)) > RUNES_MAX) return undefined;
    }
  }
  return texts;
}
