/** End-to-end tests of the search syntax and of CSV output, on files, a bucket and a server. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openServer } from "../../library/library.ts";
import { inFolder, lokits, program, pushLines, startServer } from "../../testing/process.ts";

/**
 * Level 50 means "error" in pino's numbering. The other two lines have the wrong number or level
 * for SEARCH.
 */
const MATCH = '{"level":50,"msg":"Lease lost (maxRetries=10)"}';
const LINES = [MATCH, "ERROR no route, maxRetries=100", "INFO (lease OR route) maxRetries=10"];
const LOG = `${LINES.join("\n")}\n`;
const SEARCH = "level=error (lease OR route) maxRetries=10";

test("--search works on a file, a pipe and a bucket, where plain text stays literal", () =>
  inFolder(async (cwd) => {
    writeFileSync(join(cwd, "a.log"), LOG);
    await lokits(["ingest", "a.log", "--label", "app=a", "--store", "bucket"], { cwd });
    for (const source of [["a.log"], [], ["--store", "bucket", "-o", "raw"]]) {
      const search = await lokits(["query", "-s", SEARCH, ...source], { cwd, stdin: LOG });
      assert.equal(search.stdout, `${MATCH}\n`, search.stderr);
      const literal = await lokits(["query", "(lease OR route)", ...source], { cwd, stdin: LOG });
      assert.equal(literal.stdout, `${LINES[2]}\n`);
      assert.match(literal.stderr, /literal text: add -s/);
    }
    const logql = await lokits(["query", "-s", "app=a X", "--store=bucket", "--format"], { cwd });
    assert.equal(logql.stdout, '{app="a"} |= "X"\n');
  }));

test("a search says that it left out numbers with a comma, also in a large export", () =>
  inFolder(async (cwd) => {
    const row = (amount: string) => `2024-05-14 09:30:07,${"paid ".repeat(200)},${amount}\n`;
    for (const smallAmounts of [0, 10_000]) {
      const rows = row("5").repeat(smallAmounts) + row("150") + row('"1,234.5"');
      writeFileSync(join(cwd, "a.csv"), `time,message,amount\n${rows}`);
      const { stdout, stderr } = await lokits(["query", "-s", "amount>100", "a.csv"], { cwd });
      assert.equal(stdout, row("150"));
      assert.match(stderr, /a number cannot have a comma.*amount=~/);
    }
  }));

test("query and tail take a search for the default server without a flag", () =>
  inFolder(async (cwd) => {
    const server = await startServer([], { cwd });
    try {
      const time = BigInt(Date.now() - 1000) * 1_000_000n;
      await pushLines(
        server.url,
        { app: "a" },
        LINES.map((line) => [time, line]),
      );
      const [executable, ...prefixArgs] = program();
      for (const command of ["query", "tail"]) {
        const child = spawn(executable!, [...prefixArgs, command, `app=a ${SEARCH}`, "-qoraw"], {
          env: { ...process.env, LOKI_ADDR: server.url },
          stdio: ["ignore", "pipe", "inherit"],
        });
        const closed = once(child, "close");
        const [output] = await Promise.race([once(child.stdout, "data"), closed]);
        child.kill();
        await closed;
        assert.equal(String(output), `${MATCH}\n`, command);
      }
    } finally {
      await server.stop();
    }
  }));

test("a gate notices a misspelt field in a search", async () => {
  const gate = ["query", "--fail-on-match", "-s"];
  assert.equal((await lokits([...gate, "user=bob"], { stdin: "user=ann\n" })).code, 0);
  assert.equal((await lokits([...gate, "took>5"], { stdin: "user=ann\n" })).code, 3);
  assert.equal((await lokits([...gate, "usr=bob"], { stdin: "user=ann\n" })).code, 3);
});

test("an invalid search is a usage error, and stderr is not coloured", async () => {
  const env = { FORCE_COLOR: "1", NO_COLOR: "" };
  const { code, stderr } = await lokits(["query", "-s", "(a OR b"], { env });
  assert.equal(code, 2);
  assert.match(stderr, /^lokits query: invalid search: missing "\)"/);
});

test("--output csv prints lines and samples, and disarms formulas", async () => {
  const stdin = 'time=2024-05-14T09:30:07Z user="=1+1"\n';
  const lines = await lokits(["query", "| logfmt", "-ocsv", "--include-label=user"], { stdin });
  assert.equal(
    lines.stdout,
    `time,user,line\n2024-05-14T09:30:07Z,'=1+1,"time=2024-05-14T09:30:07Z user=""=1+1"""\n`,
  );
  const query = "sum by (user) (count_over_time({} | logfmt [1m]))";
  const samples = await lokits(["query", query, "-", "-ocsv"], { stdin });
  assert.equal(samples.stdout, "time,user,value\n2024-05-14T09:31:00.000Z,'=1+1,1\n");
});

test("text that hides its own line gets a hint, and stops a gate", async () => {
  const stdin = 'exited with code -1\n{"msg":"\\uacb0\\uc81c","tags":["eu"]}\n';
  const gate = ["query", "--fail-on-match"];
  for (const args of [["-s", "code -1"], ["결제"]]) {
    const { stderr } = await lokits(["query", ...args], { stdin });
    assert.match(stderr, new RegExp(`^warning: .*This search .*: "${args.at(-1)}"$`, "m"));
    assert.equal((await lokits([...gate, ...args], { stdin })).code, 3);
  }
  for (const clean of ["signal -9", "tags=vip", "db:5432"])
    assert.deepEqual(await lokits([...gate, "-s", clean], { stdin }), {
      code: 0,
      stdout: "",
      stderr: "",
    });
});

test("an empty result is explained in the typed words, also for mixed and long logs", async () => {
  const stdin = '{"status":200}\n2024-05-14T09:30:07Z started\n';
  assert.match(
    (await lokits(["query", "| json | stauts=500"], { stdin })).stderr,
    /none has a label stauts/,
  );
  assert.match(
    (await lokits(["query", "-s", "stauts=500"], { stdin })).stderr,
    /Nothing found: stauts=500 matched none .* did you mean status\?\n$/,
  );
  await inFolder(async (cwd) => {
    writeFileSync(join(cwd, "a.log"), stdin + "2024-06-01T09:30:07Z later\n".repeat(5000));
    const { stderr } = await lokits(["query", "-s", "boom", "a.log", "--to=2024-05-20"], { cwd });
    assert.match(stderr, /Nothing found: boom matched none/);
  });
});

test("an empty result names the lookback limit and the access policy", () =>
  inFolder(async (cwd) => {
    const server = await startServer(["-querier.max-query-lookback=48h"], { cwd });
    try {
      const daysAgo = (days: number) => BigInt(Date.now() - 1000 - days * 86_400_000) * 1_000_000n;
      await pushLines(server.url, { app: "old" }, [[daysAgo(5), "boom"]]);
      await pushLines(server.url, { app: "new" }, [
        [daysAgo(0), "Boom"],
        [daysAgo(0), "fine"],
      ]);
      const explain = async (...args: string[]) =>
        (await lokits(["query", "--addr", server.url, ...args])).stderr;
      for (const range of [["--since=168h"], ["--from=-144h", "--to=-96h"]])
        assert.match(
          await explain('{app="old"}', ...range),
          /matches \{app="old"\}, but max_query_lookback .* older than 2d/,
        );
      const header = `X-Prom-Label-Policy: fake:${encodeURIComponent('{app="old"}')}`;
      assert.match(
        await explain('{app="new"}', "--header", header),
        /your access is limited to \{app="old"\}/,
      );
      assert.doesNotMatch(await explain('{app="new"} zzz'), /lookback|access/);
      assert.match(await explain("<app=new>"), /a value needs double quotes: "new"/);
      for (const query of ['{app="new"} boom', "Boom"]) {
        const lines: string[] = [];
        for await (const { line } of openServer(server.url).lines(query)) lines.push(line);
        assert.deepEqual(lines, ["Boom"]);
      }
    } finally {
      await server.stop();
    }
  }));

test("-w knows letters outside ASCII", async () => {
  const stdin = "überschritten\n„berschritten“\n";
  assert.equal(
    (await lokits(["query", "-w", "berschritten"], { stdin })).stdout,
    "„berschritten“\n",
  );
});
