/**
 * Simplifies the alternatives of a regex in the same four passes as Go's regexp/syntax: factor out
 * common literal prefixes, factor out common leading nodes, merge single characters into a class,
 * and drop repeated empty alternatives. For example, `foo|foobar` becomes `foo(?:|bar)`, and
 * `abc|abd` becomes `ab[cd]`.
 */
import { EMPTY, isOneChar, type Literal, type Node, sameNode } from "./ast.ts";
import { appendRanges, cleanRanges, MAX_RUNE, type Ranges } from "./ranges.ts";
import { getCaseVariants } from "./unicode.ts";

const NEWLINE = 0x0a;

/** Combines nodes, flattening nested nodes of the same kind and factoring alternatives. */
export function combineNodes(kind: "concat" | "alternate", subs: Node[]): Node {
  if (subs.length === 1) return subs[0]!;
  const flat = subs.flatMap((sub) => (sub.kind === kind ? sub.subs : [sub]));
  if (kind === "concat") return { kind, subs: flat };
  const factored = factor(flat);
  return factored.length === 1 ? factored[0]! : { kind, subs: factored };
}

function factor(subs: Node[]): Node[] {
  if (subs.length < 2) return subs;
  const merged = mergeCharRuns(factorLeadingNodes(factorPrefixes(subs)));
  return merged.filter((sub, index) => sub.kind !== "empty" || merged[index + 1]?.kind !== "empty");
}

/** Factors the common literal prefix out of each run of adjacent alternatives. */
function factorPrefixes(subs: readonly Node[]): Node[] {
  const out: Node[] = [];
  let start = 0;
  let prefix: Literal | undefined;
  // The extra iteration past the end emits the last run.
  for (let index = 0; index <= subs.length; index++) {
    const next = index < subs.length ? leadingLiteral(subs[index]!) : undefined;
    const sharedLength = commonLength(prefix, next);
    if (sharedLength > 0) {
      prefix = { ...prefix!, runes: prefix!.runes.slice(0, sharedLength) };
      continue;
    }
    if (index === start + 1) out.push(subs[start]!);
    else if (index > start) {
      const size = prefix!.runes.length;
      const suffixes = subs.slice(start, index).map((sub) => withoutPrefix(sub, size));
      out.push({ kind: "concat", subs: [prefix!, combineNodes("alternate", suffixes)] });
    }
    start = index;
    prefix = next;
  }
  return out;
}

/** Factors an equal first node out of each run of adjacent alternatives, as in `[ab]c|[ab]d`. */
function factorLeadingNodes(subs: readonly Node[]): Node[] {
  const out: Node[] = [];
  let start = 0;
  let first: Node | undefined;
  // The extra iteration past the end emits the last run.
  for (let index = 0; index <= subs.length; index++) {
    const next = index < subs.length ? leadingNode(subs[index]!) : undefined;
    if (first !== undefined && next !== undefined && isFixed(first) && sameNode(first, next)) {
      continue;
    }
    if (index === start + 1) out.push(subs[start]!);
    else if (index > start) {
      const suffixes = subs.slice(start, index).map(withoutLeadingNode);
      out.push({ kind: "concat", subs: [first!, combineNodes("alternate", suffixes)] });
    }
    start = index;
    first = next;
  }
  return out;
}

/** Runs of single characters become one class. */
function mergeCharRuns(subs: readonly Node[]): Node[] {
  const out: Node[] = [];
  for (let index = 0; index < subs.length;) {
    const start = index;
    while (index < subs.length && isOneChar(subs[index]!)) index += 1;
    if (index === start) out.push(subs[index++]!);
    else if (index === start + 1) out.push(subs[start]!);
    else out.push(mergeSingleChars(subs.slice(start, index)));
  }
  return out;
}

/** Merges single-character nodes into one node that matches any of them. */
export function mergeSingleChars(chars: readonly Node[]): Node {
  const [first] = chars;
  if (first?.kind === "literal" && chars.every((char) => sameNode(first, char))) return first;
  const ranges: Ranges = [];
  for (const char of chars) appendRanges(ranges, getCharRanges(char));
  return normalizeClass(ranges);
}

/** Returns a class, or a dot node if the ranges are equivalent to one. */
export function normalizeClass(ranges: Ranges): Node {
  const clean = cleanRanges(ranges);
  if (clean.length === 2 && clean[0] === 0 && clean[1] === MAX_RUNE) return { kind: "any" };
  const [low, beforeNewline, afterNewline, high] = clean;
  const isDot = low === 0 && beforeNewline === NEWLINE - 1 && afterNewline === NEWLINE + 1;
  if (clean.length === 4 && isDot && high === MAX_RUNE) return { kind: "anyNotNewline" };
  return { kind: "class", ranges: clean };
}

/** Returns the code point ranges that a single-character node matches. */
export function getCharRanges(node: Node): Ranges {
  switch (node.kind) {
    case "literal": {
      const rune = node.runes[0]!;
      return (node.fold ? getCaseVariants(rune) : [rune]).flatMap((variant) => [variant, variant]);
    }
    case "class":
      return node.ranges;
    case "anyNotNewline":
      return [0, NEWLINE - 1, NEWLINE + 1, MAX_RUNE];
    default:
      return [0, MAX_RUNE];
  }
}

function leadingLiteral(node: Node): Literal | undefined {
  const first = node.kind === "concat" ? node.subs[0] : node;
  return first?.kind === "literal" ? first : undefined;
}

function commonLength(a: Literal | undefined, b: Literal | undefined): number {
  if (a === undefined || b === undefined || a.fold !== b.fold) return 0;
  let sharedLength = 0;
  while (
    sharedLength < a.runes.length &&
    sharedLength < b.runes.length &&
    a.runes[sharedLength] === b.runes[sharedLength]
  )
    sharedLength++;
  return sharedLength;
}

function withoutPrefix(node: Node, size: number): Node {
  if (node.kind === "concat") {
    const first = withoutPrefix(node.subs[0]!, size);
    const rest = node.subs.slice(1);
    if (first.kind !== "empty") return { kind: "concat", subs: [first, ...rest] };
    return rest.length === 1 ? rest[0]! : { kind: "concat", subs: rest };
  }
  if (node.kind !== "literal") return node;
  const runes = node.runes.slice(size);
  return runes.length === 0 ? EMPTY : { ...node, runes };
}

function leadingNode(node: Node): Node | undefined {
  const first = node.kind === "concat" ? node.subs[0]! : node;
  return first.kind === "empty" ? undefined : first;
}

/**
 * Only a node with a single way to match may be factored out: a character, or a fixed repetition of
 * one.
 */
function isFixed(node: Node): boolean {
  if (node.kind === "repeat") return node.min === node.max && isOneChar(node.sub);
  return isOneChar(node);
}

function withoutLeadingNode(node: Node): Node {
  if (node.kind !== "concat") return EMPTY;
  const rest = node.subs.slice(1);
  return rest.length === 1 ? rest[0]! : { kind: "concat", subs: rest };
}
