/**
 * Parses a template into its syntax tree by recursive descent, with the grammar and error messages
 * of Go's text/template. A template is a list of text nodes and `{{ }}` actions. As in Go, the
 * lexer's tokens are called items. The parser backtracks by restoring the item reader's position.
 */
import { quote } from "../go/quote.ts";
import { ItemReader } from "./item-reader.ts";
import type { Item } from "./lex.ts";
import type { BranchNode, Node, PipeNode, TemplateNode } from "./nodes.ts";
import { PipelineParser } from "./parse-pipeline.ts";

/** The trees of a template and of those it defines, by name. */
export type Trees = ReadonlyMap<string, readonly Node[]>;

/** `name` appears in error messages. Throws TemplateError. */
export function parseTemplate(
  name: string,
  text: string,
  hasFunction: (name: string) => boolean,
): Trees {
  return new Parser(name, text, hasFunction).parse();
}

/** `{{end}}` and `{{else}}` end a list, but are not nodes of the tree. */
interface Terminator {
  readonly kind: "end" | "else";
  readonly pos: number;
}

class Parser {
  readonly #name: string;
  readonly #items: ItemReader;
  readonly #pipelines: PipelineParser;
  readonly #trees = new Map<string, readonly Node[]>();
  #rangeDepth = 0;

  constructor(name: string, text: string, hasFunction: (name: string) => boolean) {
    this.#name = name;
    this.#items = new ItemReader(name, text);
    this.#pipelines = new PipelineParser(this.#items, hasFunction);
  }

  parse(): Trees {
    const root: Node[] = [];
    while (this.#items.peek().kind !== "eof") {
      const delim = this.#items.position;
      if (this.#items.peek().kind === "leftDelim") {
        this.#items.take();
        if (this.#items.takeNonSpace().kind === "define") {
          this.#parseDefine();
          continue;
        }
        this.#items.position = delim;
      }
      const node = this.#parseTextOrAction();
      if (isTerminator(node)) throw this.#items.error(`unexpected {{${node.kind}}}`);
      root.push(node);
    }
    this.#addTemplate(this.#name, root);
    return this.#trees;
  }

  #parseDefine(): void {
    const context = "define clause";
    const name = this.#parseTemplateName(this.#items.takeNonSpace(), context);
    this.#items.expect("rightDelim", context);
    this.#parseNestedTemplate(name, context);
  }

  /** Parses and registers a nested template, which cannot see outer variables or loops. */
  #parseNestedTemplate(name: string, context: string): void {
    const outer = { variables: this.#pipelines.variables, rangeDepth: this.#rangeDepth };
    this.#pipelines.variables = ["$"];
    this.#rangeDepth = 0;
    const { list, end } = this.#parseList();
    this.#pipelines.variables = outer.variables;
    this.#rangeDepth = outer.rangeDepth;
    if (end.kind !== "end") throw this.#items.error(`unexpected {{${end.kind}}} in ${context}`);
    this.#addTemplate(name, list);
  }

  /**
   * Registers a template. Redefining one is an error, unless either definition is only whitespace.
   */
  #addTemplate(name: string, list: readonly Node[]): void {
    const existing = this.#trees.get(name);
    if (existing === undefined || isBlank(existing)) this.#trees.set(name, list);
    else if (!isBlank(list)) {
      throw this.#items.error(`template: multiple definition of template ${quote(name)}`);
    }
  }

  #parseList(): { list: Node[]; end: Terminator } {
    this.#pipelines.enter();
    const list: Node[] = [];
    while (this.#items.peekNonSpace().kind !== "eof") {
      const node = this.#parseTextOrAction();
      if (isTerminator(node)) {
        this.#pipelines.leave();
        return { list, end: node };
      }
      list.push(node);
    }
    throw this.#items.error("unexpected EOF");
  }

  #parseTextOrAction(): Node | Terminator {
    const item = this.#items.takeNonSpace();
    if (item.kind === "text") return { kind: "text", pos: item.pos, text: item.text };
    if (item.kind !== "leftDelim") throw this.#items.unexpected(item, "input");
    this.#items.actionLine = item.line;
    const node = this.#parseAction();
    this.#items.actionLine = 0;
    return node;
  }

  #parseAction(): Node | Terminator {
    const start = this.#items.position;
    const item = this.#items.takeNonSpace();
    switch (item.kind) {
      case "block":
        return this.#parseBlock();
      case "break":
      case "continue":
        return this.#parseBreakOrContinue(item.kind, item.pos);
      case "else":
        return this.#parseElse();
      case "end":
        return { kind: "end", pos: this.#items.expect("rightDelim", "end").pos };
      case "if":
      case "range":
      case "with":
        return this.#parseBranch(item.kind);
      case "template":
        return this.#parseTemplateCall();
      default: {
        this.#items.position = start;
        const { pos } = this.#items.peekNonSpace();
        return {
          kind: "action",
          pos,
          pipe: this.#pipelines.parsePipeline("command", "rightDelim"),
        };
      }
    }
  }

  #parseBreakOrContinue(kind: "break" | "continue", pos: number): Node {
    const item = this.#items.takeNonSpace();
    if (item.kind !== "rightDelim") throw this.#items.unexpected(item, `{{${kind}}}`);
    if (this.#rangeDepth === 0) throw this.#items.error(`{{${kind}}} outside {{range}}`);
    return { kind, pos };
  }

  #parseElse(): Terminator {
    const item = this.#items.peekNonSpace();
    // In `{{else if}}`, the `if` is left to be parsed as part of the else branch.
    if (item.kind === "if") return { kind: "else", pos: item.pos };
    return { kind: "else", pos: this.#items.expect("rightDelim", "else").pos };
  }

  #parseBranch(kind: "if" | "range" | "with"): BranchNode {
    const outerVariableCount = this.#pipelines.variables.length;
    const pipe = this.#pipelines.parsePipeline(kind, "rightDelim");
    if (kind === "range") this.#rangeDepth += 1;
    const { list, end } = this.#parseList();
    if (kind === "range") this.#rangeDepth -= 1;
    const elseList = end.kind === "else" ? this.#parseElseList(kind) : undefined;
    // Variables that were declared in the block go out of scope.
    this.#pipelines.variables.length = outerVariableCount;
    return { kind, pos: pipe.pos, pipe, list, elseList };
  }

  /** Parses the else branch. `{{else if x}}` acts as `{{else}}{{if x}}` with a single `{{end}}`. */
  #parseElseList(kind: BranchNode["kind"]): readonly Node[] {
    if (kind === "if" && this.#items.peek().kind === "if") {
      this.#items.take();
      // Each `else if` recurses, so it counts towards the nesting limit.
      this.#pipelines.enter();
      const node = this.#parseBranch("if");
      this.#pipelines.leave();
      return [node];
    }
    const { list, end } = this.#parseList();
    if (end.kind !== "end") throw this.#items.error(`expected end; found {{${end.kind}}}`);
    return list;
  }

  #parseTemplateCall(): TemplateNode {
    const context = "template clause";
    const item = this.#items.takeNonSpace();
    const name = this.#parseTemplateName(item, context);
    const start = this.#items.position;
    let pipe: PipeNode | undefined;
    if (this.#items.takeNonSpace().kind !== "rightDelim") {
      this.#items.position = start;
      pipe = this.#pipelines.parsePipeline(context, "rightDelim");
    }
    return { kind: "template", pos: item.pos, name, pipe };
  }

  /** `{{block "name" pipeline}}…{{end}}`: defines a template and runs it here. */
  #parseBlock(): TemplateNode {
    const context = "block clause";
    const item = this.#items.takeNonSpace();
    const name = this.#parseTemplateName(item, context);
    const pipe = this.#pipelines.parsePipeline(context, "rightDelim");
    this.#parseNestedTemplate(name, context);
    return { kind: "template", pos: item.pos, name, pipe };
  }

  #parseTemplateName(item: Item, context: string): string {
    if (item.kind !== "string" && item.kind !== "rawString")
      throw this.#items.unexpected(item, context);
    return this.#pipelines.unquote(item.text);
  }
}

function isTerminator(node: Node | Terminator): node is Terminator {
  return node.kind === "end" || node.kind === "else";
}

function isBlank(list: readonly Node[]): boolean {
  return list.every((node) => node.kind === "text" && node.text.trim() === "");
}
