/** Tests compressed, binary, large and non-UTF-8 files, and files with several targets. */
import assert from "node:assert/strict";
import { appendFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { deflateSync, gzipSync } from "node:zlib";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { sleep, withHarness } from "../testing/harness.ts";
import { buildConfig, startAgent } from "../testing/running-agent.ts";

test("a compressed file is read once, even after logrotate renames it", () =>
  withHarness(async ({ logPath, withAgent, expectLines, server }) => {
    writeFileSync(`${logPath}.1.gz`, gzipSync("l1\r\nl2\n"));
    const config = { path: "app.log*", scrape: "decompression: {enabled: true}" };
    await withAgent(() => expectLines("l1", "l2"), config);
    renameSync(`${logPath}.1.gz`, `${logPath}.2.gz`);
    writeFileSync(logPath, "l3\n");
    await withAgent(async () => {
      await expectLines("l1", "l2", "l3");
      // Allow time for any duplicate lines to arrive.
      await sleep(250);
      assert.equal(server.lines.length, 3);
    }, config);
  }));

test("the agent reads UTF-16, Latin-1, byte order marks and leading zeros", () =>
  withHarness(async ({ folder, withAgent, expectLines }) => {
    writeFileSync(join(folder, "a.log"), Buffer.from("\ufeffwide ä\r\n", "utf16le"));
    writeFileSync(join(folder, "b.log"), "\ufeffmarked ü\n");
    writeFileSync(join(folder, "c.log"), `${"\0".repeat(600_000)}after zeros\n`);
    await withAgent(() => expectLines("wide ä\r", "marked ü", "after zeros"), { path: "*.log" });
    writeFileSync(join(folder, "latin.txt"), Buffer.from("d\xe9j\xe0\n", "latin1"));
    const latin = { path: "*.txt", scrape: "encoding: iso-8859-1" };
    await withAgent(() => expectLines("wide ä\r", "marked ü", "after zeros", "déjà"), latin);
  }));

test("a binary file is skipped and logged once", () =>
  withHarness(async ({ folder, logPath, server }) => {
    writeFileSync(join(folder, "wtmp"), new Uint8Array(4096).fill(1, 8, 100));
    writeFileSync(join(folder, "old.gz"), gzipSync("l0\n"));
    writeFileSync(logPath, "l1\n");
    const agent = await startAgent(
      buildConfig({ url: server.url, folder, path: "{*.log,wtmp,*.gz}" }),
    );
    await until("l1", () => server.lines.length > 0);
    // Allow time for further scans, which must not log the files again.
    await sleep(250);
    await agent.stop();
    assert.deepEqual(server.received(), ["l1"]);
    assert.deepEqual(agent.messages.map((line) => /"error":"(.*)"/.exec(line)?.[1]).sort(), [
      "it is compressed, and decompression is not enabled",
      "it is not a text file",
    ]);
  }));

test("a link whose target is missing is logged once, and read when the target appears", () =>
  withHarness(async ({ folder, logPath, server }) => {
    const target = join(folder, "unmounted");
    symlinkSync(target, logPath);
    const agent = await startAgent(buildConfig({ url: server.url, folder, path: "*.log" }));
    try {
      await until("a warning", () => agent.messages.length > 0);
      writeFileSync(target, "l1\n");
      await until("l1", () => server.lines.length > 0);
    } finally {
      await agent.stop();
    }
    assert.equal(agent.messages.length, 1);
    assert.match(agent.messages[0]!, /app\.log.*link to .*unmounted/);
  }));

test("a 10 MB line is split, and the next line stays whole", () =>
  withHarness(async ({ logPath, withAgent, server }) => {
    writeFileSync(logPath, `${"x".repeat(10 << 20)}\nl2\n`);
    await withAgent(() => until("l2", () => server.received().includes("l2")));
    assert.equal(server.received().join("").length, (10 << 20) + 2);
  }));

test("a zlib file is read, and so is one that replaces it", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    const config = { path: "app.log*", scrape: "decompression: {enabled: true, format: z}" };
    writeFileSync(`${logPath}.z`, deflateSync("l1\nl2\n"));
    await withAgent(() => expectLines("l1", "l2"), config);
    writeFileSync(`${logPath}.z`, deflateSync("l3\n"));
    await withAgent(() => expectLines("l1", "l2", "l3"), config);
  }));

test("a file goes to both of its targets, with relative paths and __path_exclude__", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines, server }) => {
    writeFileSync(logPath, "l1\n");
    writeFileSync(join(folder, "debug.log"), "not this\n");
    const paths = `__path__: "${relative(".", folder)}/*.log", __path_exclude__: "${folder}/d*"`;
    const source = `static_configs: [{labels: {job: a, ${paths}}}, {labels: {job: b, ${paths}}}]`;
    await withAgent(() => expectLines("l1", "l1"), { source });
    assert.deepEqual(
      server.lines.map(({ labels }) => labels),
      [`{filename="${logPath}", job="a"}`, `{filename="${logPath}", job="b"}`],
    );
  }));

test("a file_sd target keeps its offset when its labels change", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines, server }) => {
    const file = join(folder, "targets.json");
    const writeTarget = (job: string) =>
      writeFileSync(
        file,
        JSON.stringify([{ targets: ["localhost"], labels: { job, __path__: logPath } }]),
      );
    writeFileSync(logPath, "l1\n");
    writeTarget("old");
    await withAgent(
      async ({ agent }) => {
        await expectLines("l1");
        writeTarget("newer");
        await until("the new labels are discovered", () =>
          JSON.stringify(agent.targets()).includes("newer"),
        );
        appendFileSync(logPath, "l2\n");
        await expectLines("l1", "l2");
      },
      { source: `file_sd_configs: [{files: ["${file}"], refresh_interval: 20ms}]` },
    );
    assert.deepEqual([server.received('"old"'), server.received('"newer"')], [["l1"], ["l2"]]);
  }));

for (const scrape of ["", "pipeline_stages: [limit: {rate: 200, burst: 1}]"]) {
  test(`a large file does not starve a small one ${scrape}`, () =>
    withHarness(async ({ folder, withAgent, server }) => {
      writeFileSync(join(folder, "a.log"), `${"x".repeat(9999)}\n`.repeat(500));
      writeFileSync(join(folder, "b.log"), "short\n");
      await withAgent(
        () => until("the small file is delivered", () => server.received("b.log").length > 0),
        {
          path: "*.log",
          scrape,
        },
      );
      // The short line must arrive early among the large file's 500 lines.
      assert.ok(server.received().indexOf("short") < 110);
    }));
}

test("a new line does not wait in the queue behind a large old file", () =>
  withHarness(async ({ folder, withAgent, server }) => {
    writeFileSync(join(folder, "a.log"), `${"x".repeat(9999)}\n`.repeat(3000));
    server.respond = () => new Response(null, { status: 429 });
    await withAgent(
      async ({ agent }) => {
        await until("several pushes were attempted", () => server.requests.length > 8);
        writeFileSync(join(folder, "b.log"), "new\n");
        // This matches the metric that counts one line read from b.log.
        await until("the new line is read", () => agent.printMetrics().includes('b.log"} 1\n'));
        server.respond = () => new Response(null, { status: 204 });
        await until("all lines are delivered", () => server.lines.length > 3000);
      },
      { path: "*.log" },
    );
    // Most of the 3000 old lines must have stayed in their file, and so arrive after the new line.
    assert.ok(server.received().indexOf("new") < 1200);
  }));

test("zeros that a crash left between lines do not make a log a binary file", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, `before\n${"\0".repeat(100)}after\n`);
    await withAgent(() => expectLines("before", "after"));
  }));
