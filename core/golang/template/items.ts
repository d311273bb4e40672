/** The items that a template is cut into, and the place in it at which the next one is made. */

export type ItemKind =
  | "error"
  | "eof"
  | "text"
  | "leftDelim"
  | "rightDelim"
  | "space"
  | "assign" // =
  | "declare" // :=
  | "pipe"
  | "leftParen"
  | "rightParen"
  | "char" // Any other printable sign, such as a comma.
  | "bool"
  | "charConstant"
  | "number"
  | "string"
  | "rawString"
  | "dot"
  | "field" // .name
  | "variable" // $name
  | "identifier"
  | Keyword;

export type Keyword =
  | "block"
  | "break"
  | "continue"
  | "define"
  | "else"
  | "end"
  | "if"
  | "nil"
  | "range"
  | "template"
  | "with";

export interface Item {
  readonly kind: ItemKind;
  /** Offset in the template. */
  readonly pos: number;
  /** The text of the item; of an error, its message. */
  readonly text: string;
  readonly line: number;
}

const KEYWORDS: ReadonlySet<string> = new Set<Keyword>([
  "block",
  "break",
  "continue",
  "define",
  "else",
  "end",
  "if",
  "nil",
  "range",
  "template",
  "with",
]);

export function isKeyword(word: string): word is Keyword {
  return KEYWORDS.has(word);
}

export const [LEFT, RIGHT] = ["{{", "}}"];
export const SPACE = " \t\r\n";

/** Ends the lexing, and becomes the last item. */
export class LexError extends Error {}

export class ItemCursor {
  readonly input: string;
  readonly items: Item[] = [];
  pos = 0;
  /** Where the item in hand begins, and in which line. */
  #start = 0;
  #line = 1;

  constructor(input: string) {
    this.input = input;
  }

  /** The text of the item in hand. */
  get text(): string {
    return this.input.slice(this.#start, this.pos);
  }

  /** The character here; empty at the end. */
  peek(): string {
    const rune = this.input.codePointAt(this.pos);
    return rune === undefined ? "" : String.fromCodePoint(rune);
  }

  emit(kind: ItemKind, text = this.text): void {
    this.items.push({ kind, pos: this.#start, text, line: this.#line });
    this.ignore();
  }

  /** Begins the next item here. */
  ignore(): void {
    for (; this.#start < this.pos; this.#start++) {
      if (this.input[this.#start] === "\n") this.#line += 1;
    }
  }
}
