/**
 * Prints the first imports that point up. The order is that of docs/architecture.md: a folder imports from
 * folders on lines above its own; cmd may use everything, adapters only core's lower layers. Then prints files that
 * import each other in a circle, be it for a type only: none of them can be understood, or moved, without the others.
 */
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";

/** Folders of core from low to high. Folders on one line do not see each other. */
const LAYERS: readonly (readonly string[])[] = [
  ["model", "golang"],
  ["ports"],
  ["bytes", "concurrency"],
  ["cache"],
  ["regex", "auth"],
  ["golang/template", "compress", "labels", "config", "sim", "remote", "rpc"],
  ["chunk", "index", "wal", "logql/syntax", "telemetry", "gossip"],
  ["logql/stages", "ring", "boltdb"],
  ["segment"],
  ["deletes"],
  ["store", "logfile"],
  ["ingester", "query", "compactor", "repair"],
  ["distributor", "frontend", "patterns"],
  ["roles", "inbox", "summary"],
  ["http"],
  ["settings", "agent"],
  ["service", "ruler"],
];

/** What may be imported on the same line, and why it is no cycle. */
const SIDEWAYS: ReadonlySet<string> = new Set([
  "model -> golang", // Errors and times quote as Go does; golang imports errors only.
  "golang -> model",
  "compactor -> repair", // Orphans are read as a rebuild reads them; repair imports nothing back.
]);

const ADAPTERS_SEE = [
  "model",
  "golang",
  "ports",
  "bytes",
  "concurrency",
  "compress",
  "regex",
  "remote",
];

const root = resolve(import.meta.dirname, "..");
const problems: string[] = [];
const graph = new Map<string, string[]>();
for (const file of sources(root)) {
  const targets = [...imports(file)].map((path) => relative(root, path));
  for (const to of targets) check(relative(root, file), to);
  graph.set(relative(root, file), targets);
}
for (const circle of circles(graph)) problems.push(`circle: ${circle.join(" -> ")}`);
for (const problem of problems) console.error(problem);
console.log(
  problems.length === 0 ? "layers: every import points down" : `layers: ${problems.length} wrong`,
);
process.exit(problems.length === 0 ? 0 : 1);

function check(from: string, to: string): void {
  const isTest = /\.(test|contract)\.ts$/.test(from);
  const [top, toTop] = [from.split("/")[0], to.split("/")[0]];
  if (top === "core" && toTop !== "core" && !isTest)
    problems.push(`${from} imports ${to}: core stands alone`);
  if (top === "adapters" && !isTest) {
    if (toTop === "cmd") problems.push(`${from} imports ${to}: adapters are below cmd`);
    if (toTop === "adapters" && from.split("/")[1] !== to.split("/")[1]) {
      problems.push(`${from} imports ${to}: adapters do not know each other`);
    }
    if (toTop === "core" && !ADAPTERS_SEE.includes(folderOf(to))) {
      problems.push(`${from} imports ${to}: adapters see ${ADAPTERS_SEE.join(", ")}`);
    }
  }
  if (top !== "core" || toTop !== "core" || isTest) return;
  const [source, target] = [folderOf(from), folderOf(to)];
  if (source === target || SIDEWAYS.has(`${source} -> ${target}`)) return;
  const [low, high] = [levelOf(target), levelOf(source)];
  if (low < 0) problems.push(`${to}: folder core/${target} has no layer`);
  else if (high < 0) problems.push(`${from}: folder core/${source} has no layer`);
  else if (low >= high) problems.push(`${from} imports ${to}: ${target} is not below ${source}`);
}

/** The layer's folder of a path in core: two names where the second has a line of its own. */
function folderOf(path: string): string {
  const parts = path.split("/").slice(1, -1);
  const two = parts.slice(0, 2).join("/");
  return parts[0] === "logql" || levelOf(two) >= 0 ? two : (parts[0] ?? "");
}

function levelOf(folder: string): number {
  return LAYERS.findIndex((line) => line.includes(folder));
}

/** Circles of imports, one for each import that closes one. */
function circles(graph: ReadonlyMap<string, readonly string[]>): string[][] {
  const found: string[][] = [];
  const done = new Set<string>();
  const path: string[] = [];
  const walk = (file: string): void => {
    const start = path.indexOf(file);
    if (start >= 0) found.push([...path.slice(start), file]);
    if (start >= 0 || done.has(file)) return;
    path.push(file);
    for (const target of graph.get(file) ?? []) walk(target);
    path.pop();
    done.add(file);
  };
  for (const file of graph.keys()) walk(file);
  return found;
}

function* sources(folder: string): Generator<string> {
  for (const item of readdirSync(folder, { withFileTypes: true })) {
    if (item.name === "node_modules" || item.name.startsWith(".")) continue;
    const path = join(folder, item.name);
    if (item.isDirectory()) yield* sources(path);
    else if (/\.tsx?$/.test(item.name)) yield path;
  }
}

/** Static, dynamic and type-only imports alike. */
function* imports(file: string): Generator<string> {
  const pattern = /(?:from|import)\s*\(?\s*"(\.{1,2}\/[^"]+)"/g;
  for (const [, path] of readFileSync(file, "utf8").matchAll(pattern))
    yield resolve(dirname(file), path!);
}
