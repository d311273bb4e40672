/**
 * Finds the line that causes a validation problem: the first key whose removal makes it disappear.
 * Searching by trial means that checks need not declare which keys they read.
 */
import type { ConfigProblem } from "./config-error.ts";
import type { FileLayer } from "./file.ts";
import type { Layer } from "./value.ts";

/** Bounds the number of keys tried. Real files have fewer. */
const TRIED_MAX = 2_000;

/** `check` gives the problems of a file that sets these keys. */
export function locateProblems(
  problems: readonly string[],
  { layer, places }: FileLayer,
  check: (layer: Layer) => readonly string[],
): readonly ConfigProblem[] {
  const unlocated = new Set(problems);
  const found = new Map<string, { readonly line: number; readonly column: number }>();
  for (const path of [...layer.keys()].slice(0, TRIED_MAX)) {
    if (unlocated.size === 0) break;
    const position = places.get(path);
    if (position === undefined) continue;
    const without = new Map(layer);
    without.delete(path);
    const remaining = new Set(check(without));
    for (const text of unlocated) {
      if (remaining.has(text)) continue;
      found.set(text, { line: position.line, column: position.column });
      unlocated.delete(text);
    }
  }
  return problems.map((text) => ({ text, ...found.get(text) }));
}
