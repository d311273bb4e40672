/**
 * Expands patterns that match a finite set of strings, such as `a|b|c` or `pod-[01]`. Users and
 * Grafana write matchers with thousands of alternatives, which one set lookup can evaluate.
 */
import { type Node, runesToString } from "./ast.ts";

/** The maximum number of strings that one alternation or concatenation expands to. */
const MAX_TEXTS = 20_000;
/** The maximum total length of the strings that one concatenation expands to. */
const MAX_TOTAL_LENGTH = 1024 * 1024;

/**
 * Returns every string that the pattern matches in full. Returns undefined if:
 * - it uses anything but literals, classes, groups, `?` and `|`, such as `*`, `{2}` or `^`;
 * - a literal is case-insensitive;
 * - a class, alternation or concatenation exceeds one of the limits in this file.
 */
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
        if (texts === undefined || all.length + texts.length > MAX_TEXTS) return undefined;
        for (const text of texts) all.push(text);
      }
      return all;
    }
    default:
      return undefined;
  }
}

function crossProduct(heads: readonly string[], tails: readonly string[] | undefined) {
  if (tails === undefined || heads.length * tails.length > MAX_TEXTS) return undefined;
  const all = heads.flatMap((head) => tails.map((tail) => head + tail));
  const size = all.reduce((sum, text) => sum + text.length, 0);
  return size > MAX_TOTAL_LENGTH ? undefined : all;
}

/** Character classes with more code points than this are not expanded. */
const MAX_CLASS_RUNES = 16;

function expandRanges(ranges: readonly number[]): string[] | undefined {
  const texts: string[] = [];
  for (let index = 0; index < ranges.length; index += 2) {
    for (let rune = ranges[index]!; rune <= ranges[index + 1]!; rune++) {
      if (texts.push(String.fromCodePoint(rune)) > MAX_CLASS_RUNES) return undefined;
    }
  }
  return texts;
}
