/** Extracts the queries from a Grafana dashboard, in its classic JSON model or in schema v2. */
import type { ComparedQuery } from "./compared-query.ts";
import {
  DashboardVariables,
  MissingValue,
  type Variable,
  type VariableSources,
} from "./variables.ts";

interface Dashboard {
  readonly templating?: { readonly list?: readonly Variable[] };
  readonly variables?: readonly { readonly kind?: string; readonly spec: Variable }[];
}

/** A panel, row, target or annotation. Each inherits its parent's title and data source. */
interface Node {
  readonly title?: string;
  readonly name?: string;
  readonly kind?: string;
  /** The type of the data source in schema v2. */
  readonly group?: string;
  readonly datasource?: { readonly type?: string } | string | null;
  readonly libraryPanel?: unknown;
  readonly targets?: unknown;
  readonly expr?: unknown;
  readonly queryType?: string;
  readonly instant?: boolean;
  readonly maxLines?: unknown;
}

export function isDashboard(value: object): value is Dashboard {
  return "panels" in value || "rows" in value || "elements" in value;
}

export async function readDashboard(
  dashboard: Dashboard,
  file: string,
  sources: VariableSources,
): Promise<ComparedQuery[]> {
  const definitions =
    dashboard.templating?.list ??
    dashboard.variables?.map(({ kind = "", spec }) => ({
      ...spec,
      type: kind.replace("Variable", "").toLowerCase(),
    }));
  const variables = new DashboardVariables(definitions ?? [], sources);
  const queries: ComparedQuery[] = [];
  for (const target of listTargets(dashboard, "", undefined)) {
    const query = { ...target, source: `${file}: ${target.source}` };
    try {
      queries.push(
        query.skipReason ? query : { ...query, text: await variables.expand(query.text) },
      );
    } catch (error) {
      if (!(error instanceof MissingValue)) throw error;
      queries.push({ ...query, skipReason: error.message });
    }
  }
  return queries;
}

function* listTargets(
  value: unknown,
  parentTitle: string,
  parentType: string | undefined,
): Generator<ComparedQuery> {
  if (typeof value !== "object" || value === null) return;
  const node: Node = value;
  const source = node.title || node.name || parentTitle;
  const type = getDataSourceType(node) ?? parentType;
  if (node.libraryPanel !== undefined && node.targets === undefined)
    yield { source, text: "", skipReason: "a library panel's queries are stored separately" };
  if (typeof node.expr !== "string") {
    for (const child of Object.values(node)) yield* listTargets(child, source, type);
  } else if (node.expr.trim() !== "") {
    yield {
      source,
      text: node.expr.trim(),
      isInstant:
        node.queryType === undefined ? node.instant === true : node.queryType === "instant",
      limit: Number(node.maxLines) || undefined,
      ...(type !== undefined && type !== "loki" && { skipReason: `its data source is ${type}` }),
    };
  }
}

/** Undefined if only a name is given. Parsing the query then tells LogQL from other languages. */
function getDataSourceType({ kind, group, datasource }: Node): string | undefined {
  if (kind === "DataQuery") return group;
  const type = typeof datasource === "object" ? datasource?.type : undefined;
  // This is the type of a panel with mixed sources.
  return type === "datasource" ? undefined : type;
}
