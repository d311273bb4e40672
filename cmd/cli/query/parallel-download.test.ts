/**
 * Tests `lokits query --parallel-max-workers`, which splits the time range into parts and downloads
 * each to its own file.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { type RecordedRequest, streamsJson, withFakeLoki } from "../../testing/fake-loki.ts";
import { inFolder, lokits } from "../../testing/process.ts";

const START_NS = 1_795_416_945_000_000_000n; // 2026-11-23T06:55:45Z
const TEN_MINUTES = 600_000_000_000n;
const RANGE = ["--from", String(START_NS), "--to", String(START_NS + 12n * TEN_MINUTES)];
const PARALLEL_FLAGS = ["--parallel-max-workers", "3", "--parallel-duration", "30m", "-o", "raw"];
/** The start and end times in the names of the first three of the four parts. */
const PART_NAME_TIMES = [
  "065545_20261123T072545",
  "072545_20261123T075545",
  "075545_20261123T082545",
];

/** Serves one line every ten minutes for two hours, without streaming support. */
function serveLines({ params }: RecordedRequest): Response {
  if (params.has("stream")) return new Response("limit must be a positive value", { status: 400 });
  const start = BigInt(params.get("start")!);
  const end = BigInt(params.get("end")!);
  const all = Array.from({ length: 12 }, (_, index): [bigint, string] => {
    return [START_NS + BigInt(index) * TEN_MINUTES, `line ${index}`];
  });
  const found = all.filter(([time]) => time >= start && time < end);
  return streamsJson([
    { a: "b" },
    ...(params.get("direction") === "FORWARD" ? found : found.reverse()),
  ]);
}

const ALL_LINES = Array.from({ length: 12 }, (_, index) => `line ${index}`);

test("parts are printed in order, and completed parts are not downloaded again", async () => {
  await withFakeLoki(serveLines, async (addrFlags, received) => {
    await inFolder(async (cwd) => {
      const query = ["query", '{a="b"}', ...addrFlags, ...RANGE, ...PARALLEL_FLAGS];
      const run = async (...flags: string[]) => {
        (received as RecordedRequest[]).length = 0;
        const { code, stdout, stderr } = await lokits([...query, ...flags], { cwd });
        assert.equal(code, 0, stderr);
        return { printed: stdout.trimEnd().split("\n"), stderr };
      };
      // Without a prefix, the parts are printed and leave no files.
      assert.deepEqual((await run()).printed, ALL_LINES.toReversed());
      assert.deepEqual(readdirSync(cwd), []);
      const parts = ["--forward", "--part-path-prefix", "out"];
      assert.deepEqual((await run(...parts)).printed, [""]);
      assert.deepEqual(
        readdirSync(cwd).sort().slice(0, 3),
        PART_NAME_TIMES.map((name) => `out_20261123T${name}.part`),
      );
      // Parts are printed only with --merge-parts, and --keep-parts retains them.
      assert.deepEqual((await run(...parts, "--keep-parts")).printed, [""]);
      const kept = await run(...parts, "--merge-parts", "--keep-parts");
      assert.deepEqual([kept.printed, readdirSync(cwd).length, received.length], [ALL_LINES, 4, 0]);
      // Overwriting downloads all four parts again.
      await run(...parts, "--overwrite-completed-parts");
      assert.equal(received.filter(({ params }) => !params.has("stream")).length, 4);
      // Merging without --keep-parts reuses the files and then deletes them.
      const merged = await run(...parts, "--merge-parts");
      assert.deepEqual([merged.printed, readdirSync(cwd), received.length], [ALL_LINES, [], 0]);
      assert.equal(merged.stderr.match(/Skip range: .*: already downloaded/g)?.length, 4);
    });
  });
});

test("--since 2h splits into exactly four 30-minute parts", async () => {
  await withFakeLoki(
    () => streamsJson(),
    async (addrFlags) => {
      await inFolder(async (cwd) => {
        const flags = ["--since", "2h", "--part-path-prefix", "out", "-q"];
        await lokits(["query", '{a="b"}', ...addrFlags, ...PARALLEL_FLAGS, ...flags], { cwd });
        assert.equal(readdirSync(cwd).length, 4);
      });
    },
  );
});

test("unwritable parts and ineffective flags are reported", async () => {
  await withFakeLoki(
    (received) =>
      received.params.get("query")!.startsWith("{")
        ? serveLines(received)
        : Response.json({ data: { resultType: "matrix", result: [] } }),
    async (addrFlags) => {
      await inFolder(async (cwd) => {
        const run = async (...flags: string[]) =>
          await lokits([...flags, ...addrFlags, ...RANGE], { cwd });
        const unwritable = await run(
          "query",
          '{a="b"}',
          ...PARALLEL_FLAGS,
          "-q",
          "--part-path-prefix",
          "no/such/x",
        );
        assert.match(
          unwritable.stderr,
          /^lokits query: part no\/such\/x_\S+\.part cannot be written: ENOENT: no such file or directory\n$/,
        );
        assert.deepEqual([unwritable.code, unwritable.stdout], [1, ""]);
        const zeroWorkers = await run(
          "query",
          '{a="b"}',
          "--parallel-max-workers",
          "0",
          "--limit",
          "1",
          "-oraw",
        );
        assert.match(
          zeroWorkers.stderr,
          /parallel-max-workers must be greater than 0, defaulting to 1\.\n/,
        );
        assert.deepEqual([zeroWorkers.code, zeroWorkers.stdout], [0, "line 11\n"]);
        const singleWorker = await run(
          "query",
          '{a="b"}',
          "--part-path-prefix",
          "x",
          "--limit",
          "1",
        );
        assert.match(singleWorker.stderr, /--part-path-prefix does not work without --parallel/);
        const metric = await run("query", 'rate({a="b"}[1m])', ...PARALLEL_FLAGS, "-q");
        assert.match(metric.stderr, /--parallel-max-workers does not work on a metric query/);
        assert.deepEqual([singleWorker.code, metric.code], [2, 2]);
      });
    },
  );
});

test("an interrupted run keeps its completed parts and removes temporary files", async () => {
  await withFakeLoki(
    async (received) => {
      // Stall the requests for the last two parts.
      if (BigInt(received.params.get("start")!) >= START_NS + 6n * TEN_MINUTES)
        await Bun.sleep(60_000);
      return serveLines(received);
    },
    async (addrFlags) => {
      await inFolder(async (cwd) => {
        const launch = resolve(import.meta.dirname, "../../launch.mjs");
        const query = [
          launch,
          "query",
          '{a="b"}',
          ...addrFlags,
          ...RANGE,
          ...PARALLEL_FLAGS,
          "--forward",
        ];
        const interruptWhen = async (ready: () => boolean, ...flags: string[]) => {
          const child = spawn("node", [...query, ...flags], {
            cwd,
            env: { ...process.env, TMPDIR: cwd },
            stdio: "ignore",
          });
          while (!ready()) await Bun.sleep(20);
          child.kill("SIGINT");
          return await new Promise((done) => child.once("exit", done));
        };
        const parts = () => readdirSync(cwd, { recursive: true }).map(String);
        const hasTwoParts = () => parts().filter((name) => name.endsWith(".part")).length === 2;
        // Exit code 130 means that SIGINT ended the run.
        assert.equal(await interruptWhen(hasTwoParts, "--part-path-prefix", join(cwd, "own")), 130);
        assert.equal(hasTwoParts(), true);
        for (const name of parts()) await Bun.file(join(cwd, name)).delete();
        const hasTemporaryPart = () => parts().some((name) => name.endsWith(".part.tmp"));
        assert.deepEqual([await interruptWhen(hasTemporaryPart), parts()], [130, []]);
      });
    },
  );
});

test("a part duration below one second is rejected", async () => {
  await withFakeLoki(serveLines, async (addrFlags) => {
    const range = ["--from", String(START_NS), "--to", String(START_NS + 1_000_000_000n)];
    for (const duration of ["250ms", "0s"]) {
      const parts = ["--parallel-max-workers=2", `--parallel-duration=${duration}`];
      const { code, stderr } = await lokits(["query", '{a="b"}', ...addrFlags, ...range, ...parts]);
      assert.match(stderr, /--parallel-duration must be at least 1s/);
      assert.equal(code, 2);
    }
  });
});
