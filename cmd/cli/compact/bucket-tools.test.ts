/**
 * End-to-end tests of the `lokits compact` subcommands, run on fixture buckets that Loki wrote. In
 * a report of `verify`, `sound` means that no fault was found. "fake" is Loki's default tenant.
 */

import assert from "node:assert/strict";
import { cp, mkdir, readdir, readFile, rm, stat, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { CompactorTestEnv, DAY_0 } from "../../../core/storage/compactor/testing/test-env.ts";
import {
  BUCKETS,
  corpusEntries,
  getCorpusOptions,
  printedEntries,
  QUERY_ALL_ARGS,
} from "../../testing/corpus.ts";
import { inFolder, lokits } from "../../testing/process.ts";
import { ResumeFile } from "./resume-file.ts";

function listTenants(bucket: string): string[] {
  return bucket.startsWith("multi-tenant") ? ["team-a", "team-b"] : ["fake"];
}

/**
 * Asserts that querying `store` returns exactly the original lines of the fixture named `bucket`.
 */
async function assertCorpus(bucket: string, store: string, tenants = listTenants(bucket)) {
  const expected = corpusEntries(getCorpusOptions(bucket));
  for (const tenant of tenants) {
    const { stdout, stderr, code } = await lokits([
      ...QUERY_ALL_ARGS,
      "--store",
      store,
      "--org-id",
      tenant,
    ]);
    assert.deepEqual([stderr, code], ["", 0], bucket);
    assert.deepEqual(printedEntries(stdout), expected, `${bucket} ${tenant}`);
  }
}

const jsonLines = (text: string) =>
  text
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, unknown>);

async function listFiles(folder: string): Promise<string[]> {
  const items = await readdir(folder, { recursive: true, withFileTypes: true });
  return items
    .filter((item) => item.isFile())
    .map((item) => join(item.parentPath, item.name))
    .sort();
}

test("compact rebuild recovers every line after the index is deleted", async () => {
  for (const bucket of ["v11-snappy", "v12-lz4", "s3-v12-snappy", "v13-gzip", "multi-tenant"]) {
    await inFolder(async (folder) => {
      await cp(join(BUCKETS, bucket), folder, { recursive: true });
      await rm(join(folder, "index"), { recursive: true });
      // This fixture uses a custom table prefix. Without the flag, rebuild warns about the prefix.
      const prefixFlags = bucket === "multi-tenant" ? ["--index-prefix", "loki_index_"] : [];
      const rebuild = ["compact", "rebuild", "--store", folder, ...prefixFlags];
      const { stdout, stderr, code } = await lokits(rebuild);
      if (prefixFlags.length > 0) assert.equal(stderr, "");
      else assert.match(stderr, /^warning: .* set it with --config.file or --index-prefix\n$/);
      assert.equal(code, 0, bucket);
      assert.match(stdout, /index files? written/);
      await assertCorpus(bucket, folder);
    });
  }
});

test("compact verify exits with 1 and prints one line for each faulty object", async () => {
  await inFolder(async (folder) => {
    await cp(join(BUCKETS, "v12-zstd"), folder, { recursive: true });
    const sound = await lokits(["compact", "verify", "--store", folder, "-o", "jsonl"]);
    assert.deepEqual([sound.stderr, sound.code], ["", 0]);
    const [report] = jsonLines(sound.stdout);
    // The fixture has 900 lines in six chunks.
    assert.deepEqual([report!["read"], report!["lines"], report!["sound"]], [6, 900, true]);

    // Flip a bit in one chunk, and delete another.
    const [damaged, missing] = await listFiles(join(folder, "fake"));
    const bytes = await readFile(damaged!);
    bytes[bytes.length >> 1]! ^= 8;
    await writeFile(damaged!, bytes);
    await rm(missing!);
    const afterDamage = await lokits(["compact", "verify", "--store", folder, "-o", "jsonl"]);
    assert.equal(afterDamage.code, 1);
    const kinds = jsonLines(afterDamage.stdout).map(({ kind }) => kind);
    assert.deepEqual(kinds, ["damaged", "missing", "report"]);
    // Rebuild warns about a corrupt index file but keeps it.
    const [index] = await listFiles(join(folder, "index"));
    await writeFile(index!, "no index");
    const rebuilt = await lokits(["compact", "rebuild", "--store", folder]);
    assert.match(rebuilt.stderr, /warning: 1 damaged index files .*: --replace removes them\n/);
    // Without an index, the chunks are orphans.
    await rm(join(folder, "index"), { recursive: true });
    const orphaned = await lokits(["compact", "verify", "--store", folder, "--grace", "0s"]);
    assert.match(orphaned.stdout, /orphaned {3}\S+ {2}no index file names it/);
    // The first finding names the chunk with the flipped bit.
    const { key } = jsonLines(afterDamage.stdout)[0]!;
    const inspected = await lokits(["compact", "inspect", "--store", folder, String(key)]);
    assert.equal(inspected.code, 1);
    assert.match(inspected.stdout, /DAMAGED {6}checksum is [0-9a-f]+, the key says/);
  });
});

test("compact inspect prints a chunk's lines from a local file and an index file's series from a bucket", async () => {
  // The fixture has 900 lines in six streams, with one chunk per stream.
  const bucket = join(BUCKETS, "v13-snappy");
  const chunks = await listFiles(join(bucket, "fake"));
  let lines = 0;
  for (const chunk of chunks) {
    const { stdout, code } = await lokits(["compact", "inspect", chunk, "--lines", "-o", "jsonl"]);
    assert.equal(code, 0);
    const [head, ...rest] = jsonLines(stdout);
    assert.deepEqual([head!["kind"], head!["format"], head!["encoding"]], ["chunk", 4, "snappy"]);
    assert.equal(rest.length, head!["entries"]);
    assert.ok(rest.every(({ metadata }) => "request_id" in (metadata as object)));
    lines += rest.length;
  }
  assert.equal(lines, 900);
  const [index] = await listFiles(join(bucket, "index"));
  const key = index!.slice(bucket.length + 1);
  const { stdout } = await lokits([
    "compact",
    "inspect",
    "--key",
    key,
    "--store",
    bucket,
    "--series",
  ]);
  assert.match(stdout, /version {6}3, checksum [0-9a-f]{8}/);
  assert.match(stdout, /series {7}6, \d+ symbols/);
  assert.equal(stdout.match(/ entries, \d+ KiB$/gm)?.length, 6);
  assert.equal((await lokits(["compact", "inspect", "--store", bucket, "no/such"])).code, 1);
});

test("compact stats counts lines, streams and values by tenant and day", async () => {
  // Each of the two tenants has 2,400 lines in 12 streams, spread over four daily tables.
  const store = join(BUCKETS, "multi-tenant-compacted");
  const { stdout, code } = await lokits(["compact", "stats", "--store", store, "-o", "jsonl"]);
  assert.equal(code, 0);
  const rows = jsonLines(stdout);
  const tenants = rows.filter(({ kind }) => kind === "tenant");
  assert.deepEqual(
    tenants.map(({ tenant, lines, streams, chunks }) => [tenant, lines, streams, chunks]),
    [
      ["team-a", 2400, 12, 12],
      ["team-b", 2400, 12, 12],
    ],
  );
  assert.equal(rows.filter(({ kind }) => kind === "table").length, 4);
  const text = await lokits([
    "compact",
    "stats",
    "--store",
    store,
    "--tenant",
    "team-b",
    "--top",
    "1",
  ]);
  assert.match(text.stdout, /^team-b {2}436\.2 kB {3}2400 {6}12 {7}12 /m);
  assert.match(text.stdout, /… 6 labels more/);
});

test("compact migrate preserves lines while changing encoding, schema and tenant", async () => {
  await inFolder(async (folder) => {
    const zstd = join(folder, "zstd");
    const resume = join(folder, "state.json");
    const bucket = join(BUCKETS, "v11-snappy");
    const run = await lokits([
      ...["compact", "migrate", "--store", bucket, "--to", zstd],
      ...[
        "--schema",
        "v13",
        "--chunk-encoding",
        "zstd",
        "--tenant",
        "fake=new",
        "--resume",
        resume,
      ],
    ]);
    assert.deepEqual([run.stderr, run.code], ["", 0]);
    assert.match(run.stdout, /900 lines in, 900 lines out/);
    // A completed run removes its resume file.
    await assert.rejects(stat(resume));
    await assertCorpus("v11-snappy", zstd, ["new"]);
    for (const inside of [zstd, join(zstd, "deeper"), join(folder, "link")]) {
      // The link already exists after the first iteration.
      await symlink(zstd, join(folder, "link")).catch(() => undefined);
      const rejected = await lokits(["compact", "migrate", "--store", zstd, "--to", inside]);
      assert.match(rejected.stderr, /--to file:\S+ is the bucket file:\S+ itself, or is inside it/);
      assert.equal(rejected.code, 2);
    }
    const [chunk] = await listFiles(join(zstd, "new"));
    assert.match((await lokits(["compact", "inspect", chunk!])).stdout, /format {7}4, zstd/);
    const lossy = await lokits([
      ...["compact", "migrate", "--store", join(BUCKETS, "v13-none"), "--to", join(folder, "b")],
      ...["--schema", "v12"],
    ]);
    assert.equal(lossy.code, 1);
    assert.match(lossy.stderr, /structured metadata, which only schema v13 keeps/);
  });
});

test("a bucket written by Loki keeps its lines after indexing and packing", async () => {
  await inFolder(async (store) => {
    await cp(join(BUCKETS, "v13-gzip"), store, { recursive: true });
    const compact = async (...args: string[]) => {
      const { stdout, stderr, code } = await lokits(["compact", ...args, "--store", store]);
      assert.deepEqual([stderr, code], ["", 0], args.join(" "));
      return stdout;
    };
    assert.doesNotMatch(await compact("--no-index-segments", "--dry-run", "-q"), /index segments/);
    assert.match(
      await compact("index", "--dry-run"),
      /^(\d+) of \1 chunks have no index segment: /,
    );
    assert.match(
      await compact("index"),
      /^(\d+) of \1 chunks had no index segment, [^:]+: \1 made\n$/,
    );
    assert.match(
      await compact("--pack-after", "48h", "--quiet"),
      /^packing: \d+ of \d+ cold chunks/m,
    );
    assert.match(
      await compact("verify"),
      /; \d+ marked for deletion; 1 index segment; no problems found\n$/,
    );
    assert.match(await compact("stats"), /^index segments: \d+, /m);
    await assertCorpus("v13-gzip", store);
  });
});

test("compact subcommands reject invalid arguments with exit code 2, and each has its own help", async () => {
  const cases: [string[], RegExp][] = [
    [["verfy", "--store", "."], /unknown subcommand "verfy", want one of inspect, verify, /],
    [
      ["verify", "--store", ".", "extra", "words"],
      /^lokits compact verify: unexpected extra, try --help/,
    ],
    [["constructor"], /unknown subcommand "constructor"/],
    [["verify"], /--store or --config.file is required/],
    [["stats", "--store", ".", "--top", "-3"], /^lokits compact stats: [^\n]+\n$/],
    [
      ["migrate", "--store", ".", "--to", "x", "--from", "2023-10-02", "--to", "2023-10-01"],
      /--from 2023-10-02 is not before --to 2023-10-01/,
    ],
    [["verify", "--store", ".", "--sample", "0"], /--sample is "0", want a fraction such as 1%/],
    [["inspect"], /a key or a file is required/],
    [["migrate", "--store", "."], /exactly one target bucket is required/],
    [
      ["migrate", "--store", ".", "--to", "x", "--tenant", "=b"],
      /--tenant is "=b", want ID or ID=NEW/,
    ],
  ];
  for (const [args, message] of cases) {
    const { stderr, code } = await lokits(["compact", ...args]);
    assert.equal(code, 2, args.join(" "));
    assert.match(stderr, message);
  }
  for (const tool of [
    "inspect",
    "verify",
    "rebuild",
    "accept-loss",
    "backup",
    "migrate",
    "stats",
    "index",
  ]) {
    const { stdout, code } = await lokits(["compact", tool, "--help"]);
    assert.equal(code, 0);
    assert.match(stdout, new RegExp(`lokits compact ${tool} `));
  }
});

test("the help of compact aligns the summaries of all tools", async () => {
  const { stdout } = await lokits(["compact", "--help"]);
  const heads = stdout.match(/^ {2}compact [a-z-]+ +/gm)!;
  assert.equal(new Set(heads.map((head) => head.length)).size, 1, heads.join("\n"));
});

test("commands reject a path that is not a bucket and create nothing there", async () => {
  await inFolder(async (cwd) => {
    await mkdir(join(cwd, "empty"));
    await writeFile(join(cwd, "file"), "x");
    const commands = [
      ["compact", "verify"],
      ["compact", "rebuild"],
      ["compact", "stats"],
      ["compact", "migrate", "--to", "target"],
      ["compact"],
      ["query", "{a=~'.+'}"],
      ["labels"],
    ];
    const paths: [string, RegExp][] = [
      ["nope", /file:\/\/\S+\/nope: no such folder\n/],
      ["file", /\/file: is a file, not a bucket's folder\n/],
      ["empty", /\/empty: holds no index and no chunks\n/],
    ];
    const runs = commands.flatMap((command) =>
      paths.map(async ([path, message]) => {
        const { stderr, code } = await lokits([...command, "--store", path], { cwd });
        assert.equal(code, 1, [...command, path].join(" "));
        assert.match(stderr, message);
      }),
    );
    await Promise.all(runs);
    const ingestArgs = ["ingest", "--store", "file", "--label", "a=b"];
    assert.match((await lokits(ingestArgs, { cwd, stdin: "x\n" })).stderr, /is a file, not/);
    assert.deepEqual((await readdir(cwd, { recursive: true })).sort(), ["empty", "file"]);
  });
});

test("an unknown --tenant is reported", async () => {
  await inFolder(async (cwd) => {
    const store = ["--store", join(BUCKETS, "v12-zstd"), "--tenant", "nosuch"];
    for (const tool of [["stats"], ["rebuild"], ["migrate", "--to", "target"]]) {
      const { stderr, code } = await lokits(["compact", ...tool, ...store], { cwd });
      assert.equal(code, 1);
      assert.match(stderr, /the bucket has no nosuch/);
    }
    assert.deepEqual(await readdir(cwd), []);
  });
});

test("verify, stats and rebuild process both stores of a configuration", async () => {
  await inFolder(async (cwd) => {
    for (const store of ["old", "new"])
      await cp(join(BUCKETS, "multi-tenant"), join(cwd, store), { recursive: true });
    const period = (from: string, store: string) =>
      `    - {from: ${from}, store: tsdb, object_store: ${store}, schema: v12, index: {prefix: loki_index_, period: 24h}}\n`;
    await writeFile(
      join(cwd, "config.yaml"),
      `storage_config:
  filesystem: {directory: ${cwd}/old}
  named_stores: {filesystem: {later: {directory: ${cwd}/new}}}
schema_config:
  configs:
${period("2020-01-01", "filesystem")}${period("2023-10-30", "later")}`,
    );
    const compact = async (...args: string[]) =>
      await lokits(["compact", ...args, "--config.file", "config.yaml"], { cwd });
    const [verified, stats] = await Promise.all([
      compact("verify", "-o", "jsonl"),
      compact("stats"),
    ]);
    assert.deepEqual([verified.stderr, verified.code, stats.code], ["", 0, 0]);
    const kinds = jsonLines(verified.stdout).map(({ kind, sound }) => [kind, sound]);
    assert.deepEqual(kinds, [
      ["store", undefined],
      ["report", true],
      ["store", undefined],
      ["report", true],
    ]);
    assert.match(
      stats.stdout,
      /^store file:\S+\/old\ntenant [\s\S]*^store file:\S+\/new\ntenant /m,
    );
    assert.equal((await compact("verify", "--resume", "state")).code, 2);
    for (const store of ["old", "new"]) await rm(join(cwd, store, "index"), { recursive: true });
    const rebuild = await compact("rebuild");
    assert.deepEqual([rebuild.stderr, rebuild.code], ["", 0]);
    // Tables are numbered by days since 1970. Day 19660 is 2023-10-30, when the second period
    // starts.
    assert.deepEqual((await readdir(join(cwd, "old/index"))).sort(), [
      "loki_index_19658",
      "loki_index_19659",
    ]);
    assert.deepEqual((await readdir(join(cwd, "new/index"))).sort(), [
      "loki_index_19660",
      "loki_index_19661",
    ]);
  });
});

test("compact rebuild restores deleted lines only with --ignore-deletes", async () => {
  const fixture = new CompactorTestEnv({ nowMs: DAY_0 });
  const lines = ["secret", "other"].map((line, at) => ({ timeMs: DAY_0 + at, line }));
  await fixture.storeChunks([{ tenant: "fake", labels: { app: "a" }, lines }]);
  const query = '{app="a"} |= "secret"';
  await fixture.requestDelete({
    tenant: "fake",
    id: "00000001",
    query,
    startMs: 0,
    endMs: DAY_0 + 1,
  });
  const { tenant, id } = (await fixture.requests.list())[0]!;
  // Mark the request's only part (0) as processed, although the chunk still holds the line.
  await fixture.requests.process(tenant, id, 0, {
    processedMs: DAY_0,
    linesMatched: 0,
    linesRemoved: 0,
    chunksRemoved: 0,
    chunksRewritten: 0,
  });
  await inFolder(async (folder) => {
    // Copy the bucket to disk without its index.
    for await (const { key } of fixture.objects.list("")) {
      if (key.startsWith("index/")) continue;
      await mkdir(join(folder, key, ".."), { recursive: true });
      await writeFile(join(folder, key), (await fixture.objects.get(key))!);
    }
    const rebuild = async (...flags: string[]) => {
      assert.equal((await lokits(["compact", "rebuild", "--store", folder, ...flags])).code, 0);
      const range = ["--from", "2023-10-27T00:00:00Z", "--to", "2023-10-29T00:00:00Z"];
      return (await lokits(["query", '{app="a"}', ...range, "-o", "raw", "--store", folder]))
        .stdout;
    };
    assert.equal(await rebuild(), "other\n");
    assert.equal(await rebuild("--replace"), "other\n");
    assert.equal(await rebuild("--ignore-deletes"), "other\nsecret\n");
  });
});

test("migrate rejects --dry-run for a copy", async () => {
  await inFolder(async (cwd) => {
    const args = ["--store", join(BUCKETS, "v13-gzip"), "--to-store", "copy", "--dry-run"];
    const { stderr, code } = await lokits(["compact", "migrate", ...args], { cwd });
    assert.match(stderr, /--dry-run requires --index/);
    assert.deepEqual([code, await readdir(cwd)], [2, []]);
  });
});

test("rebuild --dry-run leaves the resume file unchanged", async () => {
  await inFolder(async (cwd) => {
    const store = join(BUCKETS, "v13-gzip");
    const path = join(cwd, "state.json");
    await new ResumeFile(path, { tool: "rebuild", store, replace: false, tenants: [] }).save([]);
    const saved = await readFile(path, "utf8");
    const { stderr } = await lokits([
      "compact",
      "rebuild",
      "--store",
      store,
      "--resume",
      path,
      "--dry-run",
    ]);
    assert.equal(stderr, "");
    assert.equal(await readFile(path, "utf8"), saved);
  });
});
