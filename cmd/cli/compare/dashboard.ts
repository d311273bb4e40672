/** Extracts the queries from a Grafana dashboard, in its classic JSON model or in schema v2. */
import type { ComparedQuery, Owner, Variable } from "./compared-query.ts";
import {
  checkLanguage,
  type DataSourceRef,
  type DataSourceTypes,
  getDataSourceType,
} from "./data-source.ts";

interface Dashboard {
  readonly templating?: { readonly list?: readonly Variable[] };
  readonly variables?: readonly VariableKind[];
  readonly panels?: unknown;
  readonly rows?: unknown;
  readonly annotations?: unknown;
  readonly elements?: Readonly<Record<string, unknown>>;
  readonly layout?: unknown;
  /** An export for sharing has placeholders for its data sources and constants. */
  readonly __inputs?: readonly { name: string; pluginId?: string; value?: string }[];
}

interface VariableKind {
  readonly kind?: string;
  readonly spec: Variable;
}

/** A panel, row, target or annotation. Each inherits its parent's title and data source. */
interface Node {
  readonly title?: string;
  readonly name?: string;
  readonly type?: string;
  readonly kind?: string;
  /** The type of the data source in schema v2. */
  readonly group?: string;
  readonly datasource?: DataSourceRef;
  readonly libraryPanel?: { readonly uid?: string; readonly name?: string };
  readonly variables?: readonly VariableKind[];
  readonly targets?: unknown;
  readonly queries?: unknown;
  readonly expr?: unknown;
  readonly queryType?: string;
  readonly instant?: boolean;
  readonly maxLines?: unknown;
}

/** What dashboards refer to. */
export interface DashboardLookup {
  readonly types: DataSourceTypes;
  getLibraryPanel(uid: string): unknown;
}

interface Scope extends DashboardLookup {
  readonly file: string;
  readonly variables: readonly Variable[];
  readonly title: string;
  readonly type?: string | undefined;
  readonly owner?: Owner | undefined;
}

export function isDashboard({ panels, rows, elements }: Dashboard): boolean {
  // A list of library panels is called `elements` too.
  return Array.isArray(panels ?? rows) || (!!elements && !Array.isArray(elements));
}

export function readDashboard(
  dashboard: Dashboard,
  file: string,
  lookup: DashboardLookup,
): ComparedQuery[] {
  const inputs = dashboard.__inputs ?? [];
  const variables = (dashboard.templating?.list ?? toVariables(dashboard.variables)).map(
    (variable) => {
      const value = inputs.find(({ name }) => variable.query === `\${${name}}`)?.value;
      return value ? { ...variable, current: { value } } : variable;
    },
  );
  const types = new Map(lookup.types);
  for (const { name, pluginId } of inputs) if (pluginId) types.set(`$${name}`, pluginId);
  for (const { name, type, query } of variables)
    if (type === "datasource" && typeof query === "string") types.set(`$${name}`, query);
  const scope = { ...lookup, types, file, variables, title: "untitled" };
  const sectionVariables = new Map(listElementVariables(dashboard.layout, variables));
  return [
    ...listTargets([dashboard.annotations, dashboard.panels, dashboard.rows], scope),
    ...Object.entries(dashboard.elements ?? {}).flatMap(([name, element]) => [
      ...listTargets(element, { ...scope, variables: sectionVariables.get(name) ?? variables }),
    ]),
  ];
}

function toVariables(kinds: readonly VariableKind[] | undefined): Variable[] {
  return (kinds ?? []).map(({ kind = "", spec }) => ({
    ...spec,
    type: kind.replace("Variable", "").toLowerCase(),
  }));
}

/** In schema v2, a row or tab can define variables for the elements in it. */
function* listElementVariables(
  layout: unknown,
  outer: readonly Variable[],
): Generator<[string, readonly Variable[]]> {
  if (typeof layout !== "object" || layout === null) return;
  const { kind, name, variables }: Node = layout;
  if (kind === "ElementReference" && name !== undefined) yield [name, outer];
  const inner = variables ? [...outer, ...toVariables(variables)] : outer;
  for (const child of Object.values(layout)) yield* listElementVariables(child, inner);
}

function* listTargets(value: unknown, parent: Scope): Generator<ComparedQuery> {
  if (typeof value !== "object" || value === null) return;
  const node: Node = value;
  const { file, variables } = parent;
  const title = node.title || node.name || node.libraryPanel?.name || parent.title;
  const type = getNodeType(node, parent);
  const owner = parent.owner ?? { kind: "panel", file };
  const source = `${file}: ${title}`;
  if (node.libraryPanel) {
    const model = parent.getLibraryPanel(node.libraryPanel.uid ?? "");
    // The stored model refers to itself, and a dashboard's copy of its queries can be stale.
    if (model) return yield* listTargets({ ...model, libraryPanel: null }, { ...parent, title });
    const skipReason = "a library panel's queries are stored separately; see --grafana";
    if (node.targets === undefined) yield { source, owner, text: "", skipReason };
  }
  if (typeof node.expr !== "string") {
    const isPanel = node.type !== "row" && (node.targets ?? node.queries) !== undefined;
    const scope = { ...parent, title, type, owner: isPanel ? owner : parent.owner };
    for (const child of Object.values(node)) yield* listTargets(child, scope);
  } else if (node.expr.trim() !== "") {
    const text = node.expr.trim();
    yield {
      source,
      owner,
      variables,
      text,
      isInstant: node.queryType ? node.queryType === "instant" : node.instant === true,
      limit: Number(node.maxLines) || undefined,
      ...checkLanguage(text, type),
    };
  }
}

function getNodeType({ type, kind, group, datasource }: Node, parent: Scope): string | undefined {
  // Grafana saves a data source with each row, but the row's panels do not use it.
  if (type === "row") return undefined;
  if (kind === "DataQuery") return group || undefined;
  return datasource ? getDataSourceType(datasource, parent.types) : parent.type;
}
