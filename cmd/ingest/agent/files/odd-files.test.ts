/** Files that are not plain short lines of UTF-8, and more than one target for a file. */
import assert from "node:assert/strict";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { deflateSync, gzipSync } from "node:zlib";
import { until } from "../../../../adapters/bun/testing/until.ts";
import { given, pause } from "../testing/given.ts";
import { configOf, startAgent } from "../testing/running-agent.ts";

test("compressed files are read once, whatever logrotate calls them next", () =>
  given(async ({ log, run, came, server }) => {
    writeFileSync(`${log}.1.gz`, gzipSync("l1\r\nl2\n"));
    const all = { path: "app.log*", scrape: "decompression: {enabled: true}" };
    await run(() => came("l1", "l2"), all);
    renameSync(`${log}.1.gz`, `${log}.2.gz`);
    writeFileSync(log, "l3\n");
    await run(async () => {
      await came("l1", "l2", "l3");
      await pause(250);
      assert.equal(server.lines.length, 3);
    }, all);
  }));

test("UTF-16, other encodings, marks, and zeros that an emptied file was left with", () =>
  given(async ({ folder, run, came }) => {
    writeFileSync(join(folder, "a.log"), Buffer.from("\ufeffwide ä\r\n", "utf16le"));
    writeFileSync(join(folder, "b.log"), "\ufeffmarked ü\n");
    writeFileSync(join(folder, "c.log"), `${"\0".repeat(600_000)}after zeros\n`);
    await run(() => came("wide ä\r", "marked ü", "after zeros"), { path: "*.log" });
    writeFileSync(join(folder, "latin.txt"), Buffer.from("d\xe9j\xe0\n", "latin1"));
    const latin = { path: "*.txt", scrape: "encoding: iso-8859-1" };
    await run(() => came("wide ä\r", "marked ü", "after zeros", "déjà"), latin);
  }));

test("what is no text is passed over and told once", () =>
  given(async ({ folder, log, server }) => {
    writeFileSync(join(folder, "wtmp"), new Uint8Array(4096).fill(1, 8, 100));
    writeFileSync(join(folder, "old.gz"), gzipSync("l0\n"));
    writeFileSync(log, "l1\n");
    const agent = await startAgent(
      configOf({ url: server.url, folder, path: "{*.log,wtmp,*.gz}" }),
    );
    await until("l1", () => server.lines.length > 0);
    await pause(250);
    await agent.stop();
    assert.deepEqual(server.of(), ["l1"]);
    assert.deepEqual(agent.log.map((line) => /"error":"(.*)"/.exec(line)?.[1]).sort(), [
      "it is compressed, and decompression is not enabled",
      "it is no text",
    ]);
  }));

test("a line of 10 MB comes in pieces, and the next one whole", () =>
  given(async ({ log, run, server }) => {
    writeFileSync(log, `${"x".repeat(10 << 20)}\nl2\n`);
    await run(() => until("l2", () => server.of().includes("l2")));
    assert.equal(server.of().join("").length, (10 << 20) + 2);
  }));

test("zlib, and a compressed file in the place of another", () =>
  given(async ({ log, run, came }) => {
    const all = { path: "app.log*", scrape: "decompression: {enabled: true, format: z}" };
    writeFileSync(`${log}.z`, deflateSync("l1\nl2\n"));
    await run(() => came("l1", "l2"), all);
    writeFileSync(`${log}.z`, deflateSync("l3\n"));
    await run(() => came("l1", "l2", "l3"), all);
  }));

test("a file of two targets goes to both; relative paths and __path_exclude__", () =>
  given(async ({ folder, log, run, came, server }) => {
    writeFileSync(log, "l1\n");
    writeFileSync(join(folder, "debug.log"), "not this\n");
    const paths = `__path__: "${relative(".", folder)}/*.log", __path_exclude__: "${folder}/d*"`;
    const source = `static_configs: [{labels: {job: a, ${paths}}}, {labels: {job: b, ${paths}}}]`;
    await run(() => came("l1", "l1"), { source });
    assert.deepEqual(
      server.lines.map(({ labels }) => labels),
      [`{filename="${log}", job="a"}`, `{filename="${log}", job="b"}`],
    );
  }));

test("a target from a file changes its labels, and reading goes on where it was", () =>
  given(async ({ folder, log, run, came, server }) => {
    const file = join(folder, "targets.json");
    const name = (job: string) =>
      writeFileSync(
        file,
        JSON.stringify([{ targets: ["localhost"], labels: { job, __path__: log } }]),
      );
    writeFileSync(log, "l1\n");
    name("old");
    await run(
      async ({ agent }) => {
        await came("l1");
        name("newer");
        await until("it is known", () => JSON.stringify(agent.targets()).includes("newer"));
        appendFileSync(log, "l2\n");
        await came("l1", "l2");
      },
      { source: `file_sd_configs: [{files: ["${file}"], refresh_interval: 20ms}]` },
    );
    assert.deepEqual([server.of('"old"'), server.of('"newer"')], [["l1"], ["l2"]]);
  }));

for (const scrape of ["", "pipeline_stages: [limit: {rate: 200, burst: 1}]"]) {
  test(`a long file keeps no other waiting ${scrape}`, () =>
    given(async ({ folder, run, server }) => {
      writeFileSync(join(folder, "a.log"), `${"x".repeat(9999)}\n`.repeat(500));
      writeFileSync(join(folder, "b.log"), "short\n");
      await run(() => until("it came", () => server.of("b.log").length > 0), {
        path: "*.log",
        scrape,
      });
      assert.ok(server.of().indexOf("short") < 110);
    }));
}

test("a new line does not wait in the queue behind a large old file", () =>
  given(async ({ folder, run, server }) => {
    writeFileSync(join(folder, "a.log"), `${"x".repeat(9999)}\n`.repeat(3000));
    server.answer = () => new Response(null, { status: 429 });
    await run(
      async ({ agent }) => {
        await until("some tries", () => server.tries.length > 8);
        writeFileSync(join(folder, "b.log"), "new\n");
        await until("it is read", () => agent.printMetrics().includes('b.log"} 1\n'));
        server.answer = () => new Response(null, { status: 204 });
        await until("all came", () => server.lines.length > 3000);
      },
      { path: "*.log" },
    );
    assert.ok(server.of().indexOf("new") < 1200);
  }));

test("zeros that a crash left between lines do not make a log a binary file", () =>
  given(async ({ log, run, came }) => {
    writeFileSync(log, `before\n${"\0".repeat(100)}after\n`);
    await run(() => came("before", "after"));
  }));
