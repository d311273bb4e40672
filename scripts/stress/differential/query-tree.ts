/**
 * Represents a generated query as a tree, so that a failing query can be shrunk to a simpler one.
 */
/**
 * Literal text, or a node whose text is its concatenated `parts`. Shrinking may replace the node
 * with any tree in `simpler`.
 */
export type QueryTree =
  string | { readonly parts: readonly QueryTree[]; readonly simpler: readonly QueryTree[] };

export function sequence(...parts: QueryTree[]): QueryTree {
  return { parts, simpler: [] };
}

/** Like `sequence`, but shrinking may remove the whole node. */
export function optional(...parts: QueryTree[]): QueryTree {
  return { parts, simpler: [""] };
}

export function printQuery(tree: QueryTree): string {
  return typeof tree === "string" ? tree : tree.parts.map(printQuery).join("");
}

/** Yields every tree that results from simplifying one node, outer nodes first. */
export function* simplifications(tree: QueryTree): Generator<QueryTree> {
  if (typeof tree === "string") return;
  yield* tree.simpler;
  for (const [index, part] of tree.parts.entries()) {
    for (const simpler of simplifications(part))
      yield { parts: tree.parts.with(index, simpler), simpler: tree.simpler };
  }
}
