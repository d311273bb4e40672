/**
 * Profiles one query by running it repeatedly on a single thread. speedscope, `go tool pprof` and
 * Grafana can show the result as a flame graph. `npm run bench -- --keep` leaves a bucket to query.
 *
 * Usage: bun scripts/bench/profile.ts QUERY --store BUCKET [--seconds 5] [--out profile.pb.gz]
 */
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { bunProfiler } from "../../adapters/runtime/bun/profiler.ts";
import { runtime } from "../../cmd/platform/runtime.ts";
import { COMMAND_LIMITS } from "../../cmd/stores/command-limits.ts";
import { openBuckets } from "../../cmd/stores/open-buckets.ts";
import { literalTenant } from "../../core/model/tenant.ts";
import { msToNs } from "../../core/model/time.ts";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import type { SampledStack } from "../../core/ports/profiler.ts";
import { inlineWorkers } from "../../core/ports/workers.ts";
import { runTask } from "../../core/query/engine/exchange/run-task.ts";
import type { TaskWorkers } from "../../core/query/engine/exchange/tasks.ts";
import { Querier } from "../../core/query/engine/querier.ts";
import { encodePprof } from "../../core/server/telemetry/pprof.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    store: { type: "string" },
    seconds: { type: "string", default: "5" },
    out: { type: "string", default: "profile.pb.gz" },
  },
});
const [query] = positionals;
if (query === undefined || values.store === undefined)
  throw new Error("a query and --store are required");

const location = { store: values.store, config: undefined, logger: NOOP_LOGGER, mustExist: true };
const buckets = await openBuckets(location);
const [tenant = "fake"] = await buckets.tenants();
const tenantId = literalTenant(tenant);
const { fromMs, throughMs } = await buckets.bounds(tenantId);
const request = {
  kind: "range",
  query,
  start: msToNs(fromMs),
  end: msToNs(throughMs),
  stepMs: 60_000,
  interval: 0n,
  limit: 1000,
  direction: "backward",
} as const;
// The query runs as tasks, as on a server, because only that path uses the index segments.
const workers: TaskWorkers = inlineWorkers((task, signal) => runTask(task, runtime, signal));
const querier = new Querier({
  sources: [buckets.source],
  limits: COMMAND_LIMITS,
  ...runtime,
  workers,
});
const neverAborted = new AbortController().signal;
const runQuery = () => querier.prepare([tenantId], request).run(neverAborted);

// A warm-up run keeps compilation and first reads out of the profile.
await runQuery();
const ms = 1000 * Number(values.seconds);
const time = runtime.clock.now();
const profiled = bunProfiler(runtime.clock).cpu(ms, neverAborted);
const started = performance.now();
let runs = 0;
while (performance.now() - started < ms) {
  await runQuery();
  runs++;
  // Yield, so that the timer that stops the profiler can fire.
  await new Promise((resolve) => setTimeout(resolve, 0));
}
const msPerRun = (performance.now() - started) / runs;
const { stacks, periodUs } = await profiled;
const period = 1000 * periodUs;
const profile = encodePprof({
  types: [["cpu", "nanoseconds"]],
  samples: stacks.map(({ frames, count }) => ({ frames, values: [count * period] })),
  time,
  durationNs: ms * 1e6,
  period: { type: ["cpu", "nanoseconds"], value: period },
});
writeFileSync(values.out, gzipSync(profile));
for (const line of formatHottestFunctions(stacks, 15)) console.log(line);
console.log(`${runs} runs of ${msPerRun.toFixed(1)} ms; written to ${values.out}`);

/** Yields a report line for each of the `count` functions with the most self time. */
function* formatHottestFunctions(all: readonly SampledStack[], count: number): Generator<string> {
  const samplesByFunction = new Map<string, number>();
  let sum = 0;
  for (const { frames, count: sampleCount } of all) {
    const [frame] = frames;
    const name = frame === undefined ? "?" : `${frame.name} ${frame.file}:${frame.line}`;
    samplesByFunction.set(name, (samplesByFunction.get(name) ?? 0) + sampleCount);
    sum += sampleCount;
  }
  const sorted = [...samplesByFunction].toSorted((a, b) => b[1] - a[1]);
  for (const [name, sampleCount] of sorted.slice(0, count))
    yield `${((100 * sampleCount) / sum).toFixed(1).padStart(5)} %  ${name}`;
}
