/** Tests that time, and not the position in a file, decides what comes first. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import {
  EXPORT_WRITERS,
  generateEvents,
} from "../../../core/analysis/logfile/records/testing/generated-exports.ts";
import { Random } from "../../../core/sim/random.ts";
import { searchTexts, summarizeText } from "../../testing/log-texts.ts";
import { inFolder, lokits } from "../../testing/process.ts";

const at = (minute: number) => `2025-06-03T09:${minute}:00Z`;
const NEWEST_FIRST = `time,message\n${at(34)},"ERROR e4\n"\n${at(31)},ERROR e3\n${at(31)},ERROR e2\n${at(30)},e1`;
const listEvents = (text: string) => text.match(/\be\d\b/g)?.join(" ");

async function search(...args: Parameters<typeof searchTexts>) {
  const { entries } = await searchTexts(...args);
  return listEvents(entries.map(({ line }) => line).join("\n"));
}

test("the first error is the earliest, with its own line number and the lines before it", async () => {
  const { line, before } = (await summarizeText(NEWEST_FIRST)).cause!.excerpt;
  assert.deepEqual([line.text, line.number, before[0]?.text], ["ERROR e2", 5, "e1"]);
  const concatenated = [40, 41, 42, 30, 31].map((minute) => `${at(minute)} ERROR ${minute}`);
  assert.equal((await summarizeText(concatenated.join("\n"))).cause!.excerpt.line.text, "ERROR 30");
});

test("merges, limits and context follow time, and a plain search of one file its lines", async () => {
  const isLast = true;
  assert.equal(await search([NEWEST_FIRST, `${at(32)} e9`], "2025", { isLast }), "e1 e2 e3 e9 e4");
  assert.equal(await search([NEWEST_FIRST], "2025", { isLast, limit: 2 }), "e3 e4");
  assert.equal(
    await search([NEWEST_FIRST], "e2", { isLast, around: { before: 1, after: 0 } }),
    "e1 e2",
  );
  assert.equal(await search([NEWEST_FIRST], "2025", { isLast }), "e4 e3 e2 e1");
});

test("a stack trace stays below its line in a log that is newest first", async () => {
  const { entries } = await searchTexts(
    [`${at(32)} e\n  e\n  e\n${at(31)} e\n${at(30)} e\n  e`],
    "e",
  );
  assert.deepEqual(
    entries.map(({ number }) => number),
    [5, 6, 4, 1, 2, 3],
  );
});

test("every export gives the same entries in either order", async () => {
  const random = new Random(1);
  for (const [name, write] of Object.entries(EXPORT_WRITERS)) {
    // Its columns change from line to line, so its lines cannot be moved.
    if (name === "W3C access log") continue;
    const events = generateEvents(random);
    const { entries } = await searchTexts([write(events.toReversed(), random)], "status>0");
    assert.deepEqual(
      entries.map(({ ms }) => ms),
      events.map(({ ms }) => ms),
      name,
    );
  }
});

test("dates that a build printed do not reorder its log", async () => {
  const { entries } = await searchTexts([`e\n${at(32)} e\ne\n${at(31)} e\ne\n`], "e");
  assert.deepEqual(
    entries.map(({ number }) => number),
    [1, 2, 3, 4, 5],
  );
});

test("a merge names the file that keeps it out of order", async () => {
  const log = (...minutes: number[]) => minutes.map((minute) => `${at(minute)} e`).join("\n");
  const { notes } = await searchTexts([log(35), log(40, 41, 42, 30, 31)], "e");
  assert.match(notes.join("\n"), /^\S+1\.log is not in order of time.*$/);
  assert.deepEqual((await searchTexts([log(35), log(30, 40)], "e")).notes, []);
});

test("ingest keeps the order of simultaneous records that are listed newest first", () =>
  inFolder(async (folder) => {
    const store = ["--store", join(folder, "bucket")];
    await lokits(["ingest", "--label", "a=b", ...store], { stdin: NEWEST_FIRST });
    const { stdout } = await lokits(["query", '{a="b"}', "--forward", "-oraw", ...store]);
    assert.equal(listEvents(stdout), "e1 e2 e3 e4");
  }));

test("a merge leaves out the header of a CSV file, which has no place in time", async () => {
  const readFirst = async (...texts: string[]) => (await searchTexts(texts, "-absent")).entries[0]!;
  assert.equal((await readFirst(NEWEST_FIRST)).line, "time,message");
  const { line, number } = await readFirst(NEWEST_FIRST, `${at(32)} e9`);
  assert.deepEqual([line, number], [`${at(30)},e1`, 6]);
});
