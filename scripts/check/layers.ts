/**
 * Checks the layer order of docs/design/architecture.md, and that no files import each other in a cycle.
 * Type-only and dynamic imports count too: they also tie files together for a reader.
 */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";

/**
 * The layers within each folder, from low to high. In "a < b c", both b and c may import a, but
 * they may not import each other. Folders joined by "+" are one layer, and may. "*.ts" stands for
 * the files that are not named.
 */
const ORDER: Readonly<Record<string, string>> = {
  "": "core < adapters < cmd < fixtures scripts",
  core: "model < ports < lib < config logql sim < storage cluster < analysis < ingest < query < ruler < server < agent",
  "core/lib":
    "bytes concurrency go < cache compress in-memory log-format net spill text < regex < labels template",
  "core/logql": "syntax < stages < search",
  "core/storage":
    "chunk tsdb wal objstore < boltdb segment deletes < part < store < repair < compactor",
  "core/analysis": "logfile patterns < sampling < cost outliers summary",
  "core/cluster": "rpc < memberlist < ring",
  "core/ingest": "codec recent < ingester < distributor < inbox",
  "core/query": "engine < frontend < scheduler remote",
  "core/query/engine":
    "cursor.ts multi-tenant.ts plan < limits runtime < operators < files spans < groups < exchange < scan < lines < analysis+metadata+*.ts",
  "core/server": "auth telemetry < http < routes grpc settings lifecycle < roles",
  cmd: "platform < terminal ui < stores client < server < agent edge query < cli library",
  "cmd/ui": "styles < text+state < view+lazy < main.tsx build.ts",
};

const VISIBLE_TO_ADAPTERS = ["core/model/", "core/ports/", "core/lib/", "core/storage/objstore/"];

/**
 * Matches the folder of one adapter, such as `adapters/disk/` or `adapters/objstore/s3/`. The
 * folders runtime, objstore and cluster each group several adapters, which share the files directly
 * in them.
 */
const ADAPTER_FOLDER = /^adapters\/(?:(?:runtime|objstore|cluster)\/(?:[^/]+\/)?|[^/]+\/)/;

/** Tests may import from any layer, because they use the production wiring. */
const TEST_CODE = /\.(test|contract)\.ts$|\/testing\/|^cmd\/(e2e|ui\/cases)\//;

/**
 * Entry points may import any layer. Those in PLATFORM_ENTRY_POINTS count as part of `cmd/platform`
 * when they are imported.
 */
const ENTRY_POINT = /^cmd\/[^/]+$/;
const PLATFORM_ENTRY_POINTS = [
  "cmd/engine-settings.mjs",
  "cmd/program.mjs",
  "cmd/thread.ts",
  "cmd/background-thread.ts",
];

/** The built-in modules that core may import. Bun, Node, Deno and the edge worker all have them. */
const SHARED_BUILTINS = ["node:buffer", "node:crypto", "node:stream", "node:zlib"];
const WEB_UI = "cmd/ui/main.tsx";

const root = resolve(import.meta.dirname, "../..");
const graph = readImportGraph();
const problems = findCycles(graph).map((cycle) => `cycle: ${cycle.join(" -> ")}`);
for (const [from, targets] of graph) {
  if (TEST_CODE.test(from) || /^(scripts|fixtures)\//.test(from)) continue;
  for (const to of targets) {
    const violation = checkAdapter(from, to) ?? checkOrder(from, to);
    if (violation !== undefined) problems.push(`${from} imports ${to}: ${violation}`);
  }
}
problems.push(...checkBuiltins());
for (const problem of problems) console.error(problem);
console.log(`layers: ${problems.length === 0 ? "no" : problems.length} violations`);
process.exit(problems.length === 0 ? 0 : 1);

/** The bundler would silently give the web UI a large polyfill for a built-in module. */
function checkBuiltins(): string[] {
  const inWebUi = new Set([WEB_UI]);
  for (const file of inWebUi)
    for (const path of listImports(file, { includesTypes: false }))
      if (/^\..*\.tsx?$/.test(path)) inWebUi.add(join(dirname(file), path));
  return [...graph.keys()]
    .filter((file) => inWebUi.has(file) || (file.startsWith("core/") && !TEST_CODE.test(file)))
    .flatMap((file) =>
      listImports(file, { includesTypes: true })
        .filter((name) => name.startsWith("node:"))
        .filter((name) => inWebUi.has(file) || !SHARED_BUILTINS.includes(name))
        .map(
          (name) =>
            `${file} imports ${name}: ${inWebUi.has(file) ? "the web UI bundles this file" : `core may import only ${SHARED_BUILTINS.join(", ")}`}`,
        ),
    );
}

function checkAdapter(from: string, to: string): string | undefined {
  if (!from.startsWith("adapters/")) return undefined;
  const targetFolder = ADAPTER_FOLDER.exec(to)?.[0];
  if (targetFolder !== undefined && !from.startsWith(targetFolder))
    return "adapters must not import each other";
  if (to.startsWith("core/") && !VISIBLE_TO_ADAPTERS.some((folder) => to.startsWith(folder)))
    return `adapters may import only ${VISIBLE_TO_ADAPTERS.join(", ")}`;
  return undefined;
}

/**
 * Describes how an import violates ORDER, or returns undefined. The two paths are compared in the
 * folder where they diverge.
 */
function checkOrder(from: string, to: string): string | undefined {
  const entersSimulation = to.startsWith("core/sim/") && !from.startsWith("core/sim/");
  if (TEST_CODE.test(to) || entersSimulation) return "production code must not import test code";
  if (ENTRY_POINT.test(from) || to === "package.json") return undefined;
  const source = from.split("/");
  const target = (PLATFORM_ENTRY_POINTS.includes(to) ? "cmd/platform/" : to).split("/");
  const depth = source.findIndex((name, index) => name !== target[index]);
  const groups = ORDER[source.slice(0, depth).join("/")]?.split(" < ");
  if (groups === undefined) return undefined;
  const find = (name: string) => groups.findIndex((group) => group.split(/[ +]/).includes(name));
  const rank = (path: string[]) => {
    const name = path[depth]!;
    return find(name) < 0 && name.endsWith(".ts") ? find("*.ts") : find(name);
  };
  const unlisted = [source, target].find((path) => rank(path) < 0);
  if (unlisted !== undefined) return `${unlisted[depth]} has no layer; add it to ORDER`;
  if (rank(target) === rank(source) && groups[rank(source)]!.includes("+")) return undefined;
  return rank(target) < rank(source) ? undefined : `${target[depth]} is not below ${source[depth]}`;
}

/** Finds import cycles by depth-first search, reporting one per back edge. */
function findCycles(graph: ReadonlyMap<string, readonly string[]>): string[][] {
  const cycles: string[][] = [];
  const visited = new Set<string>();
  const path: string[] = [];
  const visit = (file: string): void => {
    const start = path.indexOf(file);
    if (start >= 0) cycles.push([...path.slice(start), file]);
    if (start >= 0 || visited.has(file)) return;
    path.push(file);
    for (const target of graph.get(file) ?? []) visit(target);
    path.pop();
    visited.add(file);
  };
  for (const file of graph.keys()) visit(file);
  return cycles;
}

function readImportGraph(): Map<string, string[]> {
  const graph = new Map<string, string[]>();
  for (const folder of ["core", "adapters", "cmd", "scripts", "fixtures"]) {
    for (const name of readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })) {
      if (!/\.tsx?$/.test(name)) continue;
      const file = join(folder, name);
      const paths = listImports(file, { includesTypes: true }).filter((path) => path[0] === ".");
      graph.set(
        file,
        paths.map((path) => join(dirname(file), path)),
      );
    }
  }
  return graph;
}

/** Lists the modules of a file's static imports, dynamic imports and re-exports. */
function listImports(file: string, { includesTypes }: { includesTypes: boolean }): string[] {
  const text = readFileSync(join(root, file), "utf8");
  const imports = (includesTypes ? text : text.replace(/^import type [^;]*;/gm, "")).matchAll(
    /(?:from|import)\s*\(?\s*"((?:\.{1,2}\/|node:)[^"]+)"/g,
  );
  return Array.from(imports, ([, name]) => name!);
}
