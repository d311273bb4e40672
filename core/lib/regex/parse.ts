/**
 * Parses a regular expression in RE2 syntax into a tree, like Go's regexp/syntax. It scans the
 * pattern once and builds nodes on a stack (parse-stack.ts).
 */
import { Memo } from "../cache/cache.ts";
import { getChildren, isDeeperThan, type Node, repeatsAtMost } from "./ast.ts";
import { characterAt, readClass, readClassEscape, readEscape } from "./parse-class.ts";
import { regexError } from "./parse-error.ts";
import { type Flags, NodeStack, type OpenGroup, withFlags } from "./parse-stack.ts";
import { getCaseVariants } from "./unicode.ts";

const MAX_NESTING = 1000;
const MAX_REPEAT = 1000;
const UNBOUNDED = -1;
const REPEAT_KINDS = { "*": "star", "+": "plus", "?": "quest" } as const;

/** Planning a query looks at each of its patterns several times. Trees are never modified. */
const treeCache = new Memo<Node>(32);
const MAX_CACHED_CHARS = 1024;

/** Throws BadRequest with Go's message for an invalid pattern. */
export function parseRegex(pattern: string, { dotAll = false } = {}): Node {
  const parse = () => parseUncached(pattern, dotAll);
  return pattern.length > MAX_CACHED_CHARS ? parse() : treeCache.get(`${dotAll} ${pattern}`, parse);
}

function parseUncached(pattern: string, dotAll: boolean): Node {
  const node = new Parser(pattern, dotAll).parse();
  if (isDeeperThan(node, MAX_NESTING)) throw regexError("expression nests too deeply", pattern);
  return node;
}

/** The names of the capture groups by index; index 0 is the whole match. */
export function getGroupNames(node: Node): string[] {
  const names = [""];
  const visit = (part: Node): void => {
    if (part.kind === "capture") names[part.index] = part.name ?? "";
    getChildren(part).forEach(visit);
  };
  visit(node);
  return names;
}

class Parser {
  readonly #pattern: string;
  readonly #stack = new NodeStack();
  #flags: Flags;
  #captureCount = 0;
  #nesting = 0;
  /**
   * The offset of the previous element if it was a repetition operator. It is used to reject `a**`.
   */
  #repeatOffset: number | undefined;

  constructor(pattern: string, dotAll: boolean) {
    this.#pattern = pattern;
    this.#flags = { fold: false, multiline: false, dotAll, ungreedy: false };
  }

  parse(): Node {
    for (let offset = 0; offset < this.#pattern.length;) {
      const previousRepeatOffset = this.#repeatOffset;
      this.#repeatOffset = undefined;
      offset = this.#parseElement(offset, previousRepeatOffset);
    }
    const node = this.#stack.popAlternatives();
    if (!this.#stack.isEmpty) throw regexError("missing closing )", this.#pattern);
    return node;
  }

  /** Parses the element at an offset and returns the offset after it. */
  #parseElement(offset: number, previousRepeatOffset: number | undefined): number {
    const char = characterAt(this.#pattern, offset);
    switch (char) {
      case "(":
        return this.#openGroup(offset);
      case ")":
        this.#closeGroup();
        return offset + 1;
      case "|":
        this.#stack.pushBar();
        return offset + 1;
      case "^":
        this.#stack.push({ kind: this.#flags.multiline ? "beginLine" : "beginText" });
        return offset + 1;
      case "$":
        this.#stack.push({ kind: this.#flags.multiline ? "endLine" : "endText" });
        return offset + 1;
      case ".":
        this.#stack.push({ kind: this.#flags.dotAll ? "any" : "anyNotNewline" });
        return offset + 1;
      case "[": {
        const { value, end } = readClass(this.#pattern, offset, this.#flags.fold);
        this.#stack.pushClass(value);
        return end;
      }
      case "*":
      case "+":
      case "?":
        return this.#parseRepeat(offset, offset + 1, char, previousRepeatOffset);
      case "{":
        return this.#parseCountedRepeat(offset, previousRepeatOffset);
      case "\\":
        return this.#parseEscape(offset);
      default:
        this.#pushLiteral(char.codePointAt(0)!);
        return offset + char.length;
    }
  }

  #pushLiteral(rune: number): void {
    const { fold } = this.#flags;
    this.#stack.push({ kind: "literal", fold, runes: [fold ? getCaseVariants(rune)[0]! : rune] });
  }

  #openGroup(offset: number): number {
    if (++this.#nesting > MAX_NESTING) {
      throw regexError("expression nests too deeply", this.#pattern);
    }
    if (this.#pattern[offset + 1] === "?") return this.#openNamedOrFlagGroup(offset);
    this.#stack.pushRaw(this.#createGroupMarker(++this.#captureCount));
    return offset + 1;
  }

  #createGroupMarker(capture: number, name?: string): OpenGroup {
    return { kind: "(", flags: this.#flags, capture, name };
  }

  #closeGroup(): void {
    const node = this.#stack.popAlternatives();
    const open = this.#stack.popOpenGroup();
    if (open === undefined) throw regexError("unexpected )", this.#pattern);
    this.#nesting -= 1;
    this.#flags = open.flags;
    if (open.capture === 0) this.#stack.pushGroupBody(node);
    else this.#stack.push({ kind: "capture", index: open.capture, name: open.name, sub: node });
  }

  /** Parses a named group or a flag group: `(?P<name>`, `(?<name>`, `(?i)` or `(?i-s:`. */
  #openNamedOrFlagGroup(offset: number): number {
    const pattern = this.#pattern;
    const named = /^\(\?P?</.exec(pattern.slice(offset, offset + 4));
    if (named !== null && pattern.length > offset + named[0].length) {
      const close = pattern.indexOf(">", offset);
      if (close < 0) throw regexError("invalid named capture", pattern.slice(offset));
      const name = pattern.slice(offset + named[0].length, close);
      if (!/^\w+$/.test(name)) {
        throw regexError("invalid named capture", pattern.slice(offset, close + 1));
      }
      this.#stack.pushRaw(this.#createGroupMarker(++this.#captureCount, name));
      return close + 1;
    }
    return this.#openFlags(offset);
  }

  #openFlags(offset: number): number {
    const rest = this.#pattern.slice(offset);
    // Captures the flags to set, the flags to clear, and the final `:` or `)`.
    const match = /^\(\?([imsU]*)(?:-([imsU]+))?([:)])/.exec(rest);
    if (match === null) {
      // The error quotes the valid part and the first invalid character.
      const fragment = /^\(\?(?:[imsU]*-)?[imsU]*/.exec(rest)![0];
      throw regexError(
        "invalid or unsupported Perl syntax",
        fragment + characterAt(rest, fragment.length),
      );
    }
    const [all, on = "", off = "", end] = match;
    const flags = withFlags(this.#flags, on, off);
    // `(?i:` opens a non-capturing group, which has index 0. `(?i)` opens none, so the nesting
    // level that `#openGroup` added is removed.
    if (end === ":") this.#stack.pushRaw(this.#createGroupMarker(0));
    else this.#nesting -= 1;
    this.#flags = flags;
    return offset + all.length;
  }

  #parseRepeat(
    offset: number,
    end: number,
    char: keyof typeof REPEAT_KINDS,
    previousRepeatOffset: number | undefined,
  ): number {
    const { sub, greedy, end: after } = this.#popRepeatOperand(offset, end, previousRepeatOffset);
    this.#stack.pushRaw({ kind: REPEAT_KINDS[char], greedy, sub });
    return after;
  }

  #parseCountedRepeat(offset: number, previousRepeatOffset: number | undefined): number {
    // Matches `{n}`, `{n,}` or `{n,m}`, without leading zeros.
    const match = /^\{(0|[1-9]\d*)(?:(,)(0|[1-9]\d*)?)?\}/.exec(this.#pattern.slice(offset));
    if (match === null) {
      this.#pushLiteral(0x7b); // This is not a repetition, so the brace is a literal.
      return offset + 1;
    }
    const [fragment, low = "", comma, high = ""] = match;
    const min = Number(low);
    let max = min;
    if (comma !== undefined) max = high === "" ? UNBOUNDED : Number(high);
    if (min > MAX_REPEAT || max > MAX_REPEAT || (max >= 0 && min > max)) {
      throw regexError("invalid repeat count", fragment);
    }
    const { sub, greedy, end } = this.#popRepeatOperand(
      offset,
      offset + fragment.length,
      previousRepeatOffset,
    );
    const node: Node = { kind: "repeat", greedy, min, max, sub };
    if ((min >= 2 || max >= 2) && !repeatsAtMost(node, MAX_REPEAT)) {
      throw regexError("invalid repeat count", this.#pattern.slice(offset, end));
    }
    this.#stack.pushRaw(node);
    return end;
  }

  /** Pops the operand of a repetition, and reads its optional non-greedy `?`. */
  #popRepeatOperand(offset: number, end: number, previousRepeatOffset: number | undefined) {
    const isReluctant = this.#pattern[end] === "?";
    const after = isReluctant ? end + 1 : end;
    if (previousRepeatOffset !== undefined) {
      const fragment = this.#pattern.slice(previousRepeatOffset, after);
      throw regexError("invalid nested repetition operator", fragment);
    }
    const top = this.#stack.popNode();
    if (top === undefined) {
      throw regexError(
        "missing argument to repetition operator",
        this.#pattern.slice(offset, after),
      );
    }
    this.#repeatOffset = offset;
    // The `?` suffix and the U flag each invert greediness, so together they cancel out.
    return { sub: top, greedy: isReluctant === this.#flags.ungreedy, end: after };
  }

  #parseEscape(offset: number): number {
    const pattern = this.#pattern;
    const assertion = ASSERTIONS[pattern[offset + 1] ?? ""];
    if (assertion !== undefined) {
      this.#stack.push({ kind: assertion });
      return offset + 2;
    }
    // Everything between `\Q` and `\E` is literal text.
    if (pattern[offset + 1] === "Q") {
      const close = pattern.indexOf("\\E", offset + 2);
      const quoted = pattern.slice(offset + 2, close < 0 ? pattern.length : close);
      for (const char of quoted) this.#pushLiteral(char.codePointAt(0)!);
      return close < 0 ? pattern.length : close + 2;
    }
    const group = readClassEscape(pattern, offset, this.#flags.fold);
    if (group !== undefined) {
      this.#stack.pushClass(group.value);
      return group.end;
    }
    const { value, end } = readEscape(pattern, offset);
    this.#pushLiteral(value);
    return end;
  }
}

type Assertion = "beginText" | "endText" | "wordBoundary" | "noWordBoundary";

const ASSERTIONS: Readonly<Record<string, Assertion>> = {
  A: "beginText",
  z: "endText",
  b: "wordBoundary",
  B: "noWordBoundary",
};
