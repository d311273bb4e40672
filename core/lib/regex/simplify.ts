/**
 * Replaces simple regexes with equivalent but faster string comparisons. The pattern is expanded
 * into alternatives that are each a literal with an optional `.*` on either side: for example,
 * `foo(bar|quux).*` becomes a search for "foobar" or "fooquux". Other patterns stay regexes.
 */
import { Memo } from "../cache/cache.ts";
import { type Literal, type Node, runesToString } from "./ast.ts";
import { parseRegex } from "./parse.ts";
import { compileLabelRegex, compileRegex, type Regex } from "./regex.ts";

/**
 * A line filter may match anywhere in the line, whereas a label filter must match the whole value.
 */
export type SimplifyMode = "line" | "label";

interface Filters {
  /**
   * A substring test. If `fold` is set, it ignores case and the literal is lower-case ASCII. An
   * empty literal always matches.
   */
  line: { readonly kind: "contains"; readonly literal: string; readonly fold: boolean };
  /** A test of the whole value. `prefix`, `suffix` and `infix` replace a `.*`. */
  label: { readonly kind: "equals" | "prefix" | "suffix" | "infix"; readonly literal: string };
}

export type Simplified<Mode extends SimplifyMode> =
  Filters[Mode] | { readonly kind: "regex"; readonly regex: Regex };

/** The pattern matches if any of the filters does. Throws BadRequest if it is invalid. */
export function simplifyRegex<Mode extends SimplifyMode>(
  pattern: string,
  mode: Mode,
): readonly Simplified<Mode>[] {
  const simplify = mode === "line" ? lineFilters : labelFilters;
  return cache.get(`${mode} ${pattern}`, () => simplify(pattern)) as Simplified<Mode>[];
}

/**
 * Lets the subqueries of a query share one compiled regex. The cache is small, because a regex may
 * take megabytes.
 */
const cache = new Memo<Simplified<SimplifyMode>[]>(4);

const NOT_ASCII = /[^\x00-\x7f]/;

function lineFilters(pattern: string): Simplified<"line">[] {
  const branches = toBranches(parseRegex(pattern), "anyNotNewline");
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
  const regex = compileLabelRegex(pattern);
  const branches = toBranches(parseRegex(pattern, { dotAll: true }), "any");
  if (branches === undefined || branches.some(({ fold }) => fold))
    return [{ kind: "regex", regex }];
  return branches.map(({ text: literal, openStart, openEnd }) => {
    if (openStart) return { kind: openEnd ? "infix" : "suffix", literal };
    return { kind: openEnd ? "prefix" : "equals", literal };
  });
}

/**
 * One alternative of a pattern: a literal, preceded by `.*` if `openStart` is set and followed by
 * `.*` if `openEnd` is.
 */
interface Branch {
  readonly text: string;
  readonly fold: boolean;
  readonly openStart: boolean;
  readonly openEnd: boolean;
}

const EMPTY_BRANCH: Branch = { text: "", fold: false, openStart: false, openEnd: false };
const WILDCARD: Branch = { text: "", fold: false, openStart: true, openEnd: true };

/**
 * Expanding `prefix(a|b|c)` copies the prefix into every alternative. This limits the total length
 * of those copies.
 */
const MAX_PREFIX_CHARS = 1 << 18;
/**
 * The longest concatenation that is expanded, since each of its elements copies the list of
 * alternatives.
 */
const MAX_CONCAT_ELEMENTS = 4;

/** Expands a node into equivalent branches, or returns undefined if that is not possible. */
function toBranches(node: Node, dot: "any" | "anyNotNewline"): Branch[] | undefined {
  const expand = (sub: Node) => toBranches(sub, dot);
  switch (node.kind) {
    case "empty":
      return [EMPTY_BRANCH];
    case "literal":
      if (!isVerbatim(node)) return undefined;
      return [{ ...EMPTY_BRANCH, text: runesToString(node.runes), fold: node.fold }];
    case "capture":
      return expand(node.sub);
    case "star":
      return node.sub.kind === dot ? [WILDCARD] : undefined;
    case "alternate":
      return allDefined(node.subs.map(expand))?.flat();
    case "concat":
      if (node.subs.length > MAX_CONCAT_ELEMENTS) return undefined;
      return node.subs.map(expand).reduce(concatenate);
    default:
      return undefined;
  }
}

/**
 * Whether a plain comparison finds this literal. In a regex, U+FFFD also matches invalid bytes, and
 * a surrogate matches nothing.
 */
function isVerbatim({ runes }: Literal): boolean {
  return runes.every((rune) => rune !== 0xfffd && (rune < 0xd800 || rune > 0xdfff));
}

function concatenate(heads?: Branch[], tails?: Branch[]): Branch[] | undefined {
  if (heads === undefined || tails === undefined) return undefined;
  // Alternatives followed by more text, such as `(ab|cd)foo`, are faster to match as a regex.
  if (heads.length > 1 && (tails.length > 1 || tails[0]!.text !== "")) return undefined;
  if (heads[0]!.text.length * tails.length > MAX_PREFIX_CHARS) return undefined;
  return allDefined(heads.flatMap((head) => tails.map((tail) => joinBranches(head, tail))));
}

function joinBranches(head: Branch, tail: Branch): Branch | undefined {
  if (tail.text === "" && !tail.openEnd) return head;
  if (head.text === "") return { ...tail, openStart: head.openStart || tail.openStart };
  if (tail.text === "") return { ...head, openEnd: true };
  // One branch cannot express a `.*` between two literals, or mixed case sensitivity.
  if (head.openEnd || tail.openStart || head.fold !== tail.fold) return undefined;
  return { ...head, text: head.text + tail.text, openEnd: tail.openEnd };
}

function allDefined<T>(items: (T | undefined)[]): T[] | undefined {
  return items.every((item) => item !== undefined) ? items : undefined;
}
