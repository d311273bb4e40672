/**
 * A shape is the sorted list of a row's final label names, computed once for all rows that share
 * it.
 */
import { compareText } from "../../lib/bytes/text.ts";
import { STREAM } from "./added-labels.ts";
import type { BaseLabels } from "./base-labels.ts";
import { hashText } from "./decode-text.ts";
import type { NameTable } from "./name-table.ts";

/** Which labels a row keeps. Rows with an error keep all. */
export type Projection =
  | { readonly kind: "all" }
  | { readonly kind: "by"; readonly ids: readonly number[] }
  | { readonly kind: "without"; readonly ids: ReadonlySet<number> };

export interface Shape {
  /**
   * The name IDs in which the rows differ from their stream (complemented if deleted), and their
   * origins.
   */
  readonly ids: Int32Array;
  readonly origins: Uint8Array;
  readonly hasError: boolean;
  readonly names: readonly string[];
  readonly nameHashes: Int32Array;
  readonly categories: Uint8Array;
  /**
   * The source of each value: an index into `ids`, or the complement of an index into the stream's
   * labels.
   */
  readonly sources: Int32Array;
}

const NONE: ReadonlySet<number> = new Set();

export function makeShape(
  { ids, origins, hasError }: Pick<Shape, "ids" | "origins" | "hasError">,
  { base, names, projection }: { base: BaseLabels; names: NameTable; projection: Projection },
): Shape {
  const found = new Map<string, { source: number; category: number }>();
  if (projection.kind !== "by" || hasError) {
    const without = projection.kind === "without" && !hasError ? projection.ids : NONE;
    for (const [index, [name]] of base.labels.entries()) {
      if (!without.has(names.id(name))) found.set(name, { source: ~index, category: STREAM });
    }
  }
  // Deletions come first, so that a label that was set again survives.
  for (let index = 0; index < ids.length; index++) {
    if (ids[index]! < 0) found.delete(names.text(~ids[index]!));
  }
  for (let index = 0; index < ids.length; index++) {
    if (ids[index]! < 0) continue;
    const name = names.text(ids[index]!);
    found.set(name, { source: index, category: origins[index]! });
  }
  const sorted = [...found].sort((a, b) => compareText(a[0], b[0]));
  return {
    ids,
    origins,
    hasError,
    names: sorted.map(([name]) => name),
    nameHashes: Int32Array.from(sorted, ([name]) => hashText(name)),
    categories: Uint8Array.from(sorted, ([, { category }]) => category),
    sources: Int32Array.from(sorted, ([, { source }]) => source),
  };
}
