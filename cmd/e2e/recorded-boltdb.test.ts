/**
 * Tests reading buckets that real Loki wrote with boltdb-shipper. Results are compared with the
 * lines originally pushed and with Loki's recorded responses.
 */
import assert from "node:assert/strict";
import { cp, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { GOLDEN, readRecorded, replay } from "../../fixtures/golden/recordings.ts";
import {
  type CorpusOptions,
  corpusEntries,
  printedEntries,
  QUERY_ALL_ARGS,
} from "../testing/corpus.ts";
import { inFolder, lokits, startServer } from "../testing/process.ts";

const RECORDED_DIR = resolve(GOLDEN, "boltdb");
const SINGLE_TENANT_CORPUS = { seed: 41, lines: 1500, pods: 2 };
const MULTI_TENANT_CORPORA = {
  "team-a": { seed: 41, lines: 800, pods: 1 },
  "team-b": { seed: 42, lines: 700, pods: 1 },
};

/** For each bucket and tenant, the options that regenerate the lines that were pushed. */
const BUCKETS: Readonly<Record<string, Readonly<Record<string, CorpusOptions>>>> = {
  "boltdb-v11": { fake: SINGLE_TENANT_CORPUS },
  "boltdb-v11-compacted": { fake: SINGLE_TENANT_CORPUS },
  "boltdb-v12-tenants": MULTI_TENANT_CORPORA,
  "boltdb-v12-tenants-compacted": MULTI_TENANT_CORPORA,
  "boltdb-then-tsdb": { fake: { seed: 43, lines: 1500, pods: 1, span: 172_800 } },
};

for (const [name, tenants] of Object.entries(BUCKETS)) {
  test(`${name} reads back line for line without a configuration`, async () => {
    for (const [tenant, corpus] of Object.entries(tenants)) {
      const store = `file://${RECORDED_DIR}/buckets/${name}`;
      const read = await lokits([
        ...QUERY_ALL_ARGS,
        "--store",
        store,
        "--org-id",
        tenant,
        "--quiet",
      ]);
      assert.equal(read.code, 0, read.stderr);
      assert.deepEqual(printedEntries(read.stdout), corpusEntries(corpus));
    }
  });
}

const COMMON_PERIOD_FIELDS = "object_store: filesystem, index: {prefix: loki_index_, period: 24h}";
const BOLTDB_PERIOD = `{from: 2020-01-01, store: boltdb-shipper, schema: v11, ${COMMON_PERIOD_FIELDS}}`;

function buildConfig(periods: readonly string[]): string {
  return `auth_enabled: false
common: {path_prefix: ./data, storage: {filesystem: {chunks_directory: ./bucket, rules_directory: ./rules}}}
limits_config: {max_query_length: 0, volume_enabled: true, allow_structured_metadata: false}
schema_config: {configs: [${periods.join(", ")}]}
`;
}

/** Replays the recorded requests and reports how many of each group match. */
async function replayAndScore(cwd: string, recording: string): Promise<string> {
  const server = await startServer(["-config.file=loki.yaml"], { cwd });
  const request = async (path: string) => {
    const response = await fetch(server.url + path);
    if (response.ok || !/\/index\/(stats|volume)/.test(path)) return response;
    // Loki leaves these periods out of its sums. lokits does so only for a client that accepts a part.
    assert.match(await response.text(), /incomplete: boltdb-shipper periods are not counted/);
    const part = await fetch(`${server.url}${path}&strict=false`);
    return Response.json({ ...((await part.json()) as object), warnings: undefined });
  };
  const results = await replay(readRecorded(`boltdb/${recording}.answers.json`), request).finally(
    () => server.stop(),
  );
  const scores = [...new Set(results.map(({ group }) => group))].map((name) => {
    const groupResults = results.filter(({ group }) => group === name);
    return `${name} ${groupResults.filter(({ difference }) => difference === null).length}/${groupResults.length}`;
  });
  const failed = results.flatMap(({ difference }) => difference ?? []);
  return [
    ...failed,
    scores.join("  "),
    `${results.length - failed.length} passed, ${failed.length} failed`,
  ].join("\n");
}

test("a server on BoltDB buckets returns Loki's recorded responses", async () => {
  for (const [name, recording] of [
    ["boltdb-v11-compacted", "boltdb-v11"],
    ["boltdb-v11-deletes", "boltdb-v11-deletes"],
  ] as const) {
    await inFolder(async (cwd) => {
      await cp(join(RECORDED_DIR, "buckets", name), join(cwd, "bucket"), { recursive: true });
      await writeFile(join(cwd, "loki.yaml"), buildConfig([BOLTDB_PERIOD]));
      // Each recording has 74 requests.
      assert.match(await replayAndScore(cwd, recording), /\n74 passed, 0 failed/);
    });
  }
});

test("mixed BoltDB and TSDB periods match Loki, except where 2.9 omits a line", async () => {
  await inFolder(async (cwd) => {
    await cp(join(RECORDED_DIR, "buckets/boltdb-then-tsdb"), join(cwd, "bucket"), {
      recursive: true,
    });
    const tsdb = `{from: 2023-10-29, store: tsdb, schema: v12, ${COMMON_PERIOD_FIELDS}}`;
    await writeFile(join(cwd, "loki.yaml"), buildConfig([BOLTDB_PERIOD, tsdb]));
    // When the limit is exceeded, Loki 2.9 returns the wrong lines because its heap is not
    // initialized.
    const expectedScores =
      /select 19\/22 {2}series 13\/13 {2}stats 11\/11 {2}volume 12\/12 {2}metric 4\/4 {2}labels 3\/3 {2}values 9\/9/;
    assert.match(await replayAndScore(cwd, "boltdb-then-tsdb"), expectedScores);
  });
});

test("after migration to TSDB, query results are unchanged and sizes become available", async () => {
  await inFolder(async (cwd) => {
    await cp(join(RECORDED_DIR, "buckets/boltdb-v11"), join(cwd, "bucket"), { recursive: true });
    await writeFile(join(cwd, "loki.yaml"), buildConfig([BOLTDB_PERIOD]));
    const args = ["compact", "migrate", "--index", "tsdb", "--config.file", "loki.yaml", "--quiet"];
    const migrated = await lokits(args, { cwd });
    assert.equal(migrated.code, 0, migrated.stderr);
    // The command prints the new schema period as a YAML list item.
    const period = /^ {4}- (.*)$/m.exec(migrated.stdout)?.[1];
    await writeFile(join(cwd, "loki.yaml"), buildConfig([period!]));
    // The recording is from BoltDB, so some differences are expected. Only TSDB knows sizes, which
    // changes stats and volumes. For an hour without lines, TSDB returns no labels, while BoltDB
    // returned those of the whole day.
    const expectedScores =
      /select 22\/22 {2}series 13\/13 {2}stats 3\/11 {2}volume 3\/12 {2}metric 4\/4 {2}labels 2\/3 {2}values 8\/9/;
    assert.match(await replayAndScore(cwd, "boltdb-v11"), expectedScores);
  });
});
