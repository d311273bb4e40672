/** Buckets that Loki wrote with boltdb-shipper (fixtures/golden/boltdb): every line of them, and the answers that Loki gave. */
import assert from "node:assert/strict";
import { cp, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { GOLDEN, readRecorded, replay } from "../../fixtures/golden/recordings.ts";
import { ALL, type CorpusOptions, corpusEntries, printedEntries } from "../testing/corpus.ts";
import { inFolder, lokits, startServer } from "../testing/process.ts";

const RECORDED = resolve(GOLDEN, "boltdb");
const ONE = { seed: 41, lines: 1500, pods: 2 };
const TENANTS = {
  "team-a": { seed: 41, lines: 800, pods: 1 },
  "team-b": { seed: 42, lines: 700, pods: 1 },
};

/** What each tenant pushed, by the name of the bucket. */
const BUCKETS: Readonly<Record<string, Readonly<Record<string, CorpusOptions>>>> = {
  "boltdb-v11": { fake: ONE },
  "boltdb-v11-compacted": { fake: ONE },
  "boltdb-v12-tenants": TENANTS,
  "boltdb-v12-tenants-compacted": TENANTS,
  "boltdb-then-tsdb": { fake: { seed: 43, lines: 1500, pods: 1, span: 172_800 } },
};

for (const [name, tenants] of Object.entries(BUCKETS)) {
  test(`${name} reads back line for line without a configuration`, async () => {
    for (const [tenant, corpus] of Object.entries(tenants)) {
      const store = `file://${RECORDED}/buckets/${name}`;
      const read = await lokits([...ALL, "--store", store, "--org-id", tenant, "--quiet"]);
      assert.equal(read.code, 0, read.stderr);
      assert.deepEqual(printedEntries(read.stdout), corpusEntries(corpus));
    }
  });
}

const PERIOD = "object_store: filesystem, index: {prefix: loki_index_, period: 24h}";
const BOLTDB = `{from: 2020-01-01, store: boltdb-shipper, schema: v11, ${PERIOD}}`;

function configOf(periods: readonly string[]): string {
  return `auth_enabled: false
common: {path_prefix: ./data, storage: {filesystem: {chunks_directory: ./bucket, rules_directory: ./rules}}}
limits_config: {max_query_length: 0, volume_enabled: true, allow_structured_metadata: false}
schema_config: {configs: [${periods.join(", ")}]}
`;
}

/** How many of the recorded questions of each group get Loki's answer. */
async function answered(cwd: string, answers: string): Promise<string> {
  const server = await startServer(["-config.file=loki.yaml"], { cwd });
  const results = await replay(readRecorded(`boltdb/${answers}.answers.json`), (path) =>
    fetch(server.url + path),
  ).finally(() => server.stop());
  const scores = [...new Set(results.map(({ group }) => group))].map((name) => {
    const own = results.filter(({ group }) => group === name);
    return `${name} ${own.filter(({ difference }) => difference === null).length}/${own.length}`;
  });
  const failed = results.flatMap(({ difference }) => difference ?? []);
  return [
    ...failed,
    scores.join("  "),
    `${results.length - failed.length} passed, ${failed.length} failed`,
  ].join("\n");
}

test("a server gives Loki's answers from them", async () => {
  for (const [name, answers] of [
    ["boltdb-v11-compacted", "boltdb-v11"],
    ["boltdb-v11-deletes", "boltdb-v11-deletes"],
  ] as const) {
    await inFolder(async (cwd) => {
      await cp(join(RECORDED, "buckets", name), join(cwd, "bucket"), { recursive: true });
      await writeFile(join(cwd, "loki.yaml"), configOf([BOLTDB]));
      assert.match(await answered(cwd, answers), /\n74 passed, 0 failed/);
    });
  }
});

test("beside tsdb the answers are Loki's too, but where 2.9 leaves out a line that is due", async () => {
  await inFolder(async (cwd) => {
    await cp(join(RECORDED, "buckets/boltdb-then-tsdb"), join(cwd, "bucket"), { recursive: true });
    const tsdb = `{from: 2023-10-29, store: tsdb, schema: v12, ${PERIOD}}`;
    await writeFile(join(cwd, "loki.yaml"), configOf([BOLTDB, tsdb]));
    // Of lines that pass the limit Loki 2.9 takes the wrong ones (its heap is not put in order).
    const all =
      /select 19\/22 {2}series 13\/13 {2}stats 11\/11 {2}volume 12\/12 {2}metric 4\/4 {2}labels 3\/3 {2}values 9\/9/;
    assert.match(await answered(cwd, "boltdb-then-tsdb"), all);
  });
});

test("after a migration to tsdb the same questions have the same answers, and sizes are known", async () => {
  await inFolder(async (cwd) => {
    await cp(join(RECORDED, "buckets/boltdb-v11"), join(cwd, "bucket"), { recursive: true });
    await writeFile(join(cwd, "loki.yaml"), configOf([BOLTDB]));
    const args = ["compact", "migrate", "--index", "tsdb", "--config.file", "loki.yaml", "--quiet"];
    const migrated = await lokits(args, { cwd });
    assert.equal(migrated.code, 0, migrated.stderr);
    const period = /^ {4}- (.*)$/m.exec(migrated.stdout)?.[1];
    await writeFile(join(cwd, "loki.yaml"), configOf([period!]));
    // Labels of an hour without lines are none in tsdb, and those of the day before.
    const all =
      /select 22\/22 {2}series 13\/13 {2}stats 3\/11 {2}volume 3\/12 {2}metric 4\/4 {2}labels 2\/3 {2}values 8\/9/;
    assert.match(await answered(cwd, "boltdb-v11"), all);
  });
});
