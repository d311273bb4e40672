/** Tests queries on realistic files: timestamps, compression, encodings and warnings. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { zstdCompressSync } from "node:zlib";
import { unpack } from "../../../fixtures/unpack.ts";
import { queryInputFiles } from "../../query/files/file-query.ts";
import { openFiles } from "../../query/files/input-files.ts";
import { searchToLogql } from "../../query/grep-to-logql.ts";
import type { UserQuery } from "../../query/user-query.ts";
import { type CommandResult, inFolder, lokits, program } from "../../testing/process.ts";

const SAMPLES_DIR = unpack("files/samples.tar.gz");
const DEFAULT_SEARCH = { isFixed: false, ignoresCase: false, wholeWords: false, isInverted: false };
const UNLIMITED_QUERY: UserQuery = {
  text: "",
  start: undefined,
  end: undefined,
  instantTime: undefined,
  step: undefined,
  interval: 0n,
  limit: Number.POSITIVE_INFINITY,
  batch: 1000,
  direction: "forward",
  isLast: true,
  around: undefined,
  explain: undefined,
};

/**
 * Returns the matching lines, their UTC timestamps without the year (`10-28T03:00:01.000`) and all
 * warnings. The samples are in fixtures/files/samples.tar.gz.
 */
async function querySamples(
  names: string | readonly string[],
  {
    text = "{}",
    zone = "UTC",
    isPlain = false,
    ...overrides
  }: Partial<UserQuery> & { zone?: string; isPlain?: boolean } = {},
): Promise<{ lines: string[]; times: string[]; warnings: string[] }> {
  const warnings: string[] = [];
  const files = await openFiles(
    [names].flat().map((name) => join(SAMPLES_DIR, name)),
    {
      labels: [],
      zone,
      isPlain,
      onReadError: (text) => warnings.push(text),
      onNote: (text) => warnings.push(text),
    },
  );
  const query = searchToLogql(text, '{filename=~".+"}', DEFAULT_SEARCH);
  const options = { zone, numbered: false, onNote: () => {} };
  const response = await queryInputFiles(
    { ...UNLIMITED_QUERY, ...overrides, text: query },
    files,
    options,
  );
  const lines: string[] = [];
  const times: string[] = [];
  for await (const batch of response.kind === "lines" ? response.lines : []) {
    for (const { line, time } of batch) {
      lines.push(line);
      times.push(new Date(Number(time / 1_000_000n)).toISOString().slice(5, -1));
    }
  }
  return { lines, times, warnings };
}

test("timestamps are detected in every sample format", async () => {
  const assertTimes = async (name: string, ...times: string[]) =>
    assert.deepEqual((await querySamples(name)).times, times, name);
  const seconds = (...all: string[]) => all.map((second) => `10-28T03:00:${second}`);
  // The access log's times have the offset +0200.
  await assertTimes(
    "formats/access.log",
    ...["01", "05", "09"].map((time) => `10-28T01:00:${time}.000`),
  );
  const precise = seconds("01.123", "02.456", "03.789");
  await assertTimes("formats/app.jsonl", ...precise);
  await assertTimes("formats/app.logfmt.log", ...precise);
  await assertTimes("formats/docker-json.log", ...seconds("01.123", "02.223", "03.323"));
  // The header row gets the time of the first record.
  await assertTimes("formats/events.csv", ...seconds("01.000", "01.000", "02.000", "03.000"));
  // The five lines of the stack trace share the time of the error before them.
  await assertTimes(
    "formats/java.log",
    precise[0]!,
    ...new Array<string>(6).fill(precise[1]!),
    precise[2]!,
  );
  await assertTimes("formats/journal.json", ...seconds("01.123", "02.123", "03.123"));
  const minutes = ["00:01", "00:07", "01:12", "02:00"].map((time) => `10-28T03:${time}.000`);
  await assertTimes("formats/syslog.log", ...minutes);
  await assertTimes("ingest-times/expiry.log", ...seconds("01.000", "02.000", "03.000"));
  await assertTimes("ingest-times/expiry.jsonl", ...seconds("01.000", "02.000", "03.500"));
  await assertTimes("ingest-times/epoch.jsonl", ...seconds("03.500", "03.500", "03.000"));
  await assertTimes("ingest-times/pino.jsonl", ...seconds("03.500"));
  await assertTimes("ingest-times/zap.jsonl", ...seconds("03.500"));
  const local = await querySamples("ingest-times/local.log", { zone: "Europe/Berlin" });
  assert.deepEqual(
    local.times.slice(0, 3),
    ["01.000", "02.000", "03.000"].map((time) => `10-28T01:00:${time}`),
  );
});

test("rotated files are merged in time order and filtered by line timestamps", async () => {
  const names = ["app.log", "app.log.1", "app.log.2.gz", "other.log"].map(
    (name) => `order/${name}`,
  );
  const all = await querySamples(names);
  assert.equal(all.lines.length, 8);
  assert.deepEqual(all.times, all.times.toSorted());
  const hourToNs = (hour: number) => BigInt(Date.UTC(2026, 11, 18, hour)) * 1_000_000n;
  const some = await querySamples(names, { start: hourToNs(11), end: hourToNs(12) });
  assert.deepEqual(some.times, ["12-18T11:00:00.000", "12-18T11:30:00.000"]);
  const last = await querySamples(names, { limit: 2 });
  assert.deepEqual(last.times, ["12-18T14:00:00.000", "12-18T14:45:00.000"]);
});

test("compression is detected by content, and a truncated file yields its readable lines", async () => {
  const line = "2023-10-28T03:00:01Z ERROR boom";
  for (const name of [
    "a.log",
    "a.log.gz",
    "a.log.bz2",
    "a.log.xz",
    "a.log.zst",
    "a.zip",
    "logs.tgz",
    "app.log.1",
  ]) {
    assert.deepEqual((await querySamples(`compressed/${name}`)).lines, [line], name);
    const stdin = readFileSync(join(SAMPLES_DIR, "compressed", name));
    const piped = await lokits(["query", "boom"], { stdin });
    assert.equal(piped.stdout, `${line}\n`, `${name} through a pipe: ${piped.stderr}`);
  }
  // This file consists of two concatenated gzip members.
  assert.deepEqual((await querySamples("compressed/multi.log.gz")).lines, [line, line]);
  const truncated = await querySamples("compressed/trunc.log.gz");
  // Only the first three characters of the line can be decompressed.
  assert.deepEqual(truncated.lines, ["202"]);
  assert.match(truncated.warnings.join(), /compressed\/trunc\.log\.gz is truncated or damaged/);
});

test("all frames of a zstd file are read, and a truncated file passes no gate", async () => {
  const query = (stdin: Uint8Array, ...args: string[]) => lokits(["query", ...args], { stdin });
  // A skippable frame of three bytes, such as pzstd writes before each frame.
  const skippable = Buffer.from("502a4d1803000000aabbcc", "hex");
  const frames = [zstdCompressSync("a 1\n"), skippable, zstdCompressSync("a 2\n")];
  assert.equal((await query(Buffer.concat(frames), "a", "--fail-on-match")).stdout, "a 1\na 2\n");

  const lines = Array.from({ length: 100_000 }, (_, index) => `line ${index}\n`);
  const whole = zstdCompressSync(`${lines.join("")}boom\n`);
  const truncated = whole.subarray(0, whole.length >> 1);
  const gate = await query(truncated, "boom", "--fail-on-match");
  assert.equal(gate.code, 3);
  assert.match(gate.stderr, /truncated or damaged/);
  assert.equal((await query(truncated, "-w", "line 7")).stdout, "line 7\n");
});

test("UTF-16 and byte order marks are decoded, and other bytes are preserved", async () => {
  for (const name of ["encodings/powershell.log", "encodings/powershell-be.log"]) {
    const { lines, times } = await querySamples(name, { text: "ERROR" });
    assert.deepEqual(
      [lines, times],
      [["2023-10-28T03:00:02Z ERROR login failed"], ["10-28T03:00:02.000"]],
    );
  }
  assert.equal(
    (await querySamples("encodings/bom.jsonl", { text: '|~ "^{" | json | level="error"' })).lines
      .length,
    2,
  );
  assert.deepEqual((await querySamples("encodings/crlf.log")).lines, ["a", "b"]);
  const latin = join(SAMPLES_DIR, "encodings/latin1.jsonl");
  const { warnings } = await querySamples("encodings/latin1.jsonl");
  assert.match(warnings.join(), /latin1\.jsonl has bytes that are not UTF-8.*--encoding/);
  const printed = execFileSync("sh", [
    "-c",
    `"$@" query Jos "$0" -q | od -An -c`,
    latin,
    ...program(),
  ]);
  // Octal 351 is the Latin-1 byte for the é of José.
  assert.match(printed.toString(), /J {3}o {3}s 351/);
});

test("folders are searched, and an unreadable file is reported without stopping the search", async () => {
  const { lines } = await querySamples("folders", { text: "ERROR in" });
  assert.deepEqual(lines.toSorted(), ["ERROR in d", "ERROR in sub"]);
  await assert.rejects(querySamples("folders/nul.log"), /not UTF-8 text.*--encoding.*--plain/);
  assert.deepEqual(
    (await querySamples("folders/nul.log", { text: "ERROR", isPlain: true })).lines,
    ["one\0two ERROR"],
  );
  assert.deepEqual((await querySamples("folders/nonl.log", { text: "ERROR" })).lines, [
    "no newline ERROR",
  ]);
  const some = await lokits(["query", "boom", "nope.log", join(SAMPLES_DIR, "compressed/a.log")]);
  assert.deepEqual([some.code, some.stderr], [1, "warning: nope.log: no such file\n"]);
  assert.match(some.stdout, /boom\n$/);
});

const exitCode = ({ code }: CommandResult) => code;

test("query preserves line order, handles long lines and UTF-16, and sets exit codes", async () => {
  const trace = join(SAMPLES_DIR, "formats/traceback.log");
  const text = readFileSync(trace, "utf8");
  const withContext = await lokits([
    "query",
    '|= "Traceback"',
    trace,
    "-C",
    "2",
    "-q",
    "-o",
    "raw",
  ]);
  // The match is on line 3, so its context covers the first five lines.
  assert.equal(withContext.stdout, text.split("\n").slice(0, 5).join("\n").concat("\n"));
  const piped = await lokits(["query", '|~ "."', "--stdin", "-q", "-o", "raw"], { stdin: text });
  assert.equal(piped.stdout, text);
  const utf16 = join(SAMPLES_DIR, "encodings/utf16.log");
  assert.equal(exitCode(await lokits(["query", '|= "error"', utf16, "--fail-on-match"])), 1);
  await inFolder(async (cwd) => {
    writeFileSync(join(cwd, "big.log"), `${"a".repeat(18 << 20)} needle\nshort\n`);
    const found = await lokits(["query", "-c", "needle", "big.log", "--fail-on-match"], { cwd });
    assert.deepEqual([found.stdout, found.code], ["1\n", 1]);
    // A match and a read failure have different exit codes.
    const missing = ["query", "x", "nope.log"];
    assert.equal(exitCode(await lokits([...missing, "--fail-on-match"], { cwd })), 3);
    assert.equal(exitCode(await lokits([...missing, "--fail-on-empty"], { cwd })), 3);
    assert.equal(exitCode(await lokits(missing, { cwd })), 1);
  });
});
