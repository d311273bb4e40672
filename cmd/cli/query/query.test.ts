/**
 * End-to-end tests of `lokits query`, `wal-replay` and `ingest` on local files, stdin, and buckets
 * and WALs recorded from Loki.
 */
import assert from "node:assert/strict";
import { cpSync, existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { GOLDEN } from "../../../fixtures/golden/recordings.ts";
import {
  BUCKETS,
  corpusEntries,
  getCorpusOptions,
  nanoseconds,
  printedEntries,
  QUERY_ALL_ARGS,
} from "../../testing/corpus.ts";
import { inFolder, lokits } from "../../testing/process.ts";

test("query --store returns each tenant's lines of every recorded bucket in time order", async () => {
  const buckets = readdirSync(BUCKETS);
  // The count guards against fixtures that go missing unnoticed.
  assert.equal(buckets.length, 19);
  for (const bucket of buckets) {
    const tenants = bucket.startsWith("multi-tenant") ? ["team-a", "team-b"] : [undefined];
    for (const tenant of tenants) {
      const tenantArgs = tenant === undefined ? [] : ["--org-id", tenant];
      const { stdout, stderr, code } = await lokits([
        ...QUERY_ALL_ARGS,
        "--store",
        `file://${join(BUCKETS, bucket)}`,
        ...tenantArgs,
      ]);
      assert.deepEqual([stderr, code], ["", 0], bucket);
      assert.deepEqual(
        printedEntries(stdout),
        corpusEntries(getCorpusOptions(bucket)),
        `${bucket} ${tenant}`,
      );
      const times = stdout
        .trimEnd()
        .split("\n")
        .map((line) => BigInt(nanoseconds(JSON.parse(line).timestamp)));
      assert.ok(
        times.every((time, index) => index === 0 || times[index - 1]! <= time),
        `${bucket} is in order`,
      );
    }
  }
});

test("query --store requires --org-id for a bucket with several tenants", async () => {
  const { stderr, code } = await lokits([
    ...QUERY_ALL_ARGS,
    "--store",
    `file://${join(BUCKETS, "multi-tenant")}`,
  ]);
  assert.equal(code, 2);
  assert.match(stderr, /2 tenants \(team-a, team-b/);
});

test("query --store prints metric results and defaults to the bucket's time range", async () => {
  const store = ["--store", `file://${join(BUCKETS, "v12-gzip")}`];
  const { stdout, code } = await lokits([
    "query",
    'sum(count_over_time({app=~".+"}[12h]))',
    ...store,
    "--table",
    "--now",
    "2023-10-28T12:00:00Z",
  ]);
  assert.equal(code, 0);
  // The fixture bucket holds 900 lines.
  assert.match(stdout, /^series {2}value\n\{\} {6}900\n$/);
  const lines = await lokits([
    "query",
    'sum by (app) (rate({app="auth"}[1h]))',
    ...store,
    "--step",
    "1h",
    "-o",
    "jsonl",
  ]);
  assert.match(lines.stdout, /^\{"metric":\{"app":"auth"\},"values":\[\[1698\d+,"0\.0/);
});

test("wal-replay gives exactly the lines of every recorded WAL", async () => {
  const baseCorpus = { seed: 5, lines: 900, pods: 1 };
  // The names give the Loki release that wrote each WAL, 2.9.1 or 3.7. The options reproduce the
  // lines that were pushed to it.
  const expected: Record<string, string[]> = {
    "291": corpusEntries(baseCorpus),
    "mixed-291": [
      ...corpusEntries(baseCorpus),
      ...corpusEntries({ seed: 6, lines: 300, pods: 1 }),
    ].sort(),
    "nocheckpoint-291": corpusEntries(baseCorpus),
    "37": corpusEntries({ ...baseCorpus, hasMetadata: true }),
  };
  for (const [name, entries] of Object.entries(expected)) {
    const dir = join(GOLDEN, "wal", name);
    const { stdout, code } = await lokits(["wal-replay", dir, "--output", "jsonl"]);
    assert.equal(code, 0);
    assert.deepEqual(printedEntries(stdout), entries, name);
    assert.equal((await lokits(["wal-replay", dir, "--verify"])).code, 0);
  }
});

test("wal-replay --output csv starts with a header, but prints nothing with --verify", async () => {
  const args = ["wal-replay", join(GOLDEN, "wal/37"), "--output", "csv"];
  const { stdout } = await lokits(args);
  assert.equal(stdout.split("\n")[0], "time,labels,line");
  assert.equal((await lokits([...args, "--verify"])).stdout, "");
});

test("wal-replay --store puts a WAL into a bucket", async () => {
  await inFolder(async (folder) => {
    const dir = join(GOLDEN, "wal/37");
    const stored = await lokits(["wal-replay", dir, "--store", folder]);
    assert.equal(stored.code, 0, stored.stderr);
    const { stdout } = await lokits([...QUERY_ALL_ARGS, "--store", folder]);
    assert.deepEqual(
      printedEntries(stdout),
      corpusEntries({ seed: 5, lines: 900, pods: 1, hasMetadata: true }),
    );
  });
});

test("wal-replay --store stores only the tenant of --org-id", async () => {
  await inFolder(async (folder) => {
    const args = ["wal-replay", join(GOLDEN, "wal/37"), "--store", folder, "--org-id"];
    assert.match((await lokits([...args, "other"])).stderr, /^0 lines stored/m);
    assert.ok(!existsSync(join(folder, "fake")));
    assert.match((await lokits([...args, "fake", "--verify"])).stderr, /^900 lines stored/m);
    assert.ok(existsSync(join(folder, "fake")));
  });
});

test("wal-replay --store --verify stores nothing of a damaged WAL", async () => {
  await inFolder(async (cwd) => {
    const dir = join(cwd, "wal");
    cpSync(join(GOLDEN, "wal/nocheckpoint-291"), dir, { recursive: true });
    const segment = join(dir, readdirSync(dir).sort()[0]!);
    const bytes = await Bun.file(segment).bytes();
    bytes[20]! ^= 1;
    await Bun.write(segment, bytes);
    const run = await lokits(["wal-replay", dir, "--verify", "--store", join(cwd, "bucket")]);
    assert.match(run.stderr, /nothing was stored/);
    assert.deepEqual([run.code, readdirSync(cwd)], [1, ["wal"]]);
  });
});

test("query reads files, globs, gzip and zstd, and standard input", async () => {
  await inFolder(async (cwd) => {
    await Bun.write(join(cwd, "a.log"), "one error\r\ntwo\n\nlast error");
    await Bun.write(join(cwd, "b.log.gz"), gzipSync("three error\n"));
    await Bun.write(join(cwd, "c.log.zst"), zstdCompressSync("four error\nfive\n"));
    const raw = async (...args: string[]) =>
      (await lokits(["query", ...args, "-o", "raw", "--forward"], { cwd })).stdout;
    assert.equal(await raw('|= "error"', "a.log"), "one error\nlast error\n");
    assert.deepEqual(
      (await raw('{filename=~".+"} |= "error"', "*.log*")).trimEnd().split("\n").sort(),
      ["four error", "last error", "one error", "three error"],
    );
    assert.equal(await raw('{filename=~".*zst"}', "*.log*"), "four error\nfive\n");
    // Files have no default limit of 30 lines, but an explicit limit applies.
    await Bun.write(join(cwd, "long.log"), "x\n".repeat(31));
    assert.equal(await raw('|= "x"', "long.log"), "x\n".repeat(31));
    assert.equal(await raw('|= "x"', "long.log", "--limit", "5"), "x\n".repeat(5));
    const piped = await lokits(["query", '|~ "t.o"', "--stdin", "-o", "raw"], {
      stdin: "one\ntwo\n",
    });
    assert.equal(piped.stdout, "two\n");
    const level = await lokits(
      ["query", '{job="ci"} | detected_level="error"', "a.log", "--label", "job=ci", "-o", "jsonl"],
      { cwd },
    );
    assert.equal(level.stdout.trimEnd().split("\n").length, 2, level.stderr);
    assert.match(
      level.stdout,
      /"labels":\{"detected_level":"error","filename":"a.log","job":"ci"\}/,
    );
  });
});

test("query prints a large file in order, its last lines with --limit, and reversed with --backward", async () => {
  await inFolder(async (cwd) => {
    const lines = Array.from(
      { length: 60_000 },
      (_, index) => `line ${index} ${"x".repeat(index % 97)}`,
    );
    await Bun.write(join(cwd, "big.log"), `${lines.join("\n")}\n`);
    const raw = async (...extraArgs: string[]) =>
      (
        await lokits(["query", '{filename="big.log"}', "big.log", "-o", "raw", ...extraArgs], {
          cwd,
        })
      ).stdout;
    const text = (some: readonly string[]) => `${some.join("\n")}\n`;
    assert.ok((await raw()) === text(lines), "lines are in file order");
    assert.ok((await raw("--backward")) === text(lines.toReversed()), "lines are in reverse order");
    assert.equal(await raw("--limit", "3"), text(lines.slice(-3)));
    assert.equal(await raw("--limit", "3", "--forward"), text(lines.slice(0, 3)));
    assert.equal(await raw("--limit", "3", "--backward"), text(lines.slice(-3).reverse()));
  });
});

test("exit codes distinguish matches, failures and usage errors", async () => {
  const run = async (...args: string[]) =>
    (await lokits(["query", ...args, "--stdin", "-o", "raw"], { stdin: "a\nb\n" })).code;
  assert.equal(await run('|= "a"'), 0);
  assert.equal(await run('|= "a"', "--fail-on-match"), 1);
  assert.equal(await run('|= "z"', "--fail-on-match"), 0);
  assert.equal(await run('|= "z"', "--fail-on-empty"), 1);
  assert.equal((await lokits(["query", "{a=", "--stdin"])).code, 1);
  assert.equal((await lokits(["query", "{}", "--no-such-flag"])).code, 2);
  assert.equal((await lokits(["nope"])).code, 2);
  assert.equal((await lokits(["query", "--help"])).code, 0);
  assert.match((await lokits(["query", "{a=", "--stdin"])).stderr, /parse error at line 1, col 4/);
});

test("ingest preserves old timestamps when it writes text or JSON input to a bucket", async () => {
  await inFolder(async (cwd) => {
    const text = "2021-03-04T05:06:07.123Z first\n  at stack\n2021-03-05T00:00:00Z second\n";
    await Bun.write(join(cwd, "old.log"), text);
    const run = await lokits(["ingest", "old.log", "--label", "app=old", "--store", "bucket"], {
      cwd,
    });
    assert.equal(run.code, 0, run.stderr);
    const query = ["query", '{app="old"}', "--forward", "-o", "jsonl", "--limit", "0"];
    const found = await lokits([...query, "--store", "bucket"], { cwd });
    assert.deepEqual(
      found.stdout
        .trimEnd()
        .split("\n")
        .map((line) => [JSON.parse(line).timestamp, JSON.parse(line).line]),
      [
        ["2021-03-04T05:06:07.123Z", "2021-03-04T05:06:07.123Z first"],
        ["2021-03-04T05:06:07.123000001Z", "  at stack"],
        ["2021-03-05T00:00:00Z", "2021-03-05T00:00:00Z second"],
      ],
    );
    const copied = await lokits(["ingest", "--from-json", "--store", "copy"], {
      cwd,
      stdin: found.stdout,
    });
    assert.equal(copied.code, 0, copied.stderr);
    assert.equal((await lokits([...query, "--store", "copy"], { cwd })).stdout, found.stdout);
  });
});
