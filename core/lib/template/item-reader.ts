/**
 * The template parser's cursor over the lexer's tokens, which Go calls items. It supports
 * backtracking and creates errors with line numbers.
 */
import { quote } from "../go/quote.ts";
import { type Item, type ItemKind, isKeyword, lex } from "./lex.ts";
import { TemplateError } from "./template-error.ts";

export class ItemReader {
  /** The index of the next item. The parser backtracks by resetting it. */
  position = 0;
  /** The line of the current action; 0 outside an action. */
  actionLine = 0;
  readonly #name: string;
  readonly #items: readonly Item[];
  /** The furthest item read, whose line is reported in errors. */
  #furthest = 0;

  constructor(name: string, text: string) {
    this.#name = name;
    this.#items = lex(text);
  }

  take(): Item {
    // The last item is EOF or an error, and is returned repeatedly.
    const index = Math.min(this.position, this.#items.length - 1);
    this.#furthest = Math.max(this.#furthest, index);
    this.position += 1;
    return this.#items[index]!;
  }

  peek(): Item {
    const item = this.take();
    this.position -= 1;
    return item;
  }

  takeNonSpace(): Item {
    this.peekNonSpace();
    return this.take();
  }

  /** Consumes any spaces, then returns the next item without consuming it. */
  peekNonSpace(): Item {
    while (this.peek().kind === "space") this.position += 1;
    return this.peek();
  }

  expect(kind: ItemKind, context: string): Item {
    const item = this.takeNonSpace();
    if (item.kind !== kind) throw this.unexpected(item, context);
    return item;
  }

  unexpected(item: Item, context: string): TemplateError {
    if (item.kind !== "error") return this.error(`unexpected ${print(item)} in ${context}`);
    if (this.actionLine === 0 || this.actionLine === item.line) return this.error(item.text);
    const started = `started at ${this.#name}:${this.actionLine}`;
    // Avoid repeating the word in "unclosed action in action started at".
    const link = item.text.endsWith(" action") ? " " : " in action ";
    return this.error(item.text + link + started);
  }

  /** Creates a parse error with the template's name and the current line number. */
  error(message: string): TemplateError {
    const { line } = this.#items[this.#furthest]!;
    return new TemplateError(`template: ${this.#name}:${line}: ${message}`);
  }
}

function print({ kind, text }: Item): string {
  if (kind === "eof") return "EOF";
  if (isKeyword(kind) || kind === "dot") return `<${text}>`;
  const runes = [...text];
  return runes.length > 10 ? `${quote(runes.slice(0, 10).join(""))}...` : quote(text);
}
