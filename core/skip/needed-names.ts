/** Whether the columns of a skip file can stand for the labels that a query needs. */
import { bareName } from "../logql/stages/names.ts";

type Needed = ReadonlySet<string> | "all";

export function isAnyOf(missing: ReadonlySet<string>, needed: Needed): boolean {
  for (const name of missing) if (needed === "all" || needed.has(name)) return true;
  return false;
}

/**
 * A field `a` becomes `a_extracted` where stream or metadata have an `a`. If lines have a field of that name too, the one
 * that comes first in each line counts, and columns do not know which that is.
 */
export function mayClash(fields: ReadonlySet<string>, needed: Needed): boolean {
  const clashing = [...fields].filter(
    (name) => name !== bareName(name) && fields.has(bareName(name)),
  );
  return isAnyOf(new Set(clashing), needed);
}
