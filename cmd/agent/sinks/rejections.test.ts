/**
 * Tests how the log-shipping agent delivers lines to a server that rejects some streams, large
 * bodies, or everything.
 */
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { withHarness } from "../testing/harness.ts";

const response = (status: number, text: string | null = null) => new Response(text, { status });

const RATE_LIMIT_CASES = [
  { scope: "stream", errorText: "Maximum active stream limit exceeded", scrape: "" },
  {
    scope: "tenant",
    errorText: "Ingestion rate limit exceeded",
    // The first character of each line becomes its tenant.
    scrape: 'pipeline_stages: [regex: {expression: "(?P<t>.)"}, tenant: {source: t}]',
  },
];

for (const { scope, errorText, scrape } of RATE_LIMIT_CASES) {
  test(`a ${scope} that gets 429 does not block others, and is delivered in order after a restart`, () =>
    withHarness(async ({ folder, withAgent, runAgentOnce, server }) => {
      const config = { path: "*.log", scrape };
      server.respond = (_, lines) =>
        lines.some(({ line }) => line.startsWith("a")) ? response(429, errorText) : response(204);
      await withAgent(async () => {
        for (const number of [1, 2, 3]) {
          for (const name of ["a", "b"])
            appendFileSync(`${folder}/${name}.log`, `${name}${number}\n`);
          await until("the other stream is delivered", () => server.lines.length === number);
        }
      }, config);
      server.respond = () => response(204);
      appendFileSync(`${folder}/a.log`, "a4\n");
      // A renamed client must inherit the batches that were set aside under its old name.
      await runAgentOnce({ ...config, client: "name: renamed" });
      assert.equal(server.received().join(" "), "b1 b2 b3 a1 a2 a3 a4");
    }));
}

test("a batch that gets 413 is split, and only a line that is too large by itself is dropped", () =>
  withHarness(async ({ folder, runAgentOnce, server }) => {
    writeFileSync(`${folder}/a.log`, "1\n2\n3\n");
    writeFileSync(`${folder}/b.log`, "4\nlarge\n5\n6\n7\n");
    // The server accepts at most two characters per push, so "large" can never fit.
    server.respond = (_, lines) =>
      response(lines.map(({ line }) => line).join("").length > 2 ? 413 : 204);
    const messages = await runAgentOnce({ path: "*.log" });
    assert.deepEqual(
      [server.received("a.log").join(""), server.received("b.log").join("")],
      ["123", "4567"],
    );
    assert.equal(messages.filter((text) => text.startsWith("final error")).length, 1);
  }));

for (const status of [400, 413]) {
  test(`a line that gets ${status} for its length is sent in pieces`, () =>
    withHarness(async ({ logPath, runAgentOnce, server }) => {
      const long = "é".repeat(2500);
      writeFileSync(logPath, `${long}\n${long}\n`);
      server.respond = (_, lines) =>
        lines.some(({ line }) => Buffer.byteLength(line) > 2001)
          ? response(status, "Max entry size '2001' bytes exceeded for stream")
          : response(204);
      await runAgentOnce();
      assert.equal(server.received().join(""), long + long);
      const entries = server.lines.map(({ time, line }) => `${time} ${line}`);
      assert.equal(new Set(entries).size, entries.length);
    }));
}

for (const status of [401, 429, 503]) {
  test(`a -once run gives up on status ${status}, and the next run delivers the lines`, () =>
    withHarness(async ({ folder, runAgentOnce, expectLines, server }) => {
      for (const name of ["a", "b"]) writeFileSync(`${folder}/${name}.log`, `${name}\n`);
      server.respond = () => response(status);
      assert.match((await runAgentOnce({ path: "*.log" })).at(-1)!, /^giving up/);
      server.respond = () => response(204);
      await runAgentOnce({ path: "*.log" });
      await expectLines("a", "b");
    }));
}

test("a -once run delivers other tenants, and leaves a denied one's lines to the next run", () =>
  withHarness(async ({ logPath, runAgentOnce, server }) => {
    const config = { scrape: RATE_LIMIT_CASES[1]!.scrape };
    writeFileSync(logPath, "a1\nb1\nc1\n");
    server.respond = (_, lines) => response(lines[0]?.line === "a1" ? 403 : 204);
    assert.match((await runAgentOnce(config)).at(-1)!, /^giving up/);
    server.respond = () => response(204);
    await runAgentOnce(config);
    assert.equal(server.received().join(" "), "b1 c1 a1");
  }));

test("http_headers are sent, from values, secrets and files", () =>
  withHarness(async ({ folder, logPath, runAgentOnce, server }) => {
    writeFileSync(logPath, "1\n");
    writeFileSync(`${folder}/key`, "c\n");
    await runAgentOnce({
      client: `http_headers: {X-Key: {values: [a], secrets: [b], files: [${folder}/key]}}`,
    });
    assert.equal(server.requests[0]!.headers.get("x-key"), "a, b, c");
  }));
