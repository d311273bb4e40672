/** Which labels a row ends with and in which order, worked out once for all rows of a kind. */
import { compareText } from "../../bytes/text.ts";
import { STREAM } from "./added-labels.ts";
import type { Names } from "./names.ts";
import type { StreamBase } from "./stream-base.ts";
import { hashText } from "./text.ts";

/** Which labels a row keeps. Rows with an error keep all. */
export type Projection =
  | { readonly kind: "all" }
  | { readonly kind: "by"; readonly ids: readonly number[] }
  | { readonly kind: "without"; readonly ids: ReadonlySet<number> };

/** The labels that rows of one kind end with, sorted by name, without the values. */
export interface Shape {
  /** Names of what sets such rows apart, deleted ones as complements, and where each came from. */
  readonly ids: Int32Array;
  readonly origins: Uint8Array;
  readonly hasError: boolean;
  readonly names: readonly string[];
  readonly nameHashes: Int32Array;
  readonly categories: Uint8Array;
  /** Where each value comes from: an index into what sets the row apart, or the complement of one into the stream's labels. */
  readonly sources: Int32Array;
}

const NONE: ReadonlySet<number> = new Set();

export function makeShape(
  { ids, origins, hasError }: Pick<Shape, "ids" | "origins" | "hasError">,
  { base, names, projection }: { base: StreamBase; names: Names; projection: Projection },
): Shape {
  const found = new Map<string, { source: number; category: number }>();
  if (projection.kind !== "by" || hasError) {
    const without = projection.kind === "without" && !hasError ? projection.ids : NONE;
    for (const [index, [name]] of base.labels.entries()) {
      if (!without.has(names.id(name))) found.set(name, { source: ~index, category: STREAM });
    }
  }
  // Deleted labels first: one that was set again is there.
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
