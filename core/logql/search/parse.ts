/**
 * Parses the search syntax, which people can use instead of LogQL:
 *
 *     search       = alternatives { ["AND"] alternatives }
 *     alternatives = operand { "OR" operand }
 *     operand      = ("-" | "NOT") operand | "(" search ")" | comparison | ["*="] (phrase | word)
 *     comparison   = name (operator | ":") (phrase | word)
 *
 * The parser is written by hand because the web UI loads it with its first screen.
 */
import { BadRequest } from "../../model/errors.ts";
import { LEVEL_NAMES } from "../../model/levels.ts";

export type Search = Group | { readonly kind: "not"; readonly operand: Search } | Term;

interface Group {
  readonly kind: "and" | "or";
  readonly operands: readonly Search[];
  /** Whether an `and` is written with `AND`, or an `or` in parentheses. */
  readonly isExplicit?: boolean;
}

export type Term = TextTerm | Comparison;

interface Value {
  readonly value: string;
  /** A quoted value is literal. In any other, `*` is a wildcard. */
  readonly isQuoted: boolean;
}

export interface TextTerm extends Value {
  readonly kind: "text";
  /** Set for `*=value`, which does not match a part of a longer value. */
  readonly isWhole?: true;
  /** The term as the user wrote it. */
  readonly typed: string;
}

export type OrderOperator = "<" | "<=" | ">" | ">=";

/** `!=` and `!~` are parsed as the negations of `=` and `=~`. */
export interface Comparison extends Value {
  readonly kind: "comparison";
  readonly name: string;
  readonly operator: "=" | "=~" | OrderOperator;
  /** The operator as it was written, with any spaces around it. */
  readonly sign: string;
  /** The term as the user wrote it. */
  readonly typed: string;
}

const MAX_DEPTH = 32;
const MAX_TERMS = 200;

const SPACE = /\s*/y;
const AND = /AND(?=[\s()]|$)/y;
const OR = /OR(?=[\s()]|$)/y;
/** A hyphen is text in `--force`, in `->`, and on its own. */
const NOT = /NOT(?=[\s()]|$)|-(?=[^\s)>-])/y;
const GROUP_END = /\)|$/y;
const WORD_END = /[\s)]|$/y;
const PHRASE = /"((?:[^"\\]|\\.)*)"/sy;
/** Single and curly quotes are also apostrophes, so they count only in pairs around whole words. */
const OTHER_PHRASE = /(?:['‘]([^'‘’]+)['’]|[“„]([^“”]+)[”“])(?=[\s)]|$)/y;
/** A name cannot end in a hyphen, so `a->b` is text. */
const NAME = String.raw`([\p{L}_@][\p{L}\p{M}\w.@-]*)(?<!-)`;
/** Captures a field name, the operator and the spaces on each side of it. */
const NAME_AND_OPERATOR = new RegExp(`${NAME}( *)(=~|!~|[!<>=]=|[=<>])( *)`, "uy");
/** Matches the start of `status:500` or `status:>=500`, but not of a URL, `C:\data` or `std::map`. */
const NAME_AND_COLON = new RegExp(
  String.raw`${NAME}:(?:([<>]=?)(?=-?\.?\d)|(?="(?:[^"\\]|\\.)*")|(?!//|[\s:\\()"|&!]|$))`,
  "uy",
);
const ANY_NAME = /\*=(?=[^\s)])/y;
const GROUP_OF_VALUES = /([\w.@-]+):\([^\s()]+ (?:OR|or) /y;
/** Operators of LogQL and of other search languages, which are unlikely to be meant as text. */
const FOREIGN_OPERATOR = /^(?:&&|\|[|=~>]?|![=~])$/;

/** Throws BadRequest for invalid syntax. The empty search is an `and` without operands. */
export function parseSearch(text: string): Search {
  return new Parser(text).parse();
}

/** Lists the words, phrases and comparisons of a search. */
export function listTerms(search: Search): Term[] {
  if ("operands" in search) return search.operands.flatMap(listTerms);
  return search.kind === "not" ? listTerms(search.operand) : [search];
}

/** Prints a search with its terms as they were typed, and every inner group in parentheses. */
export function printSearch(search: Search): string {
  const printOperand = (operand: Search) =>
    "operands" in operand ? `(${printSearch(operand)})` : printSearch(operand);
  if ("operands" in search)
    return search.operands.map(printOperand).join(search.kind === "or" ? " OR " : " ");
  if (search.kind !== "not") return search.typed;
  const { operand } = search;
  if (operand.kind === "comparison" && operand.sign.includes("!")) return operand.typed;
  return `NOT ${printOperand(operand)}`;
}

/** Quotes text for use in a search, as a phrase or as the value of a comparison. */
export function quotePhrase(text: string): string {
  return `"${text.replace(/["\\]/g, "\\$&")}"`;
}

/** Returns the error for a search that the user may have meant as literal text. */
export function invalidSearch(problem: string): BadRequest {
  return new BadRequest(`invalid search: ${problem}; put literal text in double quotes`);
}

class Parser {
  readonly #text: string;
  #position = 0;
  #termCount = 0;

  constructor(text: string) {
    this.#text = text;
  }

  parse(): Search {
    const search = this.#parseSearch(0);
    if (this.#position < this.#text.length) throw this.#error('unmatched ")"');
    return search;
  }

  #parseSearch(depth: number): Search {
    const operands: Search[] = [];
    let isExplicit = false;
    this.#consume(SPACE);
    while (!this.#peek(GROUP_END)) {
      if (operands.length > 0 && this.#consume(AND)) isExplicit = true;
      operands.push(this.#parseAlternatives(depth));
    }
    return operands.length === 1 ? operands[0]! : { kind: "and", operands, isExplicit };
  }

  #parseAlternatives(depth: number): Search {
    const operands: Search[] = [];
    do {
      operands.push(this.#parseOperand(depth));
      this.#consume(SPACE);
    } while (this.#consume(OR));
    return operands.length === 1 ? operands[0]! : { kind: "or", operands };
  }

  #parseOperand(depth: number): Search {
    if (depth > MAX_DEPTH) throw this.#error(`more than ${MAX_DEPTH} levels of nesting`);
    this.#expectOperand();
    if (this.#consume(NOT)) return { kind: "not", operand: this.#parseOperand(depth + 1) };
    if (this.#consume(/\(/y)) {
      this.#expectOperand();
      const group = this.#parseSearch(depth + 1);
      if (!this.#consume(/\)/y)) throw this.#error('missing ")"');
      return group.kind === "or" ? { ...group, isExplicit: true } : group;
    }
    if (++this.#termCount > MAX_TERMS) throw this.#error(`more than ${MAX_TERMS} terms`);
    const anyName = this.#consume(ANY_NAME);
    if (anyName) return { kind: "text", isWhole: true, ...this.#parseTermEnd(anyName.index) };
    return (
      this.#parseComparison() ??
      this.#parseColonComparison() ?? { kind: "text", ...this.#parseTermEnd(this.#position) }
    );
  }

  #parseColonComparison(): Comparison | undefined {
    const grouped = this.#peek(GROUP_OF_VALUES)?.[1];
    if (grouped) throw this.#error(`write alternatives as ${grouped}:a OR ${grouped}:b`);
    const match = this.#consume(NAME_AND_COLON);
    if (match === null) return undefined;
    const [, name = "", order = ""] = match;
    const operator = (order || "=") as Comparison["operator"];
    return {
      kind: "comparison",
      name,
      operator,
      sign: `:${order}`,
      ...this.#parseTermEnd(match.index),
    };
  }

  /** Parses the value of the term that begins at `start`. */
  #parseTermEnd(start: number): Omit<TextTerm, "kind"> {
    return { ...this.#parseValue(), typed: this.#text.slice(start, this.#position) };
  }

  #expectOperand(): void {
    this.#consume(SPACE);
    if (this.#peek(GROUP_END) || this.#peek(AND) || this.#peek(OR))
      throw this.#error("expected a search term");
  }

  /** Consumes nothing if the term only resembles a comparison, like `List<String>` or `user=`. */
  #parseComparison(): Search | undefined {
    const match = this.#peek(NAME_AND_OPERATOR);
    if (match === null) return undefined;
    const [prefix, name = "", spaceBefore, written = "", spaceAfter] = match;
    const nextWord = /^[^\s)]*/.exec(this.#text.slice(this.#position + prefix.length))![0];
    // `<` and `>` are operators only before a number or a level.
    if (written === "<" || written === ">") {
      const isLevel = name === "level" && LEVEL_NAMES.has(nextWord.toLowerCase());
      if (!isLevel && !/^"?-?\.?\d/.test(nextWord)) return undefined;
    }
    // In `user= next`, the next word is a separate term, whereas `user = ann` is a comparison.
    const hasNoValue = nextWord === "" || (spaceBefore === "" && spaceAfter !== "");
    if (hasNoValue && (written === "=" || written === "==")) return undefined;

    this.#position += prefix.length;
    if (nextWord === "") throw this.#error(`expected a value after ${name}${written}`);
    // `!=` and `==` become `=`, and `!~` becomes `=~`. The negation is added below.
    const operator = written.replace("!", "=").replace("==", "=") as Comparison["operator"];
    if (operator === "=" && nextWord.startsWith("("))
      throw this.#error(`write alternatives as ${name}=a OR ${name}=b`);
    const comparison: Comparison = {
      kind: "comparison",
      name,
      operator,
      sign: prefix.slice(name.length),
      ...this.#parseTermEnd(match.index),
    };
    return written.startsWith("!") ? { kind: "not", operand: comparison } : comparison;
  }

  #parseValue(): Value {
    const start = this.#position;
    const other = this.#consume(OTHER_PHRASE);
    if (other !== null) return { value: other[1] ?? other[2]!, isQuoted: true };
    if (this.#text[start] === '"') {
      const phrase = this.#consume(PHRASE);
      if (phrase === null) throw this.#error("unclosed quote");
      // If more text follows, as in the pasted JSON `"status":500`, the quotes are part of a word.
      if (this.#peek(WORD_END))
        return { value: phrase[1]!.replace(/\\(["\\])/g, "$1"), isQuoted: true };
    }
    this.#skipWord();
    const value = this.#text.slice(start, this.#position);
    if (FOREIGN_OPERATOR.test(value))
      throw invalidSearch(
        `${value} is not a search operator (use AND, OR or NOT, after any LogQL)`,
      );
    return { value, isQuoted: false };
  }

  /** A word includes the parentheses that it opens itself, as in `connect()`. */
  #skipWord(): void {
    let openParentheses = 0;
    for (; this.#position < this.#text.length; this.#position++) {
      const character = this.#text[this.#position]!;
      if (character === "(") openParentheses++;
      if (character === ")") openParentheses--;
      if (openParentheses < 0 || /\s/.test(character)) return;
    }
  }

  #peek(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.#position;
    return pattern.exec(this.#text);
  }

  #consume(pattern: RegExp): RegExpExecArray | null {
    const match = this.#peek(pattern);
    if (match !== null) this.#position += match[0].length;
    return match;
  }

  #error(problem: string): BadRequest {
    return invalidSearch(`${problem} at column ${this.#position + 1}`);
  }
}
