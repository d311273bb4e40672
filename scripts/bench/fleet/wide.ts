/**
 * Measures the fixed cost of a tenant and of a stream (the "wide" workload). It spreads a small
 * number of lines over many tenants, and then over many streams.
 */
import { join } from "node:path";
import { cpuMs, measureCpuMs, peakBytes, waitUntilIdle } from "../../harness/processes.ts";
import { post } from "../load.ts";
import { inspectResponse, pushAll, sendQuery, timeRequest } from "./client.ts";
import { encodePushes, type PushBody } from "./pushes.ts";
import { ALL_STREAMS, type Query } from "./queries.ts";
import type { Column, QueryMeasurement, Rows } from "./report.ts";
import type { Subject } from "./subjects.ts";
import { type Entry, Workload } from "./workload.ts";

const LINES_PER_TENANT = 250;
const STREAMS_PER_TENANT = 5;
const LINES_PER_STREAM = 2;
/** All lines are at most this old. */
const SPAN_SECONDS = 600;

interface WidePlan {
  /** One push for each tenant. */
  readonly tenantPushes: readonly PushBody[];
  readonly streamPushes: readonly PushBody[];
  /** They group by different labels, so that the second cannot reuse the result of the first. */
  readonly counts: { readonly first: Query; readonly second: Query };
}

interface WideOptions {
  readonly seed: number;
  readonly tenants: number;
  readonly streams: number;
  readonly nowMs: number;
}

export function createWidePlan({ seed, tenants, streams, nowMs }: WideOptions): WidePlan {
  const nowSeconds = Math.floor(nowMs / 1000);
  function* generate(lines: number, streamCount: number): Generator<Entry> {
    let index = 0;
    for (const entry of new Workload({ seed, lines, days: 1 }).entries()) {
      const stream = index % streamCount;
      yield {
        ...entry,
        labels: `{app="app-${stream % 50}", cluster="prod", pod="pod-${stream}", zone="zone-${stream % 7}"}`,
        seconds: nowSeconds - SPAN_SECONDS + Math.floor((SPAN_SECONDS * index) / lines),
        nanos: index + 1,
      };
      index++;
    }
  }
  const countBy = (label: string): Query => ({
    family: "count",
    logql: `sum by (${label}) (count_over_time(${ALL_STREAMS}[${SPAN_SECONDS}s]))`,
    logsql: `${ALL_STREAMS} | stats by (${label}) count()`,
    start: nowSeconds - SPAN_SECONDS,
    end: nowSeconds,
    stepSeconds: SPAN_SECONDS,
    instant: true,
  });
  const tenantEntries = generate(tenants * LINES_PER_TENANT, STREAMS_PER_TENANT);
  return {
    tenantPushes: [...encodePushes(tenantEntries, LINES_PER_TENANT)],
    streamPushes: [...encodePushes(generate(streams * LINES_PER_STREAM, streams))],
    counts: { first: countBy("zone"), second: countBy("app") },
  };
}

export async function measureWide(
  name: string,
  subject: Subject,
  plan: WidePlan,
  folder: string,
): Promise<Column> {
  console.error(`${name}: many tenants and streams`);
  const tenantRows = await measureTenants(subject, plan, join(folder, name, "tenants"));
  const { rows, answers } = await measureStreams(subject, plan, join(folder, name, "streams"));
  return { name, rows: { ...tenantRows, ...rows }, answers };
}

async function measureTenants(subject: Subject, plan: WidePlan, folder: string): Promise<Rows> {
  const server = await subject.start({ folder }, { auth_enabled: true });
  const child = server.processes.get("all")!;
  await waitUntilIdle(child.pid);
  const usedMs = await measureCpuMs(child.pid, async () => {
    // Tenant IDs are numbers because VictoriaLogs requires that.
    for (const [index, body] of plan.tenantPushes.entries())
      await post(server.pushUrl, body, { [server.tenantHeader]: `${index + 1}` });
    for (const url of server.flushUrls) await timeRequest(url, "POST");
  });
  await child.end("SIGKILL");
  return { "tenants: ingest and flush CPU ms": usedMs };
}

async function measureStreams(subject: Subject, plan: WidePlan, folder: string) {
  const server = await subject.start({ folder });
  const child = server.processes.get("all")!;
  const rows: Rows = {
    "streams: ingest CPU ms": await measureCpuMs(child.pid, () =>
      pushAll(server, plan.streamPushes),
    ),
  };
  const answers: QueryMeasurement[] = [];
  for (const [ordinal, query] of Object.entries(plan.counts)) {
    const beforeMs = cpuMs(child.pid);
    const response = await sendQuery(server, query);
    rows[`streams: ${ordinal} count CPU ms`] = cpuMs(child.pid) - beforeMs;
    answers.push(inspectResponse(server, response));
  }
  rows["streams: peak MB"] = peakBytes(child.pid) / 2 ** 20;
  await child.end("SIGKILL");
  return { rows, answers };
}
