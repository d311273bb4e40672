/** Reads the queries of Grafana dashboards, rule files and query logs, recognized by their content. */
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { tryParseExpression } from "../../../core/ruler/rules/expression.ts";
import { readTextFile } from "../../platform/text-file.ts";
import type { ComparedQuery } from "./compared-query.ts";
import { isDashboard, readDashboard } from "./dashboard.ts";
import { readQueryLog } from "./query-log.ts";
import type { VariableSources } from "./variables.ts";

const MAX_FILE_BYTES = 256 << 20;
const MAX_YAML_CHARS = 16 << 20;
/** Dashboards and rule groups may be wrapped in an API response or in Kubernetes objects. */
const MAX_WRAPPING_DEPTH = 8;

/** A file without queries gives one skipped entry, so that none is ignored silently. */
export async function readQueries(
  paths: readonly string[],
  variables: VariableSources,
): Promise<ComparedQuery[]> {
  const lists: ComparedQuery[][] = [];
  for (const path of paths) {
    for (const file of await listFiles(path)) {
      const queries = await readText(await readTextFile(file), file, variables);
      const skipReason = "it has no dashboard queries, rules or lines of a query log";
      lists.push(queries.length > 0 ? queries : [{ source: file, text: "", skipReason }]);
    }
  }
  return lists.flat();
}

async function listFiles(path: string): Promise<string[]> {
  const stats = await stat(path).catch((cause) => {
    throw cause.code === "ENOENT" ? new Error(`${path}: no such file or folder`, { cause }) : cause;
  });
  if (stats.size > MAX_FILE_BYTES)
    throw new Error(
      `${path} exceeds ${MAX_FILE_BYTES >> 20} MiB; shorten it, as with grep metrics.go`,
    );
  if (/\.(gz|zst|zip)$/.test(path)) throw new Error(`${path} is compressed; decompress it first`);
  if (!stats.isDirectory()) return [path];
  const names = (await readdir(path, { withFileTypes: true }))
    .filter((entry) => entry.isDirectory() || /\.(jsonl?|ya?ml|log)$/i.test(entry.name))
    .flatMap(({ name }) => (name.startsWith(".") ? [] : [join(path, name)]));
  return (await Promise.all(names.sort().map(listFiles))).flat();
}

async function readText(
  text: string,
  source: string,
  variables: VariableSources,
): Promise<ComparedQuery[]> {
  const logged = readQueryLog(text, source);
  if (logged.length > 0) return logged;
  return await findQueries(parseDocuments(text, source), source, variables, 0);
}

function parseDocuments(text: string, source: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    if (/\.json$/i.test(source))
      throw new Error(`${source}: ${(cause as Error).message}`, { cause });
  }
  if (!/\.ya?ml$/i.test(source) && !/^[ -]*rules:/m.test(text)) return undefined;
  if (text.length > MAX_YAML_CHARS)
    throw new Error(`${source} exceeds ${MAX_YAML_CHARS >> 20} MiB of YAML`);
  return [...parseAllDocuments(text, { merge: true })].map((document) => {
    const [error] = document.errors;
    if (error !== undefined) throw new Error(`${source}: ${error.message}`);
    return document.toJS();
  });
}

async function findQueries(
  value: unknown,
  source: string,
  variables: VariableSources,
  depth: number,
): Promise<ComparedQuery[]> {
  if (typeof value !== "object" || value === null || depth > MAX_WRAPPING_DEPTH) return [];
  if (isDashboard(value)) return await readDashboard(value, source, variables);
  if ("rules" in value && Array.isArray(value.rules))
    return value.rules.map((rule) => readRule(rule ?? {}, source));
  const lists: ComparedQuery[][] = [];
  for (const [key, child] of Object.entries(value)) {
    // A ConfigMap holds whole files as strings.
    const isFile = typeof child === "string" && /\.(json|ya?ml)$/.test(key);
    lists.push(
      await (isFile
        ? readText(child, `${source}: ${key}`, variables)
        : findQueries(child, source, variables, depth + 1)),
    );
  }
  return lists.flat();
}

function readRule(
  { alert, record, title, expr }: Record<string, unknown>,
  file: string,
): ComparedQuery {
  const source = `${file}: ${alert ?? record ?? title ?? "rule"}`;
  if (expr === undefined) return { source, text: "", skipReason: "the rule has no expr" };
  const text = String(expr).trim();
  return { source, text, operand: tryParseExpression(text)?.threshold?.operand };
}
