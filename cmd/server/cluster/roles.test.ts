/**
 * Starts small clusters to test the less common values of `-target` that Loki's Helm charts deploy:
 * the pattern ingester, the overrides exporter, and targets that lokits accepts but does not need.
 */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { SINGLE_TENANT } from "../../../core/model/tenant.ts";
import { msToNs } from "../../../core/model/time.ts";
import { createRemoteFlusher } from "../../../core/server/grpc/compactor/flush-barrier.ts";
import { inProcessCluster } from "../../testing/in-process-cluster.ts";
import { pushLines } from "../../testing/process.ts";
import { findStartProblems } from "../verify-config.ts";

const FIRST_LINE_MS = Date.now() - 120_000;
const fetchText = async (url: string) => (await fetch(url)).text();

function waitForText(url: string, pattern: RegExp) {
  return until(`${url} shows ${pattern}`, async () => pattern.test(await fetchText(url)));
}

/** Returns the number of lines per pattern, keyed by the pattern's first word. */
async function patternCounts(url: string): Promise<Record<string, number>> {
  const body = await fetchText(
    `${url}/loki/api/v1/patterns?query=${encodeURIComponent('{app=~".+"}')}&step=60&strict=false`,
  );
  const data: { pattern: string; samples: [number, number][] }[] = JSON.parse(body).data;
  return Object.fromEntries(
    data.map(({ pattern, samples }) => [
      pattern.split(" ")[0],
      samples.reduce((sum, [, count]) => sum + count, 0),
    ]),
  );
}

test("a frontend's patterns count each line once, with and without a pattern ingester, and honour deletes", async () => {
  const roles = [
    "write-0",
    "write-1",
    "querier",
    "query-frontend",
    "compactor",
    "pattern-ingester",
  ];
  await using cluster = await inProcessCluster(roles, {
    pattern_ingester: { enabled: true },
    common: { replication_factor: 3 },
    // The querier must not read lines, or it would make up for counts that the members lack.
    limits_config: { max_query_bytes_read: "1B" },
  });
  const write = await cluster.start("write-0");
  const compactor = await cluster.start("compactor");
  // This delete request covers every line that is pushed to "secret" below.
  const range = `start=${Math.floor(FIRST_LINE_MS / 1000) - 1}&end=${Math.floor(FIRST_LINE_MS / 1000) + 5}`;
  const deleted = await fetch(`${compactor}/loki/api/v1/delete?query={app="secret"}&${range}`, {
    method: "POST",
  });
  assert.equal(deleted.status, 204);
  const frontend = await cluster.start("query-frontend");
  const members = [write, await cluster.start("write-1"), await cluster.start("querier")];
  for (const url of members)
    await waitForText(`${url}/metrics`, /ring_members\{name="ingester",state="ACTIVE"\} 2/);
  await waitForText(`${frontend}/ready`, /^ready/);
  let time = msToNs(FIRST_LINE_MS);
  const push = (app: string, line: string) =>
    pushLines(
      write,
      { app },
      Array.from({ length: 40 }, (_, index) => [time++, `${line} ${index}`]),
    );
  const pushBoth = async () => {
    await push("secret", "password of the admin is now");
    await push("web", "served request number");
  };

  // At first the ingesters detect the patterns. Both hold the 40 lines, which must count once.
  await pushBoth();
  assert.deepEqual(await patternCounts(frontend), { served: 40 });

  // The next two pushes go to the pattern ingester.
  const patternIngester = await cluster.start("pattern-ingester");
  for (const url of members) await waitForText(`${url}/pattern/ring`, /ACTIVE/);
  await pushBoth();
  await waitForText(
    `${patternIngester}/metrics`,
    /_count.*Pattern\/Push",status_code="success".* 2\n/,
  );
  assert.deepEqual(await patternCounts(frontend), { served: 80 });

  // A flush for a delete request makes the pattern ingester forget its 40 lines. The ingesters keep
  // theirs.
  await createRemoteFlusher(cluster.dial("pattern-ingester"))([
    {
      tenant: SINGLE_TENANT,
      id: "1",
      part: 0,
      query: '{app="web"}',
      startMs: 0,
      endMs: Date.now(),
      createdMs: 0,
      status: "received",
    },
  ]);
  assert.deepEqual(await patternCounts(frontend), { served: 40 });
});

test("overrides-exporter reflects changes to the runtime configuration file", async () => {
  await using cluster = await inProcessCluster(["overrides-exporter"]);
  const file = `${cluster.folder}/runtime.yaml`;
  await writeFile(file, "overrides: {a: {ingestion_rate_mb: 10, ingestion_burst_size_mb: 6}}");
  const url = `${await cluster.start("overrides-exporter", { runtime_config: { file, period: "50ms" } })}/metrics`;
  const overrides = async () => (await fetchText(url)).match(/^loki_overrides\{.*/gm);
  assert.match(
    await fetchText(url),
    /^loki_overrides_defaults\{limit_name="ingestion_rate_mb"\} 4$/m,
  );
  // The burst size equals its default, so it is not exported as an override.
  assert.deepEqual(await overrides(), [
    'loki_overrides{limit_name="ingestion_rate_mb",user="a"} 10',
  ]);
  await writeFile(file, "overrides: {b: {query_timeout: 2s}}");
  await waitForText(url, /user="b"/);
  // Durations are exported in nanoseconds.
  assert.deepEqual(
    (await overrides())?.map((line) => Number(line.split(" ")[1])),
    [2e9],
  );
});

test("an unneeded target warns and becomes ready, alone or with other targets", async () => {
  await using cluster = await inProcessCluster(["member"]);
  for (const target of ["bloom-gateway", "table-manager", "distributor,ui"]) {
    const settings = await cluster.load("member", { target });
    assert.ok(
      settings.warnings.some((line) =>
        line.startsWith(`-target=${target.split(",").at(-1)} is not needed`),
      ),
    );
    await waitForText(`${await cluster.start("member", { target })}/ready`, /^ready/);
    await cluster.stop("member");
  }
});

test("-verify-config accepts exactly the configurations that can start", async () => {
  await using cluster = await inProcessCluster(["member"]);
  // member.yaml is a file, so no directory can be created below it.
  const invalidWalDir = { ingester: { wal: { dir: `${cluster.folder}/member.yaml/wal` } } };
  const certificateWithoutKey = {
    server: { grpc_tls_config: { cert_file: import.meta.filename } },
  };
  const noRing = { memberlist: { join_members: [] } };
  for (const { shouldStart, ...overrides } of [
    // ingest-limits is not supported.
    { shouldStart: false, target: "querier,ingest-limits" },
    // A gateway must run alone.
    { shouldStart: false, target: "gateway,querier" },
    // No rule storage is configured.
    { shouldStart: false, target: "ruler" },
    { shouldStart: false, target: "querier", ...noRing },
    { shouldStart: false, target: "query-scheduler", ...certificateWithoutKey },
    { shouldStart: false, target: "ingester", ...invalidWalDir },
    { shouldStart: true, target: "distributor,ui", ...invalidWalDir },
  ]) {
    const { errors } = await findStartProblems(await cluster.load("member", overrides));
    const hasStarted = await cluster.start("member", overrides).then(
      () => true,
      () => false,
    );
    assert.deepEqual(
      [errors.length === 0, hasStarted],
      [shouldStart, shouldStart],
      overrides.target,
    );
  }
});
