/**
 * Predicts how Loki rewrites some regexes into substring tests. These rewrites can change the
 * meaning: `foo|.*` then requires "foo", `failed.*(card|expired)` requires "failedcard" or
 * "failedexpired", and `foo.*` on a label is no longer anchored.
 *
 * lokits never evaluates queries this way. It uses the prediction to report differences in
 * `explain`, and to print patterns as Loki does.
 */
import { type Node, runesToString } from "./ast.ts";
import { parseRegex } from "./parse.ts";
import { compileLabelRegex, compileRegex } from "./regex.ts";
import type { SimplifyMode } from "./simplify.ts";

export type LokiRewrite =
  | TextFilter
  /** Passes everything. */
  | { readonly kind: "true" }
  /** Passes all but the empty text. */
  | { readonly kind: "nonEmpty" }
  /** Passes when one of the filters does. */
  | { readonly kind: "or"; readonly filters: readonly LokiRewrite[] };

interface TextFilter {
  readonly kind: "contains" | "equals";
  /** The text to look for, in lower case if `fold` is set. */
  readonly literal: string;
  /** Case-insensitive. */
  readonly fold: boolean;
}

/** Loki rewrites only concatenations of up to this many parts, such as `.*foo.*`. */
const MAX_CONCAT = 3;

/** Undefined if Loki evaluates the pattern as a regex. Throws BadRequest if it is invalid. */
export function lokiRewrite(pattern: string, mode: SimplifyMode): LokiRewrite | undefined {
  return simplify(parseRegex(pattern), mode);
}

export type LokiDifference =
  | { readonly kind: "example"; readonly text: string; readonly matchesInLoki: boolean }
  /** Loki lower-cases both sides, which for some letters differs from Unicode case folding. */
  | { readonly kind: "folding" };

/** The search for an example is bounded, so it can miss a difference in a very long pattern. */
const MAX_SAMPLES = 128;
const MAX_SAMPLE_CHARS = 256;

/** Searches for a text on which Loki and RE2 disagree. The patterns are the operands of one `or`. */
export function findLokiDifference(
  patterns: readonly string[],
  mode: SimplifyMode,
): LokiDifference | undefined {
  const operands = patterns.map((pattern) => ({
    rewrite: lokiRewrite(pattern, mode),
    regex: mode === "label" ? compileLabelRegex(pattern) : compileRegex(pattern),
  }));
  const filters = operands.flatMap(({ rewrite }) => collectTextFilters(rewrite));
  if (filters.some(({ literal, fold }) => fold && foldsIrregularly(literal)))
    return { kind: "folding" };

  // Loki drops the always-true operands of an `or`, unless there are no others.
  const selective = operands.filter(({ rewrite }) => rewrite?.kind !== "true");
  const samples = [
    ...operands.flatMap(({ rewrite, regex }) =>
      rewrite ? generateSamples(parseRegex(regex.source)) : [],
    ),
    ...filters.map(({ literal }) => literal),
  ]
    .filter(({ length }) => length <= MAX_SAMPLE_CHARS)
    .slice(0, 2 * MAX_SAMPLES);
  // Padding exposes a lost anchor, and the newlines below expose a dot that was dropped.
  const padded = samples.flatMap((text) => [`x${text}`, `${text}x`]);
  for (const text of [...samples, ...padded, ...samples.map((text) => `${text}\n`), "\n"]) {
    const matchesInLoki =
      selective.length === 0 ||
      selective.some(({ rewrite, regex }) => (rewrite ? passes(rewrite, text) : regex.test(text)));
    if (matchesInLoki !== operands.some(({ regex }) => regex.test(text)))
      return { kind: "example", text, matchesInLoki };
  }
  return undefined;
}

function collectTextFilters(rewrite: LokiRewrite | undefined): TextFilter[] {
  if (rewrite?.kind === "or") return rewrite.filters.flatMap(collectTextFilters);
  return rewrite !== undefined && "literal" in rewrite ? [rewrite] : [];
}

/**
 * Whether lower-casing and case folding may disagree on a lower-case literal. They do for letters
 * with two lower-case forms, such as σ and ς, and for `İ`.
 */
function foldsIrregularly(literal: string): boolean {
  return /\u0345|[\u00b5σς]|i\u0307/.test(literal);
}

function passes(rewrite: LokiRewrite, text: string): boolean {
  if (rewrite.kind === "true") return true;
  if (rewrite.kind === "nonEmpty") return text !== "";
  if (rewrite.kind === "or") return rewrite.filters.some((filter) => passes(filter, text));
  const value = rewrite.fold ? text.toLowerCase() : text;
  return rewrite.kind === "equals" ? value === rewrite.literal : value.includes(rewrite.literal);
}

/** Generates sample texts that the pattern matches, using `x` for each wildcard. */
function generateSamples(node: Node): string[] {
  const simple = withoutCaptures(node);
  switch (simple?.kind) {
    case "empty":
      return [""];
    case "literal":
      return [runesToString(simple.runes)];
    case "alternate":
      return simple.subs.flatMap(generateSamples).slice(0, MAX_SAMPLES);
    case "concat":
      return simple.subs
        .map(generateSamples)
        .reduce((heads, tails) =>
          heads.flatMap((head) => tails.map((tail) => head + tail)).slice(0, MAX_SAMPLES),
        );
    default:
      return ["x"];
  }
}

function simplify(node: Node, mode: SimplifyMode): LokiRewrite | undefined {
  const simple = withoutCounts(node);
  switch (simple?.kind) {
    case "capture":
      return simplify(simple.sub, mode);
    case "alternate":
      return combineBranches(simple.subs.map((sub) => simplify(sub, mode)));
    case "concat":
      return simplifyConcat(simple.subs, undefined);
    case "literal": {
      const kind = mode === "line" ? "contains" : "equals";
      return textFilter(kind, runesToString(simple.runes), simple.fold);
    }
    case "star":
      return isDot(simple.sub) ? { kind: "true" } : undefined;
    case "plus":
      return isDot(simple.sub) ? { kind: "nonEmpty" } : undefined;
    case "empty":
      return { kind: "true" };
    default:
      return undefined;
  }
}

/**
 * Combines branches with OR, or returns undefined if any has no rewrite. Like Loki, it drops
 * always-true branches, so `foo|.*` becomes `foo`.
 */
function combineBranches(branches: readonly (LokiRewrite | undefined)[]): LokiRewrite | undefined {
  const filters: LokiRewrite[] = [];
  for (const branch of branches) {
    if (branch === undefined) return undefined;
    if (branch.kind === "or") filters.push(...branch.filters);
    else if (branch.kind !== "true") filters.push(branch);
  }
  if (filters.length === 0) return { kind: "true" };
  return filters.length === 1 ? filters[0] : { kind: "or", filters };
}

/** The literal prefix accumulated while descending into nested alternatives. */
interface Prefix {
  readonly text: string;
  readonly fold: boolean;
}

/**
 * Rewrites one literal with `.*` beside it or alternatives after it, such as `.*foo.*` or
 * `foo(bar|quux)`.
 */
function simplifyConcat(
  parts: readonly Node[],
  outer: Prefix | undefined,
): LokiRewrite | undefined {
  const subs = parts.map(withoutCaptures).filter((sub) => sub?.kind !== "empty");
  if (subs.length > MAX_CONCAT) return undefined;
  let prefix = outer;
  let literals = 0;
  const filters: LokiRewrite[] = [];
  for (const sub of subs) {
    if (sub?.kind === "literal") {
      if (++literals > 1) return undefined;
      prefix = extendPrefix(prefix, sub);
      if (prefix === undefined) return undefined;
    } else if (sub?.kind === "alternate" && prefix !== undefined) {
      const branches = appendBranches(sub.subs, prefix);
      if (branches === undefined) return undefined;
      filters.push(...branches);
    } else if (sub?.kind !== "star" || !isDot(sub.sub)) return undefined;
  }
  if (filters.length > 0) return combineBranches(filters);
  return prefix === undefined ? undefined : textFilter("contains", prefix.text, prefix.fold);
}

/** Appends each branch to the prefix. */
function appendBranches(branches: readonly Node[], prefix: Prefix): LokiRewrite[] | undefined {
  const filters: LokiRewrite[] = [];
  for (const branch of branches) {
    const filter = appendBranch(withoutCounts(branch), prefix);
    if (filter === undefined) return undefined;
    filters.push(filter);
  }
  return filters;
}

function appendBranch(branch: Node | undefined, prefix: Prefix): LokiRewrite | undefined {
  switch (branch?.kind) {
    case "empty":
      return textFilter("contains", prefix.text, prefix.fold);
    case "literal": {
      const longer = extendPrefix(prefix, branch);
      return longer && textFilter("contains", longer.text, longer.fold);
    }
    case "star":
      return isDot(branch.sub) ? textFilter("contains", prefix.text, prefix.fold) : undefined;
    case "concat":
      return simplifyConcat(branch.subs, prefix);
    default:
      return undefined;
  }
}

/** Returns undefined if the prefix and the literal differ in case sensitivity. */
function extendPrefix(
  prefix: Prefix | undefined,
  literal: Node & { kind: "literal" },
): Prefix | undefined {
  const text = runesToString(literal.runes);
  if (prefix === undefined) return { text, fold: literal.fold };
  return prefix.fold === literal.fold ? { text: prefix.text + text, fold: prefix.fold } : undefined;
}

function textFilter(kind: "contains" | "equals", literal: string, fold: boolean): TextFilter {
  return { kind, literal: fold ? literal.toLowerCase() : literal, fold };
}

/** Loki recognizes only the dot without the s flag. */
function isDot(node: Node): boolean {
  return node.kind === "anyNotNewline";
}

function withoutCaptures(node: Node): Node | undefined {
  let inner = withoutCounts(node);
  while (inner?.kind === "capture") inner = withoutCounts(inner.sub);
  return inner;
}

/**
 * Replaces a counted repetition with its simple form, such as `x*` for `x{0,}`. Returns undefined
 * for other counts, which Loki never rewrites to a literal.
 */
function withoutCounts(node: Node): Node | undefined {
  // A nested `(?:x*)*` is also reduced, to `x*`.
  if (node.kind === "star" && node.sub.kind === "star" && node.greedy === node.sub.greedy) {
    return withoutCounts(node.sub);
  }
  if (node.kind !== "repeat") return node;
  const { min, max, greedy, sub } = node;
  if (max === 0) return { kind: "empty" };
  if (min === 1 && max === 1) return withoutCounts(sub);
  if (max === -1 && min <= 1) return { kind: min === 0 ? "star" : "plus", greedy, sub };
  return undefined;
}
