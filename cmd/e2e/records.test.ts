/** Tests that files, `summary`, `ingest`, the collector and alerts read a record in the same way. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { isErrorLevel } from "../../core/lib/log-format/message-level.ts";
import { SEPARATE_LINES, TIMED_RECORDS } from "../../fixtures/traces/records.ts";
import { inFolder, lokits, startServer } from "../testing/process.ts";

const RECORDS = [...TIMED_RECORDS, ...SEPARATE_LINES];
const ERRORS = RECORDS.filter(({ level }) => isErrorLevel(level)).length;
const LINES = RECORDS.flatMap(({ text }) => text.split("\n"));
const RANGE = ["--from", "2026-01-01T00:00:00Z", "--limit", "0"];
const timeOf = (row: number) => `2026-03-02T10:00:00.${String(row).padStart(9, "0")}Z`;
const FILES = {
  "plain.log": LINES,
  "cri.log": LINES.flatMap((line, row) => [
    `${timeOf(2 * row)} stdout P ${line.slice(0, 5)}`,
    `${timeOf(2 * row + 1)} stdout F ${line.slice(5)}`,
  ]),
  "docker.log": LINES.map((line, row) =>
    JSON.stringify({ log: `${line}\n`, stream: "stdout", time: timeOf(row) }),
  ),
};
const parseLines = (text: string) =>
  text
    .split("\n")
    .filter(Boolean)
    .map((line) => JSON.parse(line));

test("every reader counts a record as one error, also in a container's file", async () => {
  await inFolder(async (cwd) => {
    for (const [name, lines] of Object.entries(FILES))
      writeFileSync(join(cwd, name), `${lines.join("\n")}\n`);
    const server = await startServer(["--collect", "*.log"], { cwd });
    const run = async (...args: string[]) => (await lokits(args, { cwd })).stdout;
    const find = async (...args: string[]) =>
      parseLines(await run("query", ...args, ...RANGE, "-o", "jsonl", "--addr", server.url));
    try {
      for (const name of Object.keys(FILES)) {
        assert.equal(Number(await run("query", "-s", "level=error", "-c", name)), ERRORS, name);
        assert.equal(parseLines(await run("summary", name, "-o", "jsonl"))[0].errors, ERRORS, name);
        const collected = () => find(`{filename=~".*/${name}"}`);
        await until(
          `the records of ${name}`,
          async () => (await collected()).length >= RECORDS.length,
        );
        assert.deepEqual(
          (await collected()).map(({ line, labels }) => `${labels.detected_level} ${line}`).sort(),
          RECORDS.map(({ level, text }) => `${level} ${text}`).sort(),
          name,
        );
      }
      await run("ingest", "plain.log", "--label", "app=imported", "--addr", server.url);
      assert.equal((await find("-s", "app=imported level=error")).length, ERRORS);
    } finally {
      await server.stop("SIGKILL");
    }
  });
});

test("an OpenTelemetry severity number decides if the text is no known level", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer([], { cwd });
    try {
      const logRecords = [
        ["SEVERE", 17],
        ["ERROR2", 18],
        ["FINE", 5],
        ["WARN", 17],
        ["SEVERE", 0],
      ].map(([severityText, severityNumber], row) => ({
        severityText,
        severityNumber,
        body: { stringValue: `${row}` },
      }));
      await fetch(`${server.url}/otlp/v1/logs`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ resourceLogs: [{ scopeLogs: [{ logRecords }] }] }),
      });
      const { stdout } = await lokits([
        "query",
        '{service_name=~".+"}',
        "-o",
        "jsonl",
        "--addr",
        server.url,
      ]);
      assert.deepEqual(
        parseLines(stdout)
          .map(({ line, labels }) => `${line} ${labels.detected_level}`)
          .sort(),
        ["0 error", "1 error", "2 debug", "3 warn", "4 error"],
      );
    } finally {
      await server.stop("SIGKILL");
    }
  });
});

test("summary gives each exception and each HTTP status its own row", async () => {
  const failure = (
    exception: string,
  ) => `2026-03-02 10:00:00,001 ERROR shop: Exception on /orders [POST]
Traceback (most recent call last):
  File "/srv/shop.py", line 7, in order
  File "/usr/lib/python3/site-packages/db.py", line 9, in run
${exception}
`;
  const request = (status: number) =>
    `192.0.2.1 - - [02/Mar/2026:10:00:00 +0000] "POST /orders HTTP/1.1" ${status} 12\n`;
  // The input is longer than a read buffer, so some records span two.
  const stdin =
    failure("TimeoutError: canceling statement").repeat(400) +
    failure("OSError: MISCONF").repeat(300) +
    request(500).repeat(3) +
    request(503).repeat(2);
  const rows = parseLines((await lokits(["summary", "-o", "jsonl"], { stdin })).stdout);
  assert.deepEqual(
    rows.filter(({ type }) => type === "pattern").map(({ count, detail }) => [count, detail]),
    [
      [400, "TimeoutError: canceling statement at order (/srv/shop.py:7)"],
      [300, "OSError: MISCONF at order (/srv/shop.py:7)"],
      [3, "status 500"],
      [2, "status 503"],
    ],
  );
});
