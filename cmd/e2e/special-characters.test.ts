/**
 * Tests unusual tenant, instance, prefix and folder names, which become parts of object keys and
 * paths.
 */
import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { startMoto } from "../../scripts/integration/moto.ts";
import { TEST_KEYS } from "../../scripts/integration/s3-service.ts";
import { inFolder, lokits, type RunningServer, startServer } from "../testing/process.ts";

/** Valid tenant IDs, including the names of the bucket's own folders. */
const TENANTS = [
  "victim",
  "team:b",
  "jo@example.org",
  "a b",
  "a|b",
  "50%",
  "a%2Fb",
  "q\"<&>'+=?#",
  "~",
  "index",
  "lokits",
  "rules",
  "...",
  ".x",
  "x.partial",
  "-",
  "x".repeat(200),
];
const DAY_MS = 86_400_000;

/**
 * Builds a configuration. `storage` is the YAML content of `common.storage`, and `store` is the
 * matching `object_store` name.
 */
function buildConfig(
  folder: string,
  { storage, store }: { storage: string; store: string },
): string {
  return `
auth_enabled: true
server: {http_listen_address: 127.0.0.1}
common:
  path_prefix: "${folder}"
  replication_factor: 1
  ring: {kvstore: {store: inmemory}}
  storage: {${storage}}
ingester:
  lifecycler: {id: "../rack 1/größe%2F?#"}
limits_config: {reject_old_samples: false, retention_period: 48h, deletion_mode: filter-and-delete}
compactor: {retention_enabled: true, retention_delete_delay: 0s, delete_request_store: ${store}}
schema_config:
  configs:
    - {from: 2020-01-01, store: tsdb, object_store: ${store}, schema: v13, index: {prefix: "te am%/logs2", period: 24h}}
`;
}

/** Pushes each pair of milliseconds and line as its own stream. */
async function push({ url }: RunningServer, tenant: string, lines: [number, string][]) {
  const values = lines.map(([ms, line]) => [`${ms}000000`, line]);
  const response = await fetch(`${url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json", "X-Scope-OrgID": tenant },
    body: JSON.stringify({
      streams: values.map((entry) => ({ stream: { app: entry[1] }, values: [entry] })),
    }),
  });
  assert.equal(response.status, 204, tenant);
}

/** Returns a tenant's lines, sorted, and the warnings of the response. */
async function queryLines({ url }: RunningServer, tenant: string): Promise<unknown> {
  const query = `query_range?query=${encodeURIComponent('{app=~".+"}')}&since=240h`;
  const response = await fetch(`${url}/loki/api/v1/${query}`, {
    headers: { "X-Scope-OrgID": tenant },
  });
  const { data, warnings } = (await response.json()) as {
    data: { result: { values: string[][] }[] };
    warnings?: string[];
  };
  const lines = data.result.flatMap(({ values }) => values.map(([, line]) => line!));
  return { lines: lines.sort(), warnings: warnings ?? [] };
}

/**
 * Pushes an old and a new line for every tenant. Asserts that both survive a restart, and that
 * retention removes only the old one.
 */
async function assertLinesSurvive(cwd: string, configYaml: string): Promise<void> {
  const file = join(cwd, "config.yaml");
  await writeFile(file, configYaml);
  const first = await startServer([`-config.file=${file}`], { cwd });
  const now = Date.now();
  for (const tenant of TENANTS) {
    await push(first, tenant, [
      [now - 4 * DAY_MS, `old of ${tenant}`],
      [now, `new of ${tenant}`],
    ]);
  }
  await first.stop();
  const second = await startServer([`-config.file=${file}`], { cwd });
  for (const tenant of TENANTS) {
    assert.deepEqual(await queryLines(second, tenant), {
      lines: [`new of ${tenant}`, `old of ${tenant}`],
      warnings: [],
    });
  }
  await second.stop();
  const compacted = await lokits(["compact", "--config.file", file]);
  assert.equal(compacted.code, 0, compacted.stderr);
  assert.match(compacted.stdout, new RegExp(`retention: ${TENANTS.length} lines`));
  const verified = await lokits(["compact", "verify", "--config.file", file]);
  assert.equal(verified.code, 0, verified.stdout);
  const third = await startServer([`-config.file=${file}`], { cwd });
  for (const tenant of TENANTS) {
    assert.deepEqual(await queryLines(third, tenant), {
      lines: [`new of ${tenant}`],
      warnings: [],
    });
  }
  await third.stop();
}

test("unusual names work on disk through flush, retention and compaction", async () => {
  await inFolder(async (cwd) => {
    const folder = join(cwd, "a b%20c#?ü");
    await mkdir(folder);
    const storage = `filesystem: {chunks_directory: "${folder}/chunks", rules_directory: "${folder}/rules"}`;
    await assertLinesSurvive(cwd, buildConfig(folder, { storage, store: "filesystem" }));
  });
});

test("unusual names work on S3", async (t) => {
  const s3 = await startMoto();
  if (s3 === undefined) return t.skip("moto (PyPI) is not installed");
  await s3.makeBucket("names");
  await inFolder(async (cwd) => {
    const storage = `s3: {endpoint: "${s3.endpoint}", region: us-east-1, bucketnames: names, s3forcepathstyle: true,
      access_key_id: ${TEST_KEYS.accessKeyId}, secret_access_key: ${TEST_KEYS.secretAccessKey}}`;
    const text = buildConfig(join(cwd, "data"), { storage, store: "s3" });
    await assertLinesSurvive(cwd, `${text}storage_config: {object_prefix: "l ogs/50%/ü+/"}\n`);
  });
  await s3.close();
});
