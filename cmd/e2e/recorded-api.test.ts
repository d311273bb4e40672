/**
 * Checks compatibility with Loki by replaying HTTP requests and logcli commands that were recorded
 * against the real programs (fixtures/api). lokits must give the recorded response or output,
 * unless the case is on the list of known differences.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type ComparisonKind, diffRecordings } from "../../fixtures/api/compare.ts";
import { type CorpusLine, corpus } from "../../fixtures/api/corpus.ts";
import { findDifferenceReason } from "../../fixtures/api/differences.ts";
import { type Recorded, readRecords } from "../../fixtures/api/records.ts";
import { runCommands } from "../testing/many-commands.ts";
import { inFolder, lokits, type RunningServer, startServer } from "../testing/process.ts";
import { rawRequest } from "../testing/raw-request.ts";

const START_MS = 1_699_999_200_000;
/**
 * The keys under which a record holds Loki's responses. "both" means that the two versions agreed.
 */
const VERSIONS = ["both", "2.9.1", "3.7.6"] as const;

/**
 * Uses the limits that Loki had during the recordings. OVERRIDES enables Loki 3.x's label discovery
 * for one tenant.
 */
const CONFIG = `
common: {path_prefix: ./data, replication_factor: 1, instance_addr: 127.0.0.1, ring: {kvstore: {store: inmemory}}}
storage_config: {filesystem: {directory: ./data/chunks}}
schema_config:
  configs: [{from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: i_, period: 24h}}]
limits_config:
  reject_old_samples: false
  max_query_length: 0
  volume_enabled: true
  allow_structured_metadata: true
  discover_service_name: []
  discover_log_levels: false
  ingestion_rate_mb: 100
  ingestion_burst_size_mb: 100
pattern_ingester: {enabled: true}
runtime_config: {file: overrides.yaml}
`;
const OVERRIDES = `
overrides:
  drilldown-3.7.6:
    discover_service_name: [service_name, app, container]
    discover_log_levels: true
`;

async function withServer(
  { auth }: { auth: boolean },
  run: (server: RunningServer) => Promise<void>,
) {
  await inFolder(async (cwd) => {
    writeFileSync(join(cwd, "config.yaml"), `auth_enabled: ${auth}\n${CONFIG}`);
    writeFileSync(join(cwd, "overrides.yaml"), OVERRIDES);
    const server = await startServer(["-config.file=config.yaml"], { cwd });
    try {
      await run(server);
    } finally {
      await server.stop();
    }
  });
}

type Metadata = Readonly<Record<string, string>>;
type Entry = readonly [time: string, line: string, metadata?: Metadata];
interface PushBody {
  readonly streams: readonly { stream: Metadata; values: readonly Entry[] }[];
}

async function push(url: string, body: PushBody, tenant = ""): Promise<void> {
  const response = await fetch(`${url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json", "X-Scope-OrgID": tenant },
    body: JSON.stringify(body),
  });
  assert.equal(response.status, 204, await response.text());
}

/**
 * Asserts that every difference from Loki's recorded behavior is on the list of known differences.
 */
function assertKnownDifferences(
  file: string,
  differences: ReadonlyMap<string, string | undefined>,
): void {
  const different = [...differences].flatMap(([name, text]) =>
    text === undefined ? [] : [{ name, text }],
  );
  const unknown = different.filter(({ name }) => findDifferenceReason(file, name) === undefined);
  assert.deepEqual(
    unknown.map(({ name, text }) => `${name}: ${text}`),
    [],
  );
}

/** The first record holds the data to push. */
type Records<T> = [T, ...T[]];

/** A request from the recording of HTTP edge cases, with Loki's responses. */
interface EdgeRecord extends Partial<Record<(typeof VERSIONS)[number], Recorded>> {
  /** The lines to push. Only the first record has them. */
  readonly data?: PushBody;
  readonly method: string;
  readonly path: string;
  readonly headers?: Record<string, string>;
  readonly body?: string;
  /** Whether the request was recorded with `auth_enabled`. */
  readonly auth?: boolean;
}

test("HTTP methods, paths, parameters, headers and tenants are handled as in Loki", async () => {
  const [{ data }, ...records] = readRecords<EdgeRecord>("http-edges") as Records<EdgeRecord>;
  const differences = new Map<string, string | undefined>();
  async function replayAll(url: string, auth: boolean) {
    for (const record of records.filter((other: EdgeRecord) => (other.auth ?? false) === auth)) {
      const { method, path, headers, body } = record;
      const { status, text, headers: got } = await rawRequest(url, record);
      const expected = VERSIONS.flatMap((version) => record[version] ?? []);
      const kind: ComparisonKind = path.includes("/index/volume") ? "volumes" : "exact";
      const actual = { status, text, type: got.get("content-type"), location: got.get("location") };
      const qualifiers = [auth ? "auth" : "", headers ? JSON.stringify(headers) : "", body ?? ""];
      const name = [method, path, ...qualifiers.filter((part) => part !== "")].join(" ");
      differences.set(name, diffRecordings(expected, actual, kind));
    }
  }
  await withServer({ auth: false }, async ({ url }) => {
    await push(url, data!);
    await rawRequest(url, { method: "POST", path: "/log_level?log_level=warn" });
    await replayAll(url, false);
  });
  await withServer({ auth: true }, ({ url }) => replayAll(url, true));
  assertKnownDifferences("http-edges", differences);
});

/** Groups corpus lines by stream. */
function toPushBody(
  lines: readonly CorpusLine[],
  metadata?: (index: number) => Metadata,
): PushBody {
  const streams = new Map<object, Entry[]>();
  for (const [index, { labels, time, line }] of lines.entries()) {
    const entry: Entry = metadata ? [String(time), line, metadata(index)] : [String(time), line];
    const entries = streams.get(labels);
    if (entries === undefined) streams.set(labels, [entry]);
    else entries.push(entry);
  }
  return {
    streams: [...streams].map(([stream, values]) => ({ stream: stream as Metadata, values })),
  };
}

function createMetadata(index: number): Metadata {
  return { request_id: `r${index % 97}`, shard: String(index % 3) };
}

interface DrilldownRecord extends Recorded {
  readonly version: "2.9.1" | "3.7.6";
  readonly method?: string;
  readonly path: string;
  readonly params: Record<string, string>;
}

test("Logs Drilldown patterns, fields, labels and volumes match Loki's", async () => {
  const differences = new Map<string, string | undefined>();
  await withServer({ auth: true }, async ({ url }) => {
    // These options regenerate the lines that Loki held during the recording.
    const lines = [...corpus({ seed: 7, lines: 6000, pods: 3, startMs: START_MS, span: 3000 })];
    for (let from = 0; from < lines.length; from += 1000) {
      const part = lines.slice(from, from + 1000);
      await push(
        url,
        toPushBody(part, (index) => createMetadata(from + index)),
        "drilldown-3.7.6",
      );
      await push(url, toPushBody(part), "drilldown-2.9.1");
    }
    const records = readRecords<DrilldownRecord>("drilldown");
    for (const record of records) {
      const { version, method = "GET", path, params } = record;
      const headers = { "X-Scope-OrgID": `drilldown-${version}` };
      const search = new URLSearchParams(params);
      const response = await fetch(`${url}${path}?${search}`, { method, headers });
      const { status } = response;
      const actual = {
        status,
        type: response.headers.get("content-type"),
        text: await response.text(),
      };
      const name = `${version} ${method} ${path}?${decodeURIComponent(String(search))}`;
      // The response of either Loki version is acceptable.
      const others = records.filter((other) => isSameRequest(other, record) && other !== record);
      differences.set(name, diffRecordings([record, ...others], actual, chooseComparison(record)));
    }
  });
  assertKnownDifferences("drilldown", differences);
});

function isSameRequest(a: DrilldownRecord, b: DrilldownRecord): boolean {
  return a.path === b.path && JSON.stringify(a.params) === JSON.stringify(b.params);
}

function chooseComparison({ path, params }: DrilldownRecord): ComparisonKind {
  if (path.includes("/volume")) return "volumes";
  if (path.includes("patterns")) return "patterns";
  // With a limit, a correct response may contain other values than the recorded one.
  const isLimited = (params["limit"] ?? params["field_limit"]) !== undefined;
  return path.endsWith("/values") && isLimited ? "some values" : "exact";
}

interface CommandRecord {
  readonly data?: PushBody;
  readonly args: readonly string[];
  readonly env?: Record<string, string>;
  readonly stdin?: string;
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  /** Whether the command's output depends on the current time. */
  readonly clock?: boolean;
}

test("command output and exit codes match logcli's", async () => {
  const [{ data }, ...records] = readRecords<CommandRecord>("logcli") as Records<CommandRecord>;
  const differences = new Map<string, string | undefined>();
  await withServer({ auth: false }, async ({ url }) => {
    await push(url, data!);
    const env = { LOKI_ADDR: url, TZ: "UTC" };
    // Commands without input run as one batch. The others run one at a time below.
    const withoutStdin = records.filter(({ stdin }) => stdin === undefined);
    const got = await runCommands(
      withoutStdin.map((record) => ({ args: record.args, env: { ...env, ...record.env } })),
    );
    for (const [index, record] of withoutStdin.entries()) {
      differences.set(describeCommand(record), diffCommand(record, got[index]!));
    }
    for (const record of records) {
      if (record.stdin === undefined) continue;
      const { args, stdin } = record;
      differences.set(
        describeCommand(record),
        diffCommand(record, await lokits(args, { stdin, env })),
      );
    }
  });
  assertKnownDifferences("logcli", differences);
});

function describeCommand({ env = {}, args, stdin = "" }: CommandRecord): string {
  return [...Object.values(env), ...args, stdin].join(" ").trim();
}

/**
 * Describes how a command's result differs from logcli's, or returns undefined if they match. The
 * text of stderr is not compared, because logcli logs its requests there and sends one redundant
 * request.
 */
function diffCommand(
  recorded: CommandRecord,
  got: { code: number; stdout: string; stderr: string },
): string | undefined {
  const abbreviate = (text: string) => JSON.stringify(text).slice(0, 2000);
  if ((got.code === 0) !== (recorded.code === 0)) {
    return `code ${got.code}, want ${recorded.code}: ${abbreviate(got.stderr)}`;
  }
  if (recorded.stderr === "" && got.stderr !== "") return `not quiet: ${abbreviate(got.stderr)}`;
  const normalize = (text: string) => {
    // The order of series is unspecified.
    if (recorded.args.includes("series")) return text.split("\n").sort().join("\n");
    // Of output that contains the current time, only the end is compared.
    return recorded.stdout.includes("{{time}}") ? text.slice(-30) : text;
  };
  const expected = normalize(recorded.stdout.replaceAll("{{time}}", ""));
  const actual = normalize(got.stdout);
  if (actual === expected) return undefined;
  return `${abbreviate(actual)}, want\n      ${abbreviate(expected)}`;
}
