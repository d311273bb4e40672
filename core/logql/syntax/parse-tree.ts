/**
 * Accessors for the ohm-js parse tree. Its input has one character per token, so offsets are token
 * indexes.
 */
import type { Node } from "ohm-js";
import type { Token } from "./tokens.ts";

/** What the builders read: a node of the parse tree and the tokens of the whole query. */
export interface ParseNode {
  readonly node: Node;
  readonly tokens: readonly Token[];
}

export function getChildren({ node, tokens }: ParseNode): ParseNode[] {
  return node.children.map((child) => ({ node: child, tokens }));
}

export function getChild(parsed: ParseNode, index: number): ParseNode {
  return { node: parsed.node.child(index), tokens: parsed.tokens };
}

/** The one child of `x?`, undefined when it is not there. */
export function optional(parsed: ParseNode): ParseNode | undefined {
  return parsed.node.children.length === 0 ? undefined : getChild(parsed, 0);
}

/** The items of a `listOf<…>` or `nonemptyListOf<…>`. */
export function getItems(list: ParseNode): ParseNode[] {
  const { ctorName } = list.node;
  if (ctorName === "listOf") return getItems(getChild(list, 0));
  if (ctorName === "emptyListOf") return [];
  return [getChild(list, 0), ...getChildren(getChild(list, 2))];
}

/** The rule of a node, or of its one child where the rule is a choice: `stage_line` for `stage`. */
export function getRule(parsed: ParseNode): string {
  return parsed.node.ctorName;
}

/**
 * The text of the node's first token. Invalid UTF-8 becomes U+FFFD, as in labels and parsed lines.
 */
export function getText(parsed: ParseNode): string {
  return getRawText(parsed).toWellFormed();
}

/** Like `getText`, but preserves invalid bytes as in bytes/raw-text.ts. */
export function getRawText({ node, tokens }: ParseNode): string {
  return tokens[node.source.startIdx]!.text;
}
