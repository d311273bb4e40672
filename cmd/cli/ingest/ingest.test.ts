/** End-to-end tests of timestamp handling in `lokits ingest`. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { inFolder, lokits } from "../../testing/process.ts";

/**
 * Ingests a file into a new bucket and queries it. Returns the stored timestamps and lines (oldest
 * first), ingest's stderr and exit code, and whether the bucket was created.
 */
async function ingestAndQuery(
  file: string | Uint8Array,
  flags: readonly string[],
): Promise<{ storedLines: string; stderr: string; code: number; bucketCreated: boolean }> {
  let result = { storedLines: "", stderr: "", code: 0, bucketCreated: true };
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "a.log"), file);
    const storeFlags = ["--store", `file://${cwd}/bucket`];
    const ingested = await lokits(
      ["ingest", "--label", "app=x", ...flags, ...storeFlags, "a.log"],
      {
        cwd,
      },
    );
    if (ingested.code !== 0) {
      const bucketCreated = existsSync(join(cwd, "bucket"));
      result = { storedLines: "", stderr: ingested.stderr, code: ingested.code, bucketCreated };
      return;
    }
    const query = ["query", '{app="x"}', "--forward", "--limit", "0", "-o", "jsonl", ...storeFlags];
    const found = await lokits(query, { cwd });
    const storedLines = found.stdout
      .split("\n")
      .filter((line) => line !== "")
      .map((line) => JSON.parse(line) as { timestamp: string; line: string })
      .map(({ timestamp, line }) => `${timestamp} ${line}`);
    result = {
      storedLines: storedLines.join("\n"),
      stderr: ingested.stderr,
      code: 0,
      bucketCreated: true,
    };
  });
  return result;
}

test("--timestamp-field reads timestamps from JSON and logfmt lines, however old they are", async () => {
  const lines = [
    '{"msg":"c","event":{"at":1120000000000000003}}',
    '{"msg":"a","event":{"at":"1120000000000000001"}}',
    "event.at=1120000000000000002 msg=b",
  ];
  const flags = ["--timestamp-field", "event.at", "--timestamp-format", "UnixNs"];
  const { storedLines, stderr } = await ingestAndQuery(`${lines.join("\n")}\n`, flags);
  assert.deepEqual(
    storedLines.split("\n").map((line) => line.replace(/ .*/, "")),
    [
      "2005-06-28T23:06:40.000000001Z",
      "2005-06-28T23:06:40.000000002Z",
      "2005-06-28T23:06:40.000000003Z",
    ],
  );
  assert.match(stderr, /^3 lines ingested$/m);
  assert.doesNotMatch(stderr, /warning/);
});

test("a line without a readable timestamp follows the previous line, with a warning", async () => {
  const lines = ["ts=2001-02-03T04:05:06Z n=1", "ts=soon n=2", "n=3", ""];
  const flags = ["--timestamp-field", "ts", "--timestamp-format", "RFC3339"];
  const { storedLines, stderr } = await ingestAndQuery(lines.join("\n"), flags);
  assert.equal(
    storedLines,
    [
      "2001-02-03T04:05:06Z ts=2001-02-03T04:05:06Z n=1",
      "2001-02-03T04:05:06.000000001Z ts=soon n=2",
      "2001-02-03T04:05:06.000000002Z n=3",
    ].join("\n"),
  );
  assert.match(
    stderr,
    /warning: no timestamp in 2 of 3 lines: 2 placed after the previous line; first such line: ts=soon n=2\n/,
  );
});

test("ingest fails without writing anything if no line has the timestamp field", async () => {
  // With a long input, ingest gives up after examining the first lines.
  const lines = Array.from({ length: 20_000 }, (_, n) => `ts=2001-02-03T04:05:06Z n=${n}`);
  const { stderr, code, bucketCreated } = await ingestAndQuery(lines.join("\n"), [
    "--timestamp-field",
    "nope",
  ]);
  assert.equal(code, 1);
  assert.match(
    stderr,
    /no timestamp found in --timestamp-field nope in the first \d+ lines, so nothing/,
  );
  assert.equal(bucketCreated, false);
  const shortInput = await ingestAndQuery("a\nb\n", ["--timestamp-field", "ts"]);
  assert.deepEqual([shortInput.code, shortInput.bucketCreated], [1, false]);
  // One line with a timestamp is enough to turn the error into a warning.
  const lateTimestamp = await ingestAndQuery("n=1\nn=2\nts=2001-02-03T04:05:06Z n=3\nn=4", [
    "--timestamp-field",
    "ts",
  ]);
  assert.match(
    lateTimestamp.stderr,
    /warning: no timestamp in 3 of 4 lines: 1 placed after the previous line, 2 given the file's modification time \(for a pipe, the current time\); first such line: n=1\n/,
  );
});

test("ingest decompresses gzip and parses timestamps with a Go layout", async () => {
  const file = gzipSync("at=03/Feb/2001:04:05:06 n=1\nat=02/Feb/2001:04:05:06 n=2\n");
  const flags = ["--timestamp-field", "at", "--timestamp-format", "02/Jan/2006:15:04:05"];
  const { storedLines } = await ingestAndQuery(file, flags);
  assert.match(storedLines, /^2001-02-02T04:05:06Z .* n=2\n2001-02-03T04:05:06Z .* n=1$/);
});

test("invalid flags are rejected before any input is read", async () => {
  const assertRejected = async (flags: readonly string[], message: RegExp) => {
    const { code, stderr } = await ingestAndQuery("x\n", flags);
    assert.equal(code, 2);
    assert.match(stderr, message);
  };
  await assertRejected(["--label", "my-app=x"], /invalid name "my-app"; use letters/);
  await assertRejected(
    ["--timestamp-format", "Unix"],
    /--timestamp-format requires --timestamp-field/,
  );
  await assertRejected(
    ["--timestamp-field", "ts", "--timestamp-format", "iso"],
    /--timestamp-format is "iso", want a layout such as .* or one of ANSIC, /,
  );
});

test("only the status tells whether a server may have stored part of a failed push", async () => {
  for (const [status, isDenied] of [
    [401, true],
    [403, true],
    [400, false],
  ] as const) {
    const fetch = () => new Response('entry "denied (401)" is invalid', { status });
    using server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
    const args = ["ingest", "--label=app=a", `--addr=${server.url}`, "-"];
    const { code, stderr } = await lokits(args, { stdin: "line\n" });
    assert.equal(code, 1);
    assert.match(stderr, /the server acknowledged 0/);
    assert.equal(stderr.includes("may have stored"), !isDenied, stderr);
  }
});
