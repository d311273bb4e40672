/**
 * Accessors for the ohm-js parse tree. The grammar's input encodes each token as one character, so
 * source offsets in the tree are token indexes.
 */
import type { Node } from "ohm-js";
import type { Token } from "./tokens.ts";

/** A parse tree node, together with the tokens of the whole query. */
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

/** Returns the child of an optional (`x?`) node, or undefined if it is absent. */
export function getOptionalChild(parsed: ParseNode): ParseNode | undefined {
  return parsed.node.children.length === 0 ? undefined : getChild(parsed, 0);
}

/** The items of a `listOf<…>` or `nonemptyListOf<…>`. */
export function getItems(list: ParseNode): ParseNode[] {
  const { ctorName } = list.node;
  if (ctorName === "listOf") return getItems(getChild(list, 0));
  if (ctorName === "emptyListOf") return [];
  // The children of a non-empty list are the first item, the separators, and the remaining items.
  return [getChild(list, 0), ...getChildren(getChild(list, 2))];
}

/** Returns the name of the grammar rule that produced the node, such as `stage_line`. */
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
