/**
 * End-to-end tests of the `query` features that logcli lacks, on files, a server and its bucket.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { flush, inFolder, lokits, pushLines, startServer } from "../../testing/process.ts";

const LINES = ["one", "two", "three ERROR", "four", "five", "six", "seven ERROR", "eight"];

async function runQuery(args: readonly string[], cwd: string): Promise<string[]> {
  const { stdout, stderr, code } = await lokits(["query", ...args], { cwd });
  assert.equal(code, 0, stderr);
  return stdout.split("\n").slice(0, -1);
}

test("-C, --explain and the extension stages agree on files, a server and its bucket", async () => {
  await inFolder(async (cwd) => {
    await Bun.write(join(cwd, "a.log"), LINES.map((line) => `${line}\n`).join(""));
    const server = await startServer([], { cwd });
    const start = BigInt(Date.now()) * 1_000_000n - 60_000_000_000n;
    const rows = LINES.map((line, index) => [start + BigInt(index), line] as [bigint, string]);
    await pushLines(server.url, { filename: "a.log" }, rows);
    const serverArgs = ["--addr", server.url];
    await assertFeaturesWork("files", ["a.log"]);
    await assertFeaturesWork("server", serverArgs);

    // This exceeds the server's page and entry limits; --limit 0 uses one streaming response.
    const manyLines = Array.from({ length: 12_000 }, (_, index) => `line ${index}`);
    for (let batchStart = 0; batchStart < manyLines.length; batchStart += 4000) {
      await pushLines(
        server.url,
        { filename: "many" },
        manyLines
          .slice(batchStart, batchStart + 4000)
          .map((line, index) => [start + BigInt(batchStart + index), line] as [bigint, string]),
      );
    }
    const all = ['{filename="many"}', "--forward", "-o", "raw", "--limit"];
    assert.deepEqual(await runQuery([...all, "0", ...serverArgs], cwd), manyLines);
    assert.deepEqual(
      await runQuery([...all, "2500", ...serverArgs], cwd),
      manyLines.slice(0, 2500),
    );

    const chunks = join(cwd, "lokits-data/chunks");
    await flush(server.url, chunks);
    assert.equal(await server.stop(), 0);
    await assertFeaturesWork("bucket", ["--store", `file://${chunks}`]);

    async function assertFeaturesWork(
      source: string,
      sourceArgs: readonly string[],
    ): Promise<void> {
      const queryRawLines = (query: string, ...extraArgs: string[]) =>
        runQuery(
          [`{filename="a.log"} ${query}`, ...sourceArgs, "-o", "raw", "--forward", ...extraArgs],
          cwd,
        );
      assert.deepEqual(
        await queryRawLines('|= "ERROR"', "-C", "1"),
        ["two", "three ERROR", "four", "--", "six", "seven ERROR", "eight"],
        source,
      );
      assert.deepEqual(
        await queryRawLines('|= "ERROR"', "-B", "1", "--limit", "1"),
        ["two", "three ERROR"],
        source,
      );
      assert.deepEqual(
        await queryRawLines('|= "ERROR"', "-A", "2"),
        ["three ERROR", "four", "five", "--", "seven ERROR", "eight"],
        source,
      );
      // The label `first` is a line's first letter. There are five distinct ones: o, t, f, s and e.
      const parsed = '| regexp "(?P<first>^.)(?P<rest>.*)"';
      assert.deepEqual(
        await queryRawLines(`${parsed} | distinct first | sort by first desc`),
        ["two", "six", "one", "four", "eight"],
        source,
      );
      assert.deepEqual(await queryRawLines("| last 2"), ["seven ERROR", "eight"], source);
      const counted = await runQuery(
        [
          `count_distinct(sum by (first) (count_over_time({filename="a.log"} ${parsed} [1h])))`,
          ...sourceArgs,
          ...["--now", String(Date.now() * 1_000_000 + 1e9), "-o", "jsonl"],
        ],
        cwd,
      );
      assert.equal((JSON.parse(counted[0]!) as { value: [number, string] }).value[1], "5", source);

      const query = '{filename="a.log"} |= "ERROR"';
      const plan = await runQuery([query, ...sourceArgs, "--explain", "--limit", "30"], cwd);
      assert.deepEqual(plan.slice(0, 2), ["30 lines backward", '  |= "ERROR"'], source);
      assert.match(plan.at(-1)!, /estimated: 1 stream, 1 chunk, /, source);
      const analyzed = await runQuery([query, ...sourceArgs, "--analyze"], cwd);
      assert.match(analyzed.join("\n"), /8 lines in the time range, 2 after \|= "ERROR"/, source);
      assert.match(analyzed.at(-1)!, /^returned 2 lines in /, source);
      const [json] = await runQuery([query, ...sourceArgs, "--explain", "-o", "jsonl"], cwd);
      assert.deepEqual(Object.keys(JSON.parse(json!) as object), ["plan", "estimates"], source);
    }
  });
});

test("query --format prints the formatted query or its parse error", async () => {
  const { stdout, code } = await lokits(["query", "--format", 'sum(rate({a="b"}|="c"[1m]))']);
  assert.deepEqual([stdout, code], ['sum(rate({a="b"} |= "c"[1m]))\n', 0]);
  const bad = await lokits(["query", "--format", "sum("]);
  assert.equal(bad.code, 1);
  assert.match(bad.stderr, /parse error at line 1, col 5: /);
});

test("JSONL output distinguishes matching lines from context lines", async () => {
  const run = await lokits(["query", '|= "b"', "--stdin", "--forward", "-C", "1", "-o", "jsonl"], {
    stdin: "a\nb\nc\n",
  });
  const lines = run.stdout
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as { line: string; group: number; match: boolean });
  assert.deepEqual(
    lines.map(({ line, group, match }) => [line, group, match]),
    [
      ["a", 1, false],
      ["b", 1, true],
      ["c", 1, false],
    ],
  );
  const found = await lokits(["query", '|= "x"', "--stdin", "-C", "1", "--fail-on-match"], {
    stdin: "a\n",
  });
  assert.equal(found.code, 0);
});

test("query falls back to pagination on a server without streaming", async () => {
  const lines = Array.from({ length: 2300 }, (_, index) => [String(1000 + index), `line ${index}`]);
  const requests: string[] = [];
  const server = Bun.serve({
    port: 0,
    fetch(request) {
      const params = new URL(request.url).searchParams;
      const limit = Number(params.get("limit"));
      const start = Number(params.get("start"));
      requests.push(`${params.get("stream") ?? "page"} ${limit}`);
      if (limit <= 0) return new Response("limit must be a positive value", { status: 400 });
      const values = lines.filter(([time]) => Number(time) >= start).slice(0, limit);
      const result = [{ stream: { a: "b" }, values }];
      return Response.json({ status: "success", data: { resultType: "streams", result } });
    },
  });
  try {
    const base = ["query", '{a="b"}', "--addr", server.url.href, "--forward", "-o", "raw"];
    const times = ["--from", "0", "--to", "2000000000"];
    const run = await lokits([...base, ...times, "--limit", "0"]);
    assert.equal(run.stdout.trimEnd().split("\n").length, 2300, run.stderr);
    // The streaming request is rejected, and the 2,300 lines then take three pages.
    assert.deepEqual(requests, ["true 0", "page 1000", "page 1000", "page 1000"]);
    const withContext = await lokits([...base, ...times, "-C", "1"]);
    assert.equal(withContext.code, 1);
    assert.match(
      withContext.stderr,
      /requires streaming responses, which the server does not support/,
    );
  } finally {
    await server.stop(true);
  }
});
