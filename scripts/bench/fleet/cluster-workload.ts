/** Runs the cluster workload on each deployment, and compares the clusters of lokits with the others. */
import { join } from "node:path";
import { WITHOUT_HELM } from "../../integration/helm.ts";
import { measureCluster } from "./cluster.ts";
import { Deployment } from "./cluster-deployment.ts";
import type { ClusterPlan } from "./cluster-plan.ts";
import { createChartReplicas, createRoles, createSingle } from "./cluster-topologies.ts";
import { type Column, formatMarkdown } from "./report.ts";
import { Loki, Lokits, type Subject } from "./subjects.ts";

const SINGLE = "lokits";
const ROLES = "lokits, roles";
const CHART = "lokits, chart";
const LOKI = "Loki, roles";

/** Each figure is a row of the measurements, divided by that row of another column if one is named. */
const FIGURES: readonly [title: string, row: string, divisor?: string][] = [
  ["recent queries, × Loki's cluster", "recent: all queries ms", LOKI],
  ["dashboard refresh, × Loki's cluster", "dashboard: refresh ms", LOKI],
  ["stored queries, × Loki's cluster", "stored: all queries ms", LOKI],
  ["CPU to ingest, × Loki's cluster", "history: CPU ms", LOKI],
  ["CPU for pushes of 10 lines, × Loki's cluster", "CPU µs per push of 10 lines", LOKI],
  ["peak memory, × Loki's cluster", "peak MB", LOKI],
  ["copies of a line after compaction", "compacted: copies of a line"],
  ["segment bytes after compaction, × one process", "compacted: segment MB", SINGLE],
  ["PUT requests, × one process", "history: PUT requests", SINGLE],
  ["S3 requests of a stored query, × one process", "stored: S3 requests of a query", SINGLE],
  ["busiest replica's % of stored queries' CPU", "stored: busiest replica's % of the CPU time"],
];

export async function* runCluster(
  subjects: ReadonlyMap<string, Subject>,
  plan: ClusterPlan,
  folder: string,
): AsyncGenerator<Column> {
  const measure = (name: string, { program }: Lokits | Loki, topology: typeof createSingle) => {
    const site = { folder: join(folder, name.replace(", ", "-")), nowSeconds: plan.nowSeconds };
    return measureCluster(name, new Deployment(program, topology, site), plan);
  };
  for (const [name, subject] of subjects) {
    if (subject instanceof Loki) yield await measure(LOKI, subject, createRoles);
    if (!(subject instanceof Lokits)) continue;
    yield await measure(name, subject, createSingle);
    if (name !== SINGLE) continue;
    yield await measure(ROLES, subject, createRoles);
    if (WITHOUT_HELM) console.error(`Running without the chart: ${WITHOUT_HELM}`);
    else yield await measure(CHART, subject, createChartReplicas);
  }
}

export function formatClusterSummary(columns: readonly Column[]): string {
  const getValue = (name: string, row: string) =>
    columns.find((column) => column.name === name)?.rows[row] ?? Number.NaN;
  const body = FIGURES.flatMap(([title, row, divisor]) => {
    const cells = [ROLES, CHART].map(
      (name) => getValue(name, row) / (divisor === undefined ? 1 : getValue(divisor, row)),
    );
    const texts = cells.map((cell) => (Number.isFinite(cell) ? cell.toFixed(2) : "–"));
    return cells.some(Number.isFinite) ? [[title, ...texts]] : [];
  });
  return formatMarkdown(["cluster", "roles", "chart"], body);
}
