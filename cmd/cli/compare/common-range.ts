/** Finds a time range in which both servers have lines. */
import { nsToMs } from "../../../core/model/time.ts";
import type { ComparedRange } from "./compared-query.ts";
import { type PacedServer, toRangeParams } from "./paced-server.ts";

const MINUTE_MS = 60_000;
/** By default Loki keeps a line for up to two hours before it is flushed, and uploads its index later. */
export const FLUSHED_AFTER_MS = 180 * MINUTE_MS;
export const SEARCHED_MS = 7 * 24 * 60 * MINUTE_MS;
/** If the first or last lines of the servers are further apart, one of them started or stopped. */
const MAX_SKEW_MS = 5 * MINUTE_MS;

export interface Probe {
  readonly selector: string;
  readonly tenant: string | undefined;
}

/** Prefers the newest range that Loki has flushed. Throws if a server fails. */
export async function findCommonRange(
  servers: readonly PacedServer[],
  probes: readonly Probe[],
  { nowMs, lengthMs }: { nowMs: number; lengthMs: number },
): Promise<ComparedRange | undefined> {
  for (const latestMs of [nowMs - FLUSHED_AFTER_MS, nowMs - MINUTE_MS].map(floorToMinute)) {
    for (const probe of probes) {
      const last = await findEdge(
        servers,
        probe,
        { startMs: latestMs - SEARCHED_MS, endMs: latestMs },
        "backward",
      );
      if (last === undefined) continue;
      const endMs = last.isSkewed
        ? floorToMinute(last.minMs)
        : floorToMinute(last.maxMs) + MINUTE_MS;
      const startMs = endMs - lengthMs;
      const first = await findEdge(
        servers,
        probe,
        { startMs: startMs - lengthMs, endMs },
        "forward",
      );
      if (first === undefined) continue;
      if (!first.isSkewed) return { startMs, endMs };
      const commonStartMs = Math.max(startMs, floorToMinute(first.maxMs) + MINUTE_MS);
      if (commonStartMs < endMs) return { startMs: commonStartMs, endMs, startsWithData: true };
    }
  }
  return undefined;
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
