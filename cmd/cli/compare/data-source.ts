/** Tells the queries of Loki from those of Grafana's other data sources. */
import { tryParseExpression } from "../../../core/ruler/rules/expression.ts";
import type { ComparedQuery } from "./compared-query.ts";
import { findSelectorTemplates } from "./selector-template.ts";

export type DataSourceRef = { readonly type?: string; readonly uid?: string } | string | null;

/** Maps the uid or name of a data source, or a variable such as `$logs`, to its type. */
export type DataSourceTypes = ReadonlyMap<string, string>;

/** Undefined if the type is unknown. */
export function getDataSourceType(
  ref: DataSourceRef | undefined,
  types: DataSourceTypes,
): string | undefined {
  const { type, uid } = typeof ref === "string" ? { type: undefined, uid: ref } : (ref ?? {});
  // Grafana goes by the uid, and the type beside it can be stale.
  const found = types.get(String(uid).replace(/^\$\{(.+)\}$/, "$$$1")) ?? type;
  // This is the type of a panel with mixed sources.
  return found === "datasource" ? undefined : found || undefined;
}

/** Returns the fields that skip a query in another language. Without a type, its text decides. */
export function checkLanguage(
  text: string,
  type: string | undefined,
): Pick<ComparedQuery, "skipReason" | "isForeign"> {
  if (type === "loki") return {};
  if (type !== undefined) return { skipReason: `its data source is ${type}`, isForeign: true };
  const mayBeLogql =
    findSelectorTemplates(text).length > 0 ||
    // A variable can hold the whole selector.
    /(^|(_over_time|rate)\s*\()\s*\$/.test(text) ||
    tryParseExpression(text) !== undefined;
  return mayBeLogql ? {} : { skipReason: "it is not LogQL", isForeign: true };
}
