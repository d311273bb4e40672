/** Replaces a pattern with string comparisons where they accept exactly the texts that RE2 does. */
import { Memo } from "../cache/cache.ts";
import { type Literal, type Node, runesToString } from "./ast.ts";
import { parseRegex } from "./parse.ts";
import { compileRegex, type Regex } from "./regex.ts";

/** A line is searched, and a label value must match as a whole. */
export type SimplifyMode = "line" | "label";

interface Filters {
  /** With `fold` the literal is lower-case ASCII and matches in any case. Every line contains "". */
  line: { readonly kind: "contains"; readonly literal: string; readonly fold: boolean };
  /** All but `equals` stand for a literal beside `.*`, so they reject a value that has a newline. */
  label: { readonly kind: "equals" | "prefix" | "suffix" | "infix"; readonly literal: string };
}

export type Simplified<Mode extends SimplifyMode> =
  | Filters[Mode]
  | { readonly kind: "regex"; readonly regex: Regex };

/** The pattern matches if any of the filters does. Throws BadRequest if it is invalid. */
export function simplifyRegex<Mode extends SimplifyMode>(
  pattern: string,
  mode: Mode,
): readonly Simplified<Mode>[] {
  const simplify = mode === "line" ? lineFilters : labelFilters;
  return cache.get(`${mode} ${pattern}`, () => simplify(pattern)) as Simplified<Mode>[];
}

/** The parts of a query share one automaton. There are few entries, because one may take megabytes. */
const cache = new Memo<Simplified<SimplifyMode>[]>(4);

const NOT_ASCII = /[^\x00-\x7f]/;

function lineFilters(pattern: string): Simplified<"line">[] {
  const branches = toBranches(parseRegex(pattern));
  if (branches === undefined || branches.some(({ text, fold }) => fold && NOT_ASCII.test(text)))
    return [{ kind: "regex", regex: compileRegex(pattern) }];
  return branches.map(({ text, fold }) => ({
    kind: "contains",
    literal: fold ? text.toLowerCase() : text,
    fold,
  }));
}

function labelFilters(pattern: string): Simplified<"label">[] {
  // Compiled first, so that an error quotes the anchored pattern.
  const regex = compileRegex(pattern, { anchored: true });
  const branches = toBranches(parseRegex(pattern));
  if (branches === undefined || branches.some(({ text, fold }) => fold || text.includes("\n")))
    return [{ kind: "regex", regex }];
  return branches.map(({ text: literal, openStart, openEnd }) => {
    if (openStart) return { kind: openEnd ? "infix" : "suffix", literal };
    return { kind: openEnd ? "prefix" : "equals", literal };
  });
}

/** A literal, with `.*` on each open side. */
interface Branch {
  readonly text: string;
  readonly fold: boolean;
  readonly openStart: boolean;
  readonly openEnd: boolean;
}

const EMPTY_BRANCH: Branch = { text: "", fold: false, openStart: false, openEnd: false };
const WILDCARD: Branch = { text: "", fold: false, openStart: true, openEnd: true };

/** Bounds the copies of a prefix, of which every alternative after it gets one. */
const PREFIX_CHARS_MAX = 1 << 18;
/** Nested or repeated `.*` and groups would each copy the list of alternatives. */
const PARTS_MAX = 4;

/** Alternatives that together match what the node does; undefined if it has no such form. */
function toBranches(node: Node): Branch[] | undefined {
  switch (node.kind) {
    case "empty":
      return [EMPTY_BRANCH];
    case "literal":
      if (!isVerbatim(node)) return undefined;
      return [{ ...EMPTY_BRANCH, text: runesToString(node.runes), fold: node.fold }];
    case "capture":
      return toBranches(node.sub);
    case "star":
      return node.sub.kind === "anyNotNewline" ? [WILDCARD] : undefined;
    case "alternate":
      return allDefined(node.subs.map(toBranches))?.flat();
    case "concat":
      if (node.subs.length > PARTS_MAX) return undefined;
      return node.subs.map(toBranches).reduce(concatenate);
    default:
      return undefined;
  }
}

/** U+FFFD also matches invalid bytes, and a surrogate matches nothing. */
function isVerbatim({ runes }: Literal): boolean {
  return runes.every((rune) => rune !== 0xfffd && (rune < 0xd800 || rune > 0xdfff));
}

function concatenate(heads?: Branch[], tails?: Branch[]): Branch[] | undefined {
  if (heads === undefined || tails === undefined) return undefined;
  // After alternatives, more text is faster to find with the automaton and its required literals.
  if (heads.length > 1 && (tails.length > 1 || tails[0]!.text !== "")) return undefined;
  if (heads[0]!.text.length * tails.length > PREFIX_CHARS_MAX) return undefined;
  return allDefined(heads.flatMap((head) => tails.map((tail) => join(head, tail))));
}

function join(head: Branch, tail: Branch): Branch | undefined {
  if (tail.text === "" && !tail.openEnd) return head;
  if (head.text === "") return { ...tail, openStart: head.openStart || tail.openStart };
  if (tail.text === "") return { ...head, openEnd: true };
  if (head.openEnd || tail.openStart || head.fold !== tail.fold) return undefined;
  return { ...head, text: head.text + tail.text, openEnd: tail.openEnd };
}

function allDefined<T>(items: (T | undefined)[]): T[] | undefined {
  return items.every((item) => item !== undefined) ? items : undefined;
}
