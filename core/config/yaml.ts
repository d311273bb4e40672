/**
 * Parses YAML into nodes with source positions, so that errors can name a line. Only this file
 * imports the `yaml` package. Scalars are typed by our own code, following Go's YAML library.
 */
import {
  Composer,
  type CST,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Node,
  Parser,
} from "yaml";
import type { SourcePosition } from "../model/source-position.ts";
import { resolveTag, type ScalarText } from "./scalars.ts";

export type YamlNode = SourcePosition &
  (
    | ({ readonly kind: "scalar" } & ScalarText)
    | { readonly kind: "list"; readonly items: readonly YamlNode[] }
    | { readonly kind: "map"; readonly entries: readonly YamlEntry[] }
  );

export interface YamlEntry {
  readonly key: string;
  readonly position: SourcePosition;
  readonly value: YamlNode;
}

export interface YamlProblem extends SourcePosition {
  readonly text: string;
  /** Set when the text may be valid, but exceeds a limit. */
  readonly isLimit?: true;
}

export interface YamlLimits {
  /** The maximum number of tokens. The parser uses about 200 bytes of memory per token. */
  readonly maxTokens: number;
  /** The maximum number of characters that alias expansion may produce. */
  readonly maxAliasedChars: number;
}

const FILE_LIMITS: YamlLimits = { maxTokens: Number.POSITIVE_INFINITY, maxAliasedChars: 16 << 20 };

/** The nesting limit, which no real configuration reaches. */
const MAX_DEPTH = 64;
const TOO_DEEP = `blocks are nested more than ${MAX_DEPTH} deep`;
/** The message omits the anchor name, which may be an unquoted password. */
const UNKNOWN_ANCHOR = "unknown anchor referenced; a value that begins with * must be quoted";
/** Limits the nodes produced by aliases, since nested aliases grow exponentially. */
const MAX_ALIASED_NODES = 200_000;
const EXCESSIVE_ALIASING = "document contains excessive aliasing";
/** Control characters other than tabs and line breaks. */
const CONTROL = /[\x00-\x08\x0b\x0c\x0e-\x1f\x7f]/;

export interface ParsedYaml {
  /** The first document of the text; undefined when it is empty or broken. */
  readonly root: YamlNode | undefined;
  readonly problems: YamlProblem[];
  /** The start of a second document, which is ignored. */
  readonly secondDocument: SourcePosition | undefined;
}

/** Unicode spaces that come from editors and web pages. YAML does not treat them as whitespace. */
export const UNICODE_SPACE = /[\u00a0\u2000-\u200b\u202f\u3000\ufeff]/;

export const UNICODE_SPACE_MESSAGE =
  "unexpected Unicode space, such as a no-break space; replace it with a plain space";

export function readYaml(source: string, limits = FILE_LIMITS): ParsedYaml {
  // The parser does not accept a lone CR as a line break.
  const text = source.replace(/\r(?!\n)/g, "\n");
  const control = text.search(CONTROL);
  if (control >= 0) {
    const before = text.slice(0, control).split("\n");
    const position = { line: before.length, column: before.at(-1)!.length + 1 };
    const problems = [{ ...position, text: "control characters are not allowed" }];
    return { root: undefined, problems, secondDocument: undefined };
  }
  const lines = new LineCounter();
  const tokens = parseTokens(text, lines, limits);
  // Anything but a token list is a problem that reports an exceeded limit.
  if (!Array.isArray(tokens))
    return { root: undefined, problems: [tokens], secondDocument: undefined };
  const [document, second] = firstErrorComposer().compose(tokens);
  // Later parser errors are consequences of the first.
  const problems = (document?.errors ?? []).slice(0, 1).map(({ message, pos }) => {
    const position = positionAt(lines, pos[0]);
    const spaceProblem = findUnicodeSpace(text, position.line);
    if (spaceProblem !== undefined) return spaceProblem;
    const description = stripSourceText(message.charAt(0).toLowerCase() + message.slice(1));
    return { ...position, text: replaceTokenName(description) };
  });
  const secondDocument = isEmpty(second?.contents)
    ? undefined
    : positionAt(lines, second!.range[0]);
  if (document?.contents == null || problems.length > 0)
    return { root: undefined, problems, secondDocument };
  const converter = new NodeConverter(lines, limits);
  const root = converter.convert(document.contents, 0);
  return {
    root: converter.aborted ? undefined : root,
    problems: converter.problems,
    secondDocument,
  };
}

/**
 * Creates a composer that records only the first error. By default the `yaml` package builds an
 * Error of about a kilobyte for every mistake, and it has no option to stop early.
 */
function firstErrorComposer(): Composer {
  // The failsafe schema leaves all scalars as strings. Duplicate keys are checked by the callers.
  const composer = new Composer({ schema: "failsafe", uniqueKeys: false });
  const report = composer["onError"];
  let hasFailed = false;
  composer["onError"] = (source: unknown, code: string, message: string, isWarning = false) => {
    if (hasFailed || isWarning) return;
    hasFailed = true;
    report(source, code, message);
  };
  return composer;
}

/** Checks the limits token by token, before the tree exists. */
function parseTokens(
  text: string,
  lines: LineCounter,
  { maxTokens }: YamlLimits,
): CST.Token[] | YamlProblem {
  const parser = new Parser(lines.addNewLine);
  const limitProblem = (reason: string): YamlProblem => ({
    ...positionAt(lines, parser.offset),
    text: reason,
    isLimit: true,
  });
  const tokens: CST.Token[] = [];
  let count = 0;
  // Register the start of the first line. The parser reports only the later ones.
  lines.addNewLine(0);
  for (const lexeme of new Lexer().lex(text)) {
    if (++count > maxTokens) return limitProblem(`document has more than ${maxTokens} YAML tokens`);
    tokens.push(...parser.next(lexeme));
    // The stack also holds the document and the current scalar.
    if (parser.stack.length > MAX_DEPTH + 2) return limitProblem(TOO_DEEP);
  }
  return [...tokens, ...parser.end()];
}

/** Finds a special space in the line, which is the likely cause of a parser error there. */
function findUnicodeSpace(text: string, line: number): YamlProblem | undefined {
  const index = text.split("\n")[line - 1]?.search(UNICODE_SPACE) ?? -1;
  if (index < 0) return undefined;
  return {
    line,
    column: index + 1,
    text: UNICODE_SPACE_MESSAGE,
  };
}

/** Returns the entries whose key occurs earlier in the map. */
export function findDuplicateKeys({
  entries,
}: {
  entries: readonly YamlEntry[];
}): readonly YamlEntry[] {
  const seen = new Set<string>();
  return entries.filter(({ key }) => {
    const isDuplicate = seen.has(key);
    seen.add(key);
    return isDuplicate;
  });
}

function isEmpty(node: unknown): boolean {
  return node == null || (isScalar(node) && (node.value ?? "") === "");
}

/**
 * Removes the source text that the parser quotes in its message, since it may be part of a
 * password.
 */
function stripSourceText(message: string): string {
  return message.replace(/(:\s|\s*["!]|\s*in YAML stream)[\s\S]*$/, "");
}

/** Maps the `yaml` package's token names to the characters that they stand for. */
const TOKENS: Readonly<Record<string, string>> = {
  "flow-map-start": "{",
  "flow-map-end": "}",
  "flow-seq-start": "[",
  "flow-seq-end": "]",
  "map-value-ind": ":",
  "explicit-key-ind": "?",
  "seq-item-ind": "-",
  comma: ",",
};

/**
 * Replaces a token name in a message with its character. The usual cause is an unexpanded
 * `${NAME}`.
 */
function replaceTokenName(text: string): string {
  const token = TOKENS[text.match(/^unexpected (\S+) (?:token|at node end)$/)?.[1] ?? ""];
  return token === undefined
    ? text
    : `unexpected "${token}"; a value that contains it must be quoted`;
}

/**
 * Converts the `yaml` package's tree to `YamlNode`s, resolving aliases and merge keys within the
 * limits.
 */
class NodeConverter {
  readonly problems: YamlProblem[] = [];
  /** True when reading had to stop. */
  aborted = false;
  readonly #lines: LineCounter;
  /** The most recent node for each anchor name, which is the node that an alias refers to. */
  readonly #anchors = new Map<string, Node>();
  readonly #ancestors = new Set<Node>();
  #aliasedNodeCount = 0;
  /** The number of aliases being expanded at this point; 0 outside any alias. */
  #aliasDepth = 0;
  #aliasedCharCount = 0;
  readonly #limits: YamlLimits;

  constructor(lines: LineCounter, limits: YamlLimits) {
    this.#limits = limits;
    this.#lines = lines;
  }

  convert(
    node: Node | null | undefined,
    depth: number,
    parentPosition: SourcePosition = { line: 1, column: 1 },
  ): YamlNode {
    const position = node?.range == null ? parentPosition : positionAt(this.#lines, node.range[0]);
    if (node == null) return { kind: "scalar", text: "", tag: "null", ...position };
    if (this.aborted || depth > MAX_DEPTH) return this.#abort(position, TOO_DEEP);
    if (this.#aliasDepth > 0 && ++this.#aliasedNodeCount > MAX_ALIASED_NODES)
      return this.#abort(
        position,
        `${EXCESSIVE_ALIASING}: the limit is ${MAX_ALIASED_NODES} nodes`,
      );
    if (isAlias(node)) return this.#resolveAlias(node.source, depth, position);
    if (this.#aliasDepth === 0 && node.anchor !== undefined) this.#anchors.set(node.anchor, node);
    if (isSeq(node) || isMap(node)) {
      this.#ancestors.add(node);
      const converted: YamlNode = isSeq(node)
        ? { kind: "list", items: this.#convertItems(node, depth, position), ...position }
        : { kind: "map", entries: this.#convertEntries(node, depth, position), ...position };
      this.#ancestors.delete(node);
      return converted;
    }
    if (!isScalar(node)) return { kind: "scalar", text: "", tag: "null", ...position };
    const text = String(node.value ?? "");
    const { maxAliasedChars } = this.#limits;
    if (this.#aliasDepth > 0) this.#aliasedCharCount += text.length;
    if (this.#aliasedCharCount > maxAliasedChars)
      return this.#abort(
        position,
        `${EXCESSIVE_ALIASING}: the limit is ${maxAliasedChars} characters`,
      );
    const plain = node.type === "PLAIN" || node.type == null;
    return { kind: "scalar", text, tag: plain ? resolveTag(text) : "str", ...position };
  }

  #resolveAlias(name: string, depth: number, position: SourcePosition): YamlNode {
    const target = this.#anchors.get(name);
    if (target === undefined) this.problems.push({ ...position, text: UNKNOWN_ANCHOR });
    else if (this.#ancestors.has(target))
      return this.#abort(position, "anchor value contains itself");
    this.#aliasDepth++;
    const node = this.convert(target, depth + 1, position);
    this.#aliasDepth--;
    return node;
  }

  /** Aborts parsing and makes this the only reported problem. */
  #abort(position: SourcePosition, text: string): YamlNode {
    if (!this.aborted)
      this.problems.splice(0, Number.POSITIVE_INFINITY, { ...position, text, isLimit: true });
    this.aborted = true;
    return { kind: "scalar", text: "", tag: "null", ...position };
  }

  #convertItems(
    node: { items: unknown[] },
    depth: number,
    parentPosition: SourcePosition,
  ): YamlNode[] {
    return node.items.map((item) => this.convert(item as Node, depth + 1, parentPosition));
  }

  #convertEntries(
    node: { items: unknown[] },
    depth: number,
    parentPosition: SourcePosition,
  ): YamlEntry[] {
    const explicitEntries: YamlEntry[] = [];
    const merged: YamlEntry[] = [];
    for (const pair of node.items as { key: Node; value: Node | null }[]) {
      const key = this.convert(pair.key, depth + 1, parentPosition);
      const position = { line: key.line, column: key.column };
      const value = this.convert(pair.value, depth + 1, position);
      if (key.kind !== "scalar") this.problems.push({ ...position, text: `invalid map key` });
      else if (key.text === "<<" && key.tag === "str") merged.push(...this.#merge(value));
      else explicitEntries.push({ key: key.text, position, value });
    }
    // A map's own keys take precedence over merged keys.
    const names = new Set(explicitEntries.map(({ key }) => key));
    const entries = [...explicitEntries];
    for (const entry of merged) {
      if (!names.has(entry.key)) entries.push(entry);
      names.add(entry.key);
    }
    return entries;
  }

  /** Returns the entries that `<<` merges. In a list of maps, earlier ones take precedence. */
  #merge(value: YamlNode): readonly YamlEntry[] {
    if (value.kind === "list") return value.items.flatMap((item) => this.#merge(item));
    if (value.kind === "map") return value.entries;
    this.problems.push({
      line: value.line,
      column: value.column,
      text: "map merge requires map or sequence of maps as the value",
    });
    return [];
  }
}

function positionAt(lines: LineCounter, offset: number): SourcePosition {
  const { line, col } = lines.linePos(offset);
  return { line: Math.max(line, 1), column: Math.max(col, 1) };
}
