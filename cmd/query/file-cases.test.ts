/** Files as people have them: what each line's time is, what is read of packed and foreign ones, what is said. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { unpack } from "../../fixtures/unpack.ts";
import { type Finished, inFolder, lokits, program } from "../testing/process.ts";
import { queryPlainFiles } from "./file-query.ts";
import { openFiles } from "./plain-files.ts";
import { queryOfText } from "./search-text.ts";
import type { UserQuery } from "./user-query.ts";

const FILES = unpack("files/samples.tar.gz");
const WORDS = { isFixed: false, ignoresCase: false, wholeWords: false, isInverted: false };
const ALL: UserQuery = {
  ...{ text: "", start: undefined, end: undefined, at: undefined, step: undefined },
  ...{ interval: 0n, limit: Number.POSITIVE_INFINITY, batch: 1000, direction: "forward" },
  ...{ isLast: true, around: undefined, explain: undefined },
};

/** The lines of files with their times, and what is said of them. */
async function given(
  names: string | readonly string[],
  { text = "{}", zone = "UTC", ...more }: Partial<UserQuery> & { zone?: string } = {},
): Promise<{ lines: string[]; times: string[]; troubles: string[] }> {
  const troubles: string[] = [];
  const files = await openFiles(
    [names].flat().map((name) => join(FILES, name)),
    {
      labels: [],
      zone,
      onTrouble: (text) => troubles.push(text),
      onRemark: (text) => troubles.push(text),
    },
  );
  const query = queryOfText(text, '{filename=~".+"}', WORDS);
  const options = { zone, numbered: false, onRemark: () => {} };
  const response = await queryPlainFiles({ ...ALL, ...more, text: query }, files, options);
  const [lines, times]: [string[], string[]] = [[], []];
  for await (const batch of response.kind === "lines" ? response.lines : []) {
    for (const { line, time } of batch) {
      lines.push(line);
      times.push(new Date(Number(time / 1_000_000n)).toISOString().slice(5, -1));
    }
  }
  return { lines, times, troubles };
}

test("each line has its own time, in whatever form", async () => {
  const f = async (name: string, ...times: string[]) =>
    assert.deepEqual((await given(name)).times, times, name);
  const seconds = (...all: string[]) => all.map((second) => `10-28T03:00:${second}`);
  await f("formats/access.log", ...["01", "05", "09"].map((at) => `10-28T01:00:${at}.000`));
  const precise = seconds("01.123", "02.456", "03.789");
  await f("formats/app.jsonl", ...precise);
  await f("formats/app.logfmt.log", ...precise);
  await f("formats/docker-json.log", ...seconds("01.123", "02.223", "03.323"));
  await f("formats/events.csv", ...seconds("01.000", "01.000", "02.000", "03.000"));
  await f("formats/java.log", precise[0]!, ...new Array<string>(6).fill(precise[1]!), precise[2]!);
  await f("formats/journal.json", ...seconds("01.123", "02.123", "03.123"));
  const minutes = ["00:01", "00:07", "01:12", "02:00"].map((at) => `10-28T03:${at}.000`);
  await f("formats/syslog.log", ...minutes);
  await f("ingest-times/expiry.log", ...seconds("01.000", "02.000", "03.000"));
  await f("ingest-times/expiry.jsonl", ...seconds("01.000", "02.000", "03.500"));
  await f("ingest-times/epoch.jsonl", ...seconds("03.500", "03.500", "03.000"));
  await f("ingest-times/pino.jsonl", ...seconds("03.500"));
  await f("ingest-times/zap.jsonl", ...seconds("03.500"));
  const local = await given("ingest-times/local.log", { zone: "Europe/Berlin" });
  assert.deepEqual(
    local.times.slice(0, 3),
    ["01.000", "02.000", "03.000"].map((at) => `10-28T01:00:${at}`),
  );
});

test("files and their rotated parts are one run; bounds go by the times of lines", async () => {
  const names = ["app.log", "app.log.1", "app.log.2.gz", "other.log"].map(
    (name) => `order/${name}`,
  );
  const all = await given(names);
  assert.equal(all.lines.length, 8);
  assert.deepEqual(all.times, all.times.toSorted());
  const at = (hour: number) => BigInt(Date.UTC(2026, 11, 18, hour)) * 1_000_000n;
  const some = await given(names, { start: at(11), end: at(12) });
  assert.deepEqual(some.times, ["12-18T11:00:00.000", "12-18T11:30:00.000"]);
  const last = await given(names, { limit: 2 });
  assert.deepEqual(last.times, ["12-18T14:00:00.000", "12-18T14:45:00.000"]);
});

test("what is packed is read by its content, and a cut file gives its lines", async () => {
  const line = "2023-10-28T03:00:01Z ERROR boom";
  for (const name of [
    ...[
      "a.log",
      "a.log.gz",
      "a.log.bz2",
      "a.log.xz",
      "a.log.zst",
      "a.zip",
      "logs.tgz",
      "app.log.1",
    ],
  ]) {
    assert.deepEqual((await given(`compressed/${name}`)).lines, [line], name);
    const stdin = readFileSync(join(FILES, "compressed", name));
    const piped = await lokits(["query", "boom"], { stdin });
    assert.equal(piped.stdout, `${line}\n`, `${name} through a pipe: ${piped.stderr}`);
  }
  assert.deepEqual((await given("compressed/multi.log.gz")).lines, [line, line]);
  const cut = await given("compressed/trunc.log.gz");
  assert.deepEqual(cut.lines, ["202"]);
  assert.match(cut.troubles.join(), /compressed\/trunc\.log\.gz is cut short or damaged/);
});

test("UTF-16 and byte order marks are read, other bytes stay", async () => {
  for (const name of ["encodings/powershell.log", "encodings/powershell-be.log"]) {
    const { lines, times } = await given(name, { text: "ERROR" });
    assert.deepEqual(
      [lines, times],
      [["2023-10-28T03:00:02Z ERROR login failed"], ["10-28T03:00:02.000"]],
    );
  }
  assert.equal(
    (await given("encodings/bom.jsonl", { text: '|~ "^{" | json | level="error"' })).lines.length,
    2,
  );
  assert.deepEqual((await given("encodings/crlf.log")).lines, ["a", "b"]);
  const latin = join(FILES, "encodings/latin1.jsonl");
  const { troubles } = await given("encodings/latin1.jsonl");
  assert.match(troubles.join(), /latin1\.jsonl is in an old code page/);
  const printed = execFileSync("sh", [
    "-c",
    `"$@" query Jos "$0" -q | od -An -c`,
    latin,
    ...program(),
  ]);
  assert.match(printed.toString(), /J {3}o {3}s 351/);
});

test("folders are searched; what cannot be read is named and the rest goes on", async () => {
  const { lines } = await given("folders", { text: "ERROR in" });
  assert.deepEqual(lines.toSorted(), ["ERROR in d", "ERROR in sub"]);
  assert.deepEqual((await given("folders/nul.log", { text: "ERROR" })).lines, ["one\0two ERROR"]);
  assert.deepEqual((await given("folders/nonl.log", { text: "ERROR" })).lines, [
    "no newline ERROR",
  ]);
  const some = await lokits(["query", "boom", "nope.log", join(FILES, "compressed/a.log")]);
  assert.deepEqual([some.code, some.stderr], [1, "warning: nope.log: no such file\n"]);
  assert.match(some.stdout, /boom\n$/);
});

const codeOf = ({ code }: Finished) => code;

test("cases of reading: order, long lines, UTF-16, exit codes", async () => {
  const trace = join(FILES, "formats/traceback.log");
  const text = readFileSync(trace, "utf8");
  const around = await lokits(["query", '|= "Traceback"', trace, "-C", "2", "-q", "-o", "raw"]);
  assert.equal(around.stdout, text.split("\n").slice(0, 5).join("\n").concat("\n"));
  const piped = await lokits(["query", '|~ "."', "--stdin", "-q", "-o", "raw"], { stdin: text });
  assert.equal(piped.stdout, text);
  const utf16 = join(FILES, "encodings/utf16.log");
  assert.equal(codeOf(await lokits(["query", '|= "error"', utf16, "--fail-on-match"])), 1);
  await inFolder(async (cwd) => {
    writeFileSync(join(cwd, "big.log"), `${"a".repeat(18 << 20)} needle\nshort\n`);
    const found = await lokits(["query", "-c", "needle", "big.log", "--fail-on-match"], { cwd });
    assert.deepEqual([found.stdout, found.code], ["1\n", 1]);
    // "Found" and "could not look" are two things.
    const missing = ["query", "x", "nope.log"];
    assert.equal(codeOf(await lokits([...missing, "--fail-on-match"], { cwd })), 3);
    assert.equal(codeOf(await lokits([...missing, "--fail-on-empty"], { cwd })), 3);
    assert.equal(codeOf(await lokits(missing, { cwd })), 1);
  });
});
