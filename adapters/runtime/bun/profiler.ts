/**
 * CPU and heap profiles from the JavaScript engine. Its modules load lazily, since most processes
 * are never profiled.
 */
import type { Profiler as Inspected } from "node:inspector";
import { Unavailable } from "../../../core/model/errors.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { Frame, HeapProfile, Profiler, SampledStack } from "../../../core/ports/profiler.ts";

/** 100 samples per second, as in Go. */
const PERIOD_US = 10_000;
/**
 * Until a profile stops, the engine keeps each sampled closure alive, with all that it refers to. On
 * a busy server that is hundreds of megabytes a minute, so a profile is taken in intervals.
 */
const INTERVAL_MS = 1000;

export function bunProfiler(clock: Clock): Profiler {
  let busy = false;
  return {
    async cpu(ms, signal) {
      if (busy) throw new Unavailable("the profiler is already running");
      busy = true;
      try {
        const { Session } = await import("node:inspector/promises");
        const session = new Session();
        session.connect();
        try {
          await session.post("Profiler.enable");
          await session.post("Profiler.setSamplingInterval", { interval: PERIOD_US });
          const stacks = new Map<string, SampledStack>();
          const endMs = clock.ticksMs() + ms;
          do {
            await session.post("Profiler.start");
            await clock.sleep(Math.min(INTERVAL_MS, endMs - clock.ticksMs()), signal);
            const { profile } = await session.post("Profiler.stop");
            addStacks(stacks, collectStacks(profile.nodes));
          } while (clock.ticksMs() < endMs && !signal.aborted);
          return { periodUs: PERIOD_US, stacks: [...stacks.values()] };
        } finally {
          session.disconnect();
        }
      } finally {
        busy = false;
      }
    },
    async heap({ collect }): Promise<HeapProfile> {
      if (!("Bun" in globalThis)) return await readV8Heap();
      const { fullGC, heapStats } = await import("bun:jsc");
      if (collect) fullGC();
      const sizes: Record<string, number> = {};
      const stats = heapStats();
      for (const [name, value] of Object.entries(stats)) {
        if (typeof value === "number") sizes[name] = value;
      }
      return { sizes, objects: Object.entries(stats.objectTypeCounts) };
    },
  };
}

function addStacks(totals: Map<string, SampledStack>, stacks: readonly SampledStack[]): void {
  for (const { frames, count } of stacks) {
    const key = JSON.stringify(frames);
    totals.set(key, { frames, count: count + (totals.get(key)?.count ?? 0) });
  }
}

/** Node and Deno report sizes but no object counts. */
async function readV8Heap(): Promise<HeapProfile> {
  const { getHeapStatistics } = await import("node:v8");
  return { sizes: { ...getHeapStatistics() }, objects: [] };
}

/** Flattens the call tree into the stacks that have samples. */
export function collectStacks(nodes: readonly Inspected.ProfileNode[]): SampledStack[] {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const stacks: SampledStack[] = [];
  const [root] = nodes;
  const toVisit: { id: number; callers: readonly Frame[] }[] = [];
  const descend = (children: readonly number[] | undefined, callers: readonly Frame[]) => {
    for (const id of children ?? []) toVisit.push({ id, callers });
  };
  descend(root?.children, []);
  for (let next = toVisit.pop(); next !== undefined; next = toVisit.pop()) {
    const node = byId.get(next.id);
    if (node === undefined) continue;
    const frames = [toFrame(node), ...next.callers];
    if (node.hitCount) stacks.push({ frames, count: node.hitCount });
    descend(node.children, frames);
  }
  return stacks;
}

function toFrame({ callFrame }: Inspected.ProfileNode): Frame {
  const { functionName, url, lineNumber } = callFrame;
  return {
    name: functionName || "(anonymous)",
    file: url.replace(/^file:\/\//, ""),
    // The inspector counts lines from 0, and gives -1 for an unknown line.
    line: Math.max(0, lineNumber + 1),
  };
}
