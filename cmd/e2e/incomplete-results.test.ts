/** Tests what nginx and mcp-grafana, set up as in the manual, make of a result that lacks lines. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { parse } from "yaml";
import { codeBlocks, readPage } from "../../scripts/check/manual/pages.ts";
import { freePort } from "../../scripts/integration/free-port.ts";
import { PYTHON } from "../../scripts/integration/python.ts";
import {
  eventually,
  skipIfMissing,
  skipIfPythonLacks,
  withBackgroundProcess,
} from "../testing/external-programs.ts";
import { flush, inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

const LOST_STREAMS = 60;
const countLines = (app: string) => `sum(count_over_time({app=~"${app}"} |= "line" [1h]))`;

/** The app `lost` has no chunks any more, and the app `whole` has one line. */
function withDamagedServer(use: (url: string, folder: string) => Promise<void>): Promise<void> {
  return inFolder(async (cwd) => {
    await writeFile(join(cwd, "config.yaml"), "storage_config: {index_segments: false}");
    const start = () => startServer(["-config.file=config.yaml", "--data-dir=data"], { cwd });
    const lines = [[BigInt(Date.now() - 60_000) * 1_000_000n, "a line"]] as const;
    let server = await start();
    try {
      for (let pod = 0; pod < LOST_STREAMS; pod++)
        await pushLines(server.url, { app: "lost", pod: `${pod}` }, lines);
      await flush(server.url, join(cwd, "data/chunks"));
      await server.stop();
      const tenant = join(cwd, "data/chunks/fake");
      for (const stream of await readdir(tenant))
        await rm(join(tenant, stream), { recursive: true });
      server = await start();
      await pushLines(server.url, { app: "whole" }, lines);
      await use(server.url, cwd);
    } finally {
      await server.stop("SIGKILL");
    }
  });
}

test(
  "many warnings and the strict headers pass through the manual's nginx",
  { skip: skipIfMissing("nginx") },
  () =>
    withDamagedServer(async (url, folder) => {
      const address = `127.0.0.1:${await freePort()}`;
      const config = readPage("docs/examples/nginx.conf")
        .replace(/server [\w-]+:3100/g, `server ${new URL(url).host}`)
        .replace("listen 8080", `listen ${address}`);
      await writeFile(join(folder, "nginx.conf"), `master_process off;\n${config}`);
      await withBackgroundProcess(
        "nginx",
        ["-e", "stderr", "-p", folder, "-c", "nginx.conf"],
        async () => {
          const query = `http://${address}/loki/api/v1/query?query=${encodeURIComponent(countLines(".+"))}`;
          const partial = { "X-Lokits-Strict": "false" };
          const response = await eventually(() => fetch(query, { headers: partial }));
          assert.equal(response.status, 200);
          assert.match(response.headers.get("X-Lokits-Warnings")!, /^60; chunk /);
          assert.equal(
            ((await response.json()) as { warnings: string[] }).warnings.length,
            LOST_STREAMS,
          );
          for (const headers of [{}, { ...partial, FromAlert: "true" }])
            assert.equal((await fetch(query, { headers })).status, 500);
        },
      );
    }),
);

test(
  "through the manual's data source, mcp-grafana gets the true result or an error",
  { skip: skipIfPythonLacks("import mcp_grafana") },
  () =>
    withDamagedServer(async (url) => {
      const errors: string[] = [];
      await using grafana = serveDataSourceProxy(url, errors);
      using mcp = await startMcpGrafana(grafana.url.origin);
      const query = (logql: string, queryType = "range") =>
        mcp.callTool("query_loki_logs", { logql, queryType });
      assert.match(await mcp.callTool("list_loki_label_names", {}), /"app"/);
      assert.match(await mcp.callTool("list_loki_label_values", { labelName: "app" }), /"whole"/);
      assert.match(
        await mcp.callTool("query_loki_stats", { logql: '{app="whole"}' }),
        /"streams":1/,
      );
      assert.match(await query('{app="whole"}'), /a line/);
      assert.match(await query(countLines("whole"), "instant"), /"value":1\b/);
      await assert.rejects(query('{app="lost"}'), /status code/);
      await assert.rejects(query(countLines(".+"), "instant"), /status code/);
      // After a 500 the client tries another route of Grafana, and reports only that route's error.
      assert.equal(errors.filter((text) => text.includes("the result is incomplete")).length, 2);
    }),
);

test("a search for a field that a label hides fails if the lines that may have it are lost", () =>
  withDamagedServer(async (url) => {
    const search = '{app="lost"} pod=db7';
    const response = await fetch(
      `${url}/loki/api/v1/query_range?${new URLSearchParams({ search })}`,
    );
    assert.match(await response.text(), /the result is incomplete/);
    const { stderr } = await lokits(["query", search, `--addr=${url}`]);
    assert.match(stderr, /the result is incomplete/);
  }));

/** Stands in for Grafana, which adds the data source's headers to each request. */
function serveDataSourceProxy(upstream: string, errors: string[]) {
  const [{ secureJsonData, ...source }] = parse(
    codeBlocks("docs/query/grafana.md")[0]!.text,
  ).datasources;
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { pathname, search } = new URL(request.url);
      if (pathname === `/api/datasources/uid/${source.uid}`) return Response.json(source);
      const [, path] = pathname.split(`/api/datasources/proxy/uid/${source.uid}`);
      if (path === undefined) return Response.json({ message: "Not found" }, { status: 404 });
      const headers = new Headers(request.headers);
      for (const name of ["host", "accept-encoding"]) headers.delete(name);
      for (const [key, name] of Object.entries<string>(source.jsonData))
        headers.set(name, secureJsonData[key.replace("Name", "Value")]);
      const response = await fetch(upstream + path + search, { headers });
      const text = await response.text();
      if (!response.ok) errors.push(text);
      return new Response(text, { status: response.status });
    },
  });
}

async function startMcpGrafana(grafanaUrl: string) {
  const flags = ["-usage-stats", "disabled", "-enabled-tools", "loki"];
  const child = spawn(PYTHON, ["-m", "mcp_grafana", ...flags], {
    env: { PATH: process.env["PATH"], GRAFANA_URL: grafanaUrl },
    stdio: ["pipe", "pipe", "ignore"],
  });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const send = (message: object) =>
    child.stdin.write(`${JSON.stringify({ jsonrpc: "2.0", ...message })}\n`);
  let lastId = 0;
  const call = async (method: string, params: object) => {
    send({ id: ++lastId, method, params });
    for (;;) {
      const { id, result, error } = JSON.parse((await lines.next()).value!);
      if (id !== lastId) continue;
      if (error || result.isError) throw new Error(JSON.stringify(error ?? result));
      return result;
    }
  };
  await call("initialize", {
    protocolVersion: "2025-06-18",
    capabilities: {},
    clientInfo: { name: "test", version: "1" },
  });
  send({ method: "notifications/initialized" });
  return {
    async callTool(name: string, args: object): Promise<string> {
      const { content } = await call("tools/call", {
        name,
        arguments: { datasourceUid: "lokits", ...args },
      });
      return content[0].text;
    },
    [Symbol.dispose]() {
      child.stdin.end();
      child.kill();
    },
  };
}
