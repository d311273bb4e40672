/**
 * Tests that `lokits query` returns exactly what `lokits ingest` imported, for both buckets and
 * servers, even if the input is unsorted or has repeated lines.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { entryAt } from "../../stores/import/blocks.ts";
import { LineSorter, type SortedWriter } from "../../stores/import/line-sorter.ts";
import { runCommands } from "../../testing/many-commands.ts";
import { inFolder, startServer } from "../../testing/process.ts";

/** Four lines in the format of `query -o jsonl`, deliberately out of order. */
const ROWS = [10, 15, 11, 16].map((hour) => ({
  labels: { app: "a", detected_level: "info", filename: "app.log", trace_id: `t${hour}` },
  line: `request ${hour}`,
  structuredMetadata: { detected_level: "info", trace_id: `t${hour}` },
  timestamp: `2024-05-14T${hour}:00:00Z`,
}));
const jsonl = (rows: readonly object[]) => rows.map((row) => `${JSON.stringify(row)}\n`).join("");

test("ingest --from-json preserves labels and structured metadata of unsorted lines", () =>
  inFolder(async (cwd) => {
    const dump = join(cwd, "dump.jsonl");
    writeFileSync(dump, jsonl(ROWS));
    const server = await startServer([], { cwd });
    try {
      const range = ["--from", "2024-05-13", "--to", "2024-05-16", "-q"];
      const query = [
        "query",
        '{app="a"}',
        "--forward",
        "-o",
        "jsonl",
        "--exclude-label",
        "service_name",
        ...range,
      ];
      const commands = [
        ["ingest", "--from-json", dump],
        ["ingest", "--from-json", dump, "--label", "app=b"],
        query,
        [...query, "--limit", "0"],
        ["series", '{app="b"}', ...range],
      ];
      const destinations = [
        ["--store", join(cwd, "bucket")],
        ["--addr", server.url],
      ];
      const results = await runCommands(
        destinations.flatMap((destination) =>
          commands.map((args) => ({ args: [...args, ...destination] })),
        ),
      );
      for (const { code, stderr } of results) assert.equal(code, 0, stderr);
      const sorted = jsonl(ROWS.toSorted((a, b) => a.line.localeCompare(b.line)));
      // Each iteration checks one destination, and skips the results of its two ingest commands.
      while (results.length > 0) {
        const [, , paged, streamed, series] = results.splice(0, commands.length);
        assert.equal(paged!.stdout, sorted);
        assert.equal(streamed!.stdout, sorted);
        assert.match(series!.stdout, /^\{app="b", filename="app.log"(, service_name="b")?\}\n$/);
      }
    } finally {
      await server.stop("SIGKILL");
    }
  }));

test("LineSorter in strict mode outputs all lines in order with their metadata after spilling to disk", async () => {
  const entry = (time: number) => ({
    time: BigInt(time),
    line: `line ${time}`,
    metadata: time % 3 === 0 ? [] : [["n", `${time}`] as const],
  });
  const written: unknown[] = [];
  const writer: SortedWriter = {
    write: async (_, block) => {
      for (let row = 0; row < block.rows; row++) written.push(entryAt(block, row));
    },
    flush: async () => {},
    close: async () => {},
  };
  const sorter = new LineSorter(writer, { isStrict: true, maxBufferBytes: 2000 });
  // 137 and 500 are coprime, so this sends each time from 0 to 499 once, in scrambled order.
  for (let index = 0; index < 500; index++)
    await sorter.send({
      streams: [{ labels: [["a", "b"]], entries: [entry((index * 137) % 500)] }],
    });
  await sorter.close();
  assert.deepEqual(
    written,
    Array.from({ length: 500 }, (_, time) => entry(time)),
  );
});

test("a query returns as many lines as ingest reported, even if the files contain identical lines", () =>
  inFolder(async (cwd) => {
    const times = [1, 2, 1, 1, 2].map((second) => `2024-05-14T10:00:0${second}Z`);
    // Each text is written to two files, so `count` is twice its number of nonblank lines.
    const inputs = [
      { flags: [], text: times.map((time) => `${time} failed\n  at main\n`), count: 20 },
      { flags: ["--timestamp-field", "at"], text: times.map((time) => `at=${time}\n`), count: 10 },
      {
        flags: ["--from-json"],
        text: times.map((timestamp) => `${jsonl([{ timestamp, line: "x" }])}\n`),
        count: 10,
      },
    ];
    const server = await startServer([], { cwd });
    try {
      const commands = inputs.flatMap(({ flags, text }, index) => {
        const files = ["a", "b"].map((name) => join(cwd, `${name}${index}.log`));
        for (const file of files) writeFileSync(file, text.join(""));
        return [`--store=${cwd}/bucket`, `--addr=${server.url}`].flatMap((destination) => [
          ["ingest", destination, "--label", `filename=${index}`, ...flags, ...files],
          [
            "query",
            destination,
            `{filename="${index}"}`,
            "-o",
            "raw",
            "--from=2024-05-13",
            "--to=2024-05-16",
          ],
        ]);
      });
      const results = await runCommands(commands.map((args) => ({ args })));
      // Each input has two pairs of results: one for the bucket and one for the server.
      for (const { count } of inputs.flatMap((input) => [input, input])) {
        const [ingested, found] = results.splice(0, 2);
        assert.match(ingested!.stderr, new RegExp(`^${count} lines ingested$`, "m"));
        assert.equal(found!.stdout.trimEnd().split("\n").length, count);
      }
    } finally {
      await server.stop("SIGKILL");
    }
  }));
