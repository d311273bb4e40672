/**
 * Compares the agent's pipeline stages and relabelling with results recorded from promtail 2.9.1.
 * Each recorded case has a piece of a scrape config and some input lines, with either the streams
 * and metrics that promtail produced or the error with which it rejected the config.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fromBase64 } from "../lib/bytes/binary-text.ts";
import { rawBytes, rawText } from "../lib/bytes/raw-text.ts";
import { sprigFunctions } from "../lib/template/sprig/sprig.ts";
import { NOOP_LOGGER } from "../ports/logger.ts";
import { Metrics } from "../server/telemetry/metrics.ts";
import { SimClock } from "../sim/clock.ts";
import { Random } from "../sim/random.ts";
import { readAgentConfig } from "./config/config.ts";
import { Entry } from "./entry.ts";
import { compilePipeline } from "./pipeline.ts";
import { PipelineMetrics } from "./pipeline-metrics.ts";
import { TENANT_LABEL } from "./stages/tenant.ts";
import { resolveTarget } from "./target.ts";

/** Base64 is used for a line that is not valid UTF-8. */
type Text = string | { readonly base64: string };
type Line = readonly [time: string, line: Text, metadata?: readonly (readonly [string, string])[]];

interface Stream {
  readonly stream: Readonly<Record<string, string>>;
  readonly tenant?: string;
  /** Present only in the recording, and not compared. */
  readonly raw?: string;
  readonly values: readonly Line[];
}

interface RecordedCase {
  readonly id: string;
  readonly group: string;
  readonly name: string;
  readonly config: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly client?: { readonly tenant_id?: string };
  readonly lines?: readonly string[];
  readonly input_base64?: string;
  /** How long to wait after the last line, so that stage timeouts can expire. */
  readonly wait_ms?: number;
  readonly streams?: readonly Stream[];
  readonly metrics?: readonly string[];
  /** Promtail's error output, if it rejected the configuration. */
  readonly refused?: string;
}

type CaseInput = Omit<RecordedCase, "id" | "group" | "name">;

const DIR = "/tmp/promtail";
const FILE = join(import.meta.dirname, "../../fixtures/promtail/stages.json");
const RECORDED_CASES = JSON.parse(
  readFileSync(FILE, "utf8").replaceAll("{{dir}}", DIR),
) as RecordedCase[];

/** The time of the recording, which matters for timestamps without a year. */
const NOW = BigInt(Date.parse("2026-12-18T10:00:00Z")) * 1_000_000n;
const HOUR = 3_600_000_000_000n;

/**
 * Promtail's selectors support only part of LogQL. It rejects these cases, which work in lokits.
 * Each case name maps to the one line that its selector matches.
 */
const EXTENDED_SELECTORS: Readonly<Record<string, string>> = {
  "a parser in the selector": '{"level":"error"}',
  "the ip filter": "from 10.1.2.3",
};

for (const recorded of RECORDED_CASES) {
  test(`${recorded.group}: ${recorded.name}`, async () => {
    const extendedMatch =
      recorded.group === "match" ? EXTENDED_SELECTORS[recorded.name] : undefined;
    if (recorded.refused !== undefined && extendedMatch === undefined) {
      await assert.rejects(run(recorded), (error: Error) => {
        assert.equal(error.message, extractError(recorded.refused!));
        return true;
      });
      return;
    }
    const { streams, metrics } = await run(recorded);
    if (extendedMatch !== undefined) {
      // These cases add the label `hit` to the matching line.
      const hit = streams.find(({ stream }) => stream["hit"] === "1");
      assert.deepEqual(
        hit?.values.map(([, line]) => line),
        [extendedMatch],
      );
      return;
    }
    const expected = recorded.streams!.map(({ raw: _, ...stream }) => stream);
    assert.deepEqual(sortStreams(streams), sortStreams(expected));
    const printed = metrics.split("\n");
    for (const line of recorded.metrics ?? [])
      assert.ok(
        printed.some((actual) => actual === line || actual === `# ${line}`),
        `${line}\n${metrics}`,
      );
  });
}

// Every JavaScript object inherits these names, but they mean nothing special in a configuration.
for (const name of ["constructor", "__proto__"]) {
  test(`timestamp: the format ${name} is an ordinary layout`, async () => {
    const stages = `{regex: {expression: "(?P<time>.+)"}},
      {timestamp: {source: time, format: ${name}, fallback_formats: [UnixNs]}}`;
    assert.deepEqual(await runStages(stages, "123"), ["123", "123"]);
  });

  test(`geoip: the database type ${name} is rejected`, async () => {
    const stages = `{geoip: {db: city.mmdb, source: ip, db_type: ${name}}}`;
    await assert.rejects(runStages(stages, "text"), /db type should be/);
  });

  test(`template: the source ${name} has a value only if it was extracted`, async () => {
    const stages = `{regex: {expression: "value=(?P<${name}>.+)"}},
      {template: {source: ${name}, template: '{{ dig "Value" "missing" . }}'}},
      {output: {source: ${name}}}`;
    assert.deepEqual(await runStages(stages, "value=found"), ["now", "found"]);
    assert.deepEqual(await runStages(stages, "text"), ["now", "missing"]);
  });
}

/** Passes one line through the stages, which are comma-separated YAML maps. */
async function runStages(stages: string, line: string): Promise<Line | undefined> {
  const { streams } = await run({ config: `pipeline_stages: [${stages}]`, lines: [line] });
  return streams[0]?.values[0];
}

/** Extracts the bare error message from promtail's output. */
function extractError(text: string): string {
  const [, quoted] = /error="((?:[^"\\]|\\.)*)"/.exec(text) ?? [];
  const message = quoted === undefined ? text : (JSON.parse(`"${quoted}"`) as string);
  return (
    message
      .replace("failed to make file target manager: ", "")
      .replace(/^Unable to parse config: \S+ /, "")
      .replace(/\. Use `-config\.expand-env=true` flag .*$/s, "")
      // The recording masks the line number. In the configuration built by `run`, the error is on
      // line 6.
      .replace("line N", "line 6")
  );
}

async function run(recorded: CaseInput): Promise<{ streams: Stream[]; metrics: string }> {
  const labels = { job: "t", __path__: `${DIR}/app.log`, ...recorded.labels };
  const indented = recorded.config.split("\n").map((line) => `  ${line}`);
  const config = readAgentConfig(
    `clients: [{url: "http://server/push"}]
scrape_configs:
- job_name: t
  static_configs: [{labels: ${JSON.stringify(labels)}}]
${indented.join("\n")}
`,
  );
  const scrape = config.scrapes[0]!;
  const clock = new SimClock(NOW, 10);
  const meter = new Metrics();
  const metrics = new PipelineMetrics(clock, NOOP_LOGGER);
  const random = new Random(1);
  const pipeline = compilePipeline(scrape.stages, {
    clock,
    random,
    meter,
    logger: NOOP_LOGGER,
    functions: sprigFunctions({ random, environment: { CASE_ENV: "from the environment" } }),
    metrics,
    openGeoIpDatabase: () => () => undefined,
    pause: () => {},
  });
  const discovered = new Map(scrape.statics[0]!.labels);
  const target = resolveTarget(discovered, { rules: scrape.relabel, host: "node-a" });
  if (target.kind === "dropped") return { streams: [], metrics: "" };
  assert.equal(target.path, `${DIR}/app.log`);
  const base = target.labels.with("filename", target.path);
  const entries: Entry[] = [];
  const next = (entry: Entry) => void entries.push(entry);
  for (const line of inputLines(recorded)) {
    pipeline.run(new Entry(base, clock.now(), line), next);
    await clock.advance(0.001);
  }
  for (let waited = 0; waited < (recorded.wait_ms ?? 0); waited += 100) {
    await clock.advance(100);
    pipeline.tick(next);
  }
  pipeline.end(next);
  const streams = groupStreams(entries, recorded.client?.tenant_id);
  return { streams, metrics: metrics.print() + meter.print() };
}

/**
 * Returns a case's input lines. `{{x*3}}` expands to `xxx`; binary input loses any unterminated
 * last line.
 */
function inputLines({ lines, input_base64: input }: CaseInput): string[] {
  if (input !== undefined) return rawText(fromBase64(input)!).split("\n").slice(0, -1);
  const expand = (_: string, char: string, count: string) => char.repeat(Number(count));
  return lines!.map((line) => line.replace(/\{\{(.)\*(\d+)\}\}/g, expand));
}

function groupStreams(entries: readonly Entry[], defaultTenant: string | undefined): Stream[] {
  const streams = new Map<string, Stream & { values: Line[] }>();
  for (const { labels, time, line, metadata } of entries) {
    const tenant = labels.get(TENANT_LABEL) ?? defaultTenant;
    const sent = labels.without(TENANT_LABEL);
    const key = `${tenant} ${sent.text}`;
    let stream = streams.get(key);
    if (stream === undefined) {
      const fields = tenant === undefined ? {} : { tenant };
      streams.set(
        key,
        (stream = { stream: Object.fromEntries(sent.labels), ...fields, values: [] }),
      );
    }
    // The recording has "now" for a line that is stamped with the time at which it was read.
    const isNow = time >= NOW && time < NOW + HOUR;
    const text = line.isWellFormed() ? line : { base64: rawBytes(line).toBase64() };
    const pairs = [...(metadata ?? [])].sort(([a], [b]) => (a < b ? -1 : 1));
    const shown = isNow ? "now" : `${time}`;
    stream.values.push(metadata ? [shown, text, pairs] : [shown, text]);
  }
  return [...streams.values()];
}

function sortStreams(streams: readonly Stream[]): Stream[] {
  const key = ({ tenant, stream }: Stream) =>
    `${tenant} ${JSON.stringify(Object.entries(stream).sort())}`;
  return [...streams].sort((a, b) => (key(a) < key(b) ? -1 : 1));
}
