/** Finds a time range in which both servers have lines. */

import { nsToMs } from "../../../core/model/time.ts";
import type { ComparedQuery, ComparedRange } from "./compared-query.ts";
import { widenSelector } from "./find-values.ts";
import { type PacedServer, toRangeParams } from "./paced-server.ts";
import { findSelectorTemplates } from "./selector-template.ts";
import { DashboardVariables, MissingValue, type VariableSources } from "./variables.ts";

const MINUTE_MS = 60_000;
/** By default Loki keeps a line for up to two hours before it is flushed, and uploads its index later. */
export const FLUSHED_AFTER_MS = 180 * MINUTE_MS;
export const SEARCHED_MS = 7 * 24 * 60 * MINUTE_MS;
/** If the first or last lines of the servers are further apart, one of them started or stopped. */
const MAX_SKEW_MS = 5 * MINUTE_MS;
const MAX_PROBES = 40;
const MAX_FAILURES = 5;
/** One selector may have fallen silent long ago, so the newest range of several is chosen. */
const MAX_RANGES = 5;

interface Probe {
  readonly selector: string;
  readonly tenant: string | undefined;
}

/** Returns selectors of the queries, taking turns between files, since a whole file may be out of use. */
export async function listProbes(
  queries: readonly ComparedQuery[],
  sources: VariableSources,
): Promise<Probe[]> {
  const counts = new Map<string | undefined, number>();
  const ordered = queries
    .filter(({ skipReason }) => skipReason === undefined)
    .map((query) => {
      const turn = counts.get(query.owner?.file) ?? 0;
      counts.set(query.owner?.file, turn + 1);
      return { ...query, turn };
    })
    .sort((a, b) => a.turn - b.turn);
  const probes = new Map<string, Probe>();
  let failure: unknown;
  let failureCount = 0;
  for (const { text, variables = [], tenant } of ordered) {
    if (probes.size + failureCount >= MAX_PROBES) break;
    const scope = new DashboardVariables(variables, sources);
    try {
      let templates = findSelectorTemplates(text);
      // A variable can hold the whole selector.
      if (!templates[0]?.matchers.length)
        templates = findSelectorTemplates(await scope.expand(text));
      for (const template of templates) {
        const { selector } = await widenSelector(template, scope);
        probes.set(`${tenant} ${selector}`, { selector, tenant });
      }
    } catch (error) {
      // The query reports its own failure when it is compared.
      if (!(error instanceof MissingValue)) [failure, failureCount] = [error, failureCount + 1];
    }
  }
  if (probes.size === 0 && failure) throw failure;
  return [...probes.values()];
}

/** Prefers the newest range that Loki has flushed. Throws if a server keeps failing. */
export async function findCommonRange(
  servers: readonly PacedServer[],
  probes: readonly Probe[],
  { nowMs, lengthMs }: { nowMs: number; lengthMs: number },
): Promise<ComparedRange | undefined> {
  const failures: unknown[] = [];
  for (const latestMs of [nowMs - FLUSHED_AFTER_MS, nowMs - MINUTE_MS].map(floorToMinute)) {
    const ranges: ComparedRange[] = [];
    for (const probe of probes) {
      const range = await findProbeRange(servers, probe, latestMs, lengthMs).catch((error) => {
        if (failures.push(error) >= MAX_FAILURES) throw error;
        return undefined;
      });
      if (range === undefined) continue;
      if (ranges.push(range) === MAX_RANGES || range.endMs >= latestMs - MAX_SKEW_MS) break;
    }
    if (ranges.length > 0) return ranges.reduce((a, b) => (b.endMs > a.endMs ? b : a));
  }
  if (failures.length > 0) throw failures[0];
  return undefined;
}

async function findProbeRange(
  servers: readonly PacedServer[],
  probe: Probe,
  latestMs: number,
  lengthMs: number,
): Promise<ComparedRange | undefined> {
  const searched = { startMs: latestMs - SEARCHED_MS, endMs: latestMs };
  const last = await findEdge(servers, probe, searched, "backward");
  if (last === undefined) return undefined;
  const endMs = last.isSkewed ? floorToMinute(last.minMs) : floorToMinute(last.maxMs) + MINUTE_MS;
  const startMs = endMs - lengthMs;
  const first = await findEdge(servers, probe, { startMs: startMs - lengthMs, endMs }, "forward");
  if (first === undefined) return undefined;
  if (!first.isSkewed) return { startMs, endMs };
  const commonStartMs = Math.max(startMs, floorToMinute(first.maxMs) + MINUTE_MS);
  return commonStartMs < endMs
    ? { startMs: commonStartMs, endMs, startsWithData: true }
    : undefined;
}

/** Returns when the servers have their first or last line, or undefined if one has none. */
async function findEdge(
  servers: readonly PacedServer[],
  { selector, tenant }: Probe,
  range: ComparedRange,
  direction: string,
) {
  const timesMs: number[] = [];
  for (const server of servers) {
    const params = { query: selector, limit: "1", direction, ...toRangeParams(range) };
    const response = await server.query({ route: "query_range", params, tenant });
    if (response.kind === "failed") throw new Error(`${server.url}: ${response.message}`);
    if (response.kind !== "result" || response.result.kind !== "streams") return undefined;
    const entry = response.result.streams[0]?.entries[0];
    if (entry === undefined) return undefined;
    timesMs.push(nsToMs(entry.time));
  }
  const [minMs, maxMs] = [Math.min(...timesMs), Math.max(...timesMs)];
  return { minMs, maxMs, isSkewed: maxMs - minMs > MAX_SKEW_MS };
}

function floorToMinute(ms: number): number {
  return Math.floor(ms / MINUTE_MS) * MINUTE_MS;
}
