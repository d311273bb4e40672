/** End-to-end tests of `lokits mcp`, mostly through the official Model Context Protocol client. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { lchownSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { Client } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";
import type { ArgsDef } from "citty";
import { buildUnlimitedQuery } from "../../query/user-query.ts";
import { parseFlags } from "../../terminal/flags.ts";
import { inFolder, lokits, program } from "../../testing/process.ts";
import { openFileSource } from "./file-source.ts";
import { command as mcpCommand } from "./mcp.ts";

/**
 * A GitHub Actions log of 33 lines, one per second from 09:30:10, with job "build" and step "Test".
 * The long lines exceed the size limits of a result.
 */
const LOG = [
  "compiling",
  "ERROR disk is full",
  "stopping",
  ...new Array<string>(30).fill("x".repeat(5000)),
]
  .map((line, index) => `build\tTest\t2024-05-14T09:30:${10 + index}Z ${line}\n`)
  .join("");

/** Calls a tool and returns its text, prefixed with "refused: " if it is an error. */
type CallTool = (name: string, input?: Record<string, unknown>) => Promise<string>;

async function withClient(
  cwd: string,
  args: readonly string[],
  use: (call: CallTool) => Promise<void>,
): Promise<void> {
  const [command, ...prefixArgs] = program();
  const client = new Client({ name: "test", version: "1" });
  await client.connect(
    new StdioClientTransport({ command: command!, args: [...prefixArgs, "mcp", ...args], cwd }),
  );
  try {
    const { tools } = await client.listTools();
    assert.deepEqual(
      tools.map(({ name }) => name),
      ["labels", "query", "context", "summary"],
    );
    assert.ok(tools.every(({ annotations }) => annotations?.readOnlyHint));
    await use(async (name, input = {}) => {
      const { content, isError } = await client.callTool({ name, arguments: input });
      return `${isError ? "refused: " : ""}${(content[0] as { text: string }).text}`;
    });
  } finally {
    await client.close();
  }
}

test("the tools truncate large results and read only the files given on the command line", () =>
  inFolder(async (cwd) => {
    writeFileSync(join(cwd, "ci.log"), LOG);
    writeFileSync(join(cwd, "other.log"), "private\n");
    await withClient(cwd, ["ci.log"], async (call) => {
      assert.equal(await call("labels"), '"detected_level"\n"filename"\n"job"\n"step"');
      assert.equal(await call("labels", { name: "step" }), '"Test"');
      assert.equal(JSON.parse(await call("query", { query: "disk is" })).number, 2);
      assert.match(await call("query", { query: "sum(count_over_time({}[1h]))" }), /33/);
      assert.match(
        await call("query", { query: "{}", limit: 2 }),
        /full"\}\n\[cut: there are more than 2/,
      );
      assert.match(await call("query", { query: "disk.*full" }), /note: .*literal text/);
      const long = await call("query", { query: "xxx" });
      assert.ok(long.length < 31_000);
      assert.match(long, /more characters\]"\}\n\[cut: a result/);
      assert.match(
        await call("context", { file: "ci.log", line: 2, after: 1 }),
        /^.*compiling.*\n.*full.*\n.*stopping"\}$/,
      );
      assert.match(await call("summary"), /> 2 \| ERROR disk is full/);
      assert.match(await call("context", { file: "other.log", line: 1 }), /^refused: .*not among/);
      assert.match(await call("summary", { file: "ci.log", baseline: "other.log" }), /^refused: /);
      assert.equal(
        await call("query", { query: '{filename="other.log"}' }),
        '[nothing found]\n[note: no line matches {filename="other.log"}; the files are ci.log]',
      );
      assert.match(await call("query", { query: "{} | jsn" }), /^refused: .*parse error/);
    });
  }));

test("files: a folder is listed for each call, and an empty result is explained", () =>
  inFolder(async (cwd) => {
    mkdirSync(join(cwd, "logs/old"), { recursive: true });
    await withClient(cwd, ["logs"], async (call) => {
      writeFileSync(join(cwd, "logs/new.log"), '{"status":200}\n');
      assert.match(await call("context", { file: "new.log", line: 1 }), /status/);
      assert.match(await call("query", { query: "| json | stauts > 1" }), /label stauts/);
      assert.match(await call("query", { query: "| json | status > 499" }), /status is "200"/);
      assert.match(
        await call("query", { query: "200", to: "2020-01-01" }),
        /not in this time range/,
      );
      writeFileSync(join(cwd, "logs/old/new.log"), "x\n");
      assert.match(await call("summary", { file: "new.log" }), /^refused: .*several/);
      rmSync(join(cwd, "logs/new.log"));
      assert.equal(await call("labels", { name: "filename" }), '"logs/old/new.log"');
    });
  }));

test("the labels, query, context and summary tools work on a bucket", () =>
  inFolder(async (cwd) => {
    await lokits(["ingest", "--label", "app=ci", "--store", "bucket"], { cwd, stdin: LOG });
    await withClient(cwd, ["--store", "bucket"], async (call) => {
      const query = '{app="ci"}';
      assert.equal(await call("labels", { name: "app" }), '"ci"');
      const { timestamp: time, metadata } = JSON.parse(
        await call("query", { query: `${query} |= "disk"` }),
      );
      assert.deepEqual(metadata, { job: "build", step: "Test" });
      assert.match(
        await call("context", { query, time, after: 1 }),
        /^.*compiling.*\n.*full.*\n.*stopping"\}$/,
      );
      assert.match(await call("query", { query: '{app="cd"}' }), /no stream matches/);
      // Compare the second that holds the error with the second before it.
      const range = { from: time, to: "2024-05-14T09:30:12Z", baseline_offset: "1s" };
      assert.match(
        await call("summary", { query, ...range }),
        /0 → 1 +ERROR disk is full.*1 → 0 +compiling/s,
      );
    });
  }));

test("cancelling a tool call or closing stdin aborts the request to the log server", async () => {
  // This server never responds, so a request ends only when it is aborted.
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const [command, ...prefixArgs] = program();
  const child = spawn(command!, [...prefixArgs, "mcp", "--addr", address, "--retries", "9"]);
  const send = (message: object) =>
    child.stdin.write(`${JSON.stringify({ jsonrpc: "2.0", ...message })}\n`);
  try {
    const clientInfo = { name: "test", version: "1" };
    send({
      id: 0,
      method: "initialize",
      params: { protocolVersion: "2025-11-25", capabilities: {}, clientInfo },
    });
    await once(child.stdout, "data");
    send({ method: "notifications/initialized" });
    for (const name of ["query", "summary", "labels"]) {
      const input = name === "labels" ? {} : { query: '{app="a"}' };
      send({ id: name, method: "tools/call", params: { name, arguments: input } });
      const [, response] = await once(server, "request");
      send({ method: "notifications/cancelled", params: { requestId: name } });
      await once(response, "close");
    }
    send({ id: 1, method: "tools/call", params: { name: "labels", arguments: {} } });
    await once(server, "request");
    child.stdin.end();
    assert.deepEqual(await once(child, "exit"), [0, null]);
  } finally {
    child.kill();
    server.close();
  }
});

test(
  "another account's link to a private file is not followed",
  { skip: process.getuid?.() !== 0 },
  () =>
    inFolder(async (cwd) => {
      mkdirSync(join(cwd, "logs"));
      for (const name of ["linked", "private"]) {
        writeFileSync(join(cwd, name), `a ${name} line\n`);
        symlinkSync(join(cwd, name), join(cwd, "logs", `${name}.log`));
      }
      lchownSync(join(cwd, "logs/private.log"), 65534, 65534);
      await withClient(cwd, ["logs"], async (call) => {
        assert.match(await call("query", { query: "line" }), /another account's link/);
        rmSync(join(cwd, "logs/private.log"));
        assert.match(await call("query", { query: "line" }), /a linked line/);
      });
    }),
);

test("a cancelled call stops reading files", () =>
  inFolder(async (folder) => {
    const path = join(folder, "ci.log");
    writeFileSync(path, LOG.repeat(30));
    const source = await openFileSource(parseFlags([path], mcpCommand.args as ArgsDef));
    const cancel = new AbortController();
    const session = await source.open(() => {}, cancel.signal);
    cancel.abort();
    await assert.rejects(Array.fromAsync(session.lines(undefined, {})), /abort/i);
    await assert.rejects(
      session.runQuery(buildUnlimitedQuery("count_over_time({}[1h])", {})),
      /abort/i,
    );
    session.close();
  }));

test("the query tool takes a search on files and on a bucket", () =>
  inFolder(async (cwd) => {
    writeFileSync(join(cwd, "a.log"), "ERROR Disk is full\nINFO disk is fine\n");
    await lokits(["ingest", "a.log", "--label", "app=a", "--store", "bucket"], { cwd });
    for (const source of [["a.log"], ["--store", "bucket"]]) {
      await withClient(cwd, source, async (call) => {
        const result = await call("query", { search: "level=error app!=b (disk OR memory)" });
        assert.deepEqual(result.match(/"line":"[^"]*"/g), ['"line":"ERROR Disk is full"']);
        assert.match(await call("query", {}), /^refused: .*either query or search/);
      });
    }
  }));
