/**
 * Tests line search in index segments against a naive search. A search returns the rows that
 * certainly match and those that possibly match; it is exact if the two sets are equal.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { Random } from "../../sim/random.ts";
import { binaryText, createCheckedSearch, listRows } from "./testing/compare.ts";
import { BASE62, HEX, LOWER, randomText, randomUuid, times } from "./testing/random-text.ts";
import { access, GROUP_BUILDERS, indexChunks, toEntries } from "./testing/segments.ts";

const PIECES = [
  "error",
  "Error",
  "dead",
  "BEEF",
  "a",
  "task",
  "ta\u017f\u212a",
  "größe",
  " ",
  " ",
  " ",
  "-",
  "=",
  ".",
  "\n",
  "1",
  "42",
  '":"',
  "_",
];

const LINE_GENERATORS: Record<string, (random: Random, row: number) => string> = {
  "few words": (random) => randomText(random, PIECES, random.int(0, 12)),
  punctuation: (random) => randomText(random, 'ax  ==1"-', random.int(0, 14)),
  // The word changes every 32 rows. The first eight pieces are the words.
  "runs of rows": (random, row) =>
    `${PIECES[(row >> 5) % 8]}${random.chance(0.02) ? "" : ", steady state"}`,
  ids: (random) => {
    const id = random.pick([
      randomUuid(random),
      randomText(random, BASE62, random.int(6, 30)),
      randomText(random, HEX, 32),
    ]);
    return `request served by upstream, ${random.pick(PIECES)}${id}${randomText(random, PIECES, 3)}`;
  },
  addresses: (random, row) =>
    `connection closed by peer 10.${row >> 6}.17.${random.int(98, 102)} user_${row >> 4}0x`,
  "free text": (random) => times(14, () => random.pick(PIECES.slice(0, 8))).join(" "),
  "random words": (random) =>
    `${randomText(random, PIECES, 4)} ${times(5, () => randomText(random, LOWER, random.int(3, 8))).join(" ")}${"#".repeat(60)}`,
  blobs: (random) => randomText(random, BASE62, 90) + randomText(random, PIECES, 4),
};

/**
 * Indexes the lines. The returned `search(literal, ignoreCase)` asserts that the result agrees with
 * a naive search, and returns the row counts.
 */
async function indexLines(lines: readonly string[]) {
  const entries = toEntries(lines);
  const indexed = await indexChunks([entries]);
  return { ...indexed, search: createCheckedSearch(indexed.group, entries) };
}

for (const [name, makeLine] of Object.entries(LINE_GENERATORS)) {
  for (const [kind, buildGroup] of Object.entries(GROUP_BUILDERS)) {
    test(`searchLines agrees with a naive search: ${name}, ${kind}`, async () => {
      for (let seed = 0; seed < rounds(1); seed++) {
        const random = new Random(seed);
        const lines = times(1000, (row) => makeLine(random, row));
        const entries = toEntries(lines);
        const search = createCheckedSearch(await buildGroup([entries]), entries);
        // When case is ignored, this must also match the piece spelled with the long s and the
        // Kelvin sign.
        await search("task", true);
        for (let round = 0; round < 100; round++) {
          // With one character per byte, a slice may start or end inside a UTF-8 sequence.
          const line = binaryText(random.pick(lines) || "x");
          const start = random.int(0, line.length);
          const literal = line.slice(start, start + random.int(1, random.pick([6, 16, 50])));
          await search(literal);
          if (!/[\x80-\xff]/.test(literal)) await search(literal, true);
        }
      }
    });
  }
}

test("searches for words, parts of words and phrases are exact", async () => {
  const random = new Random(1);
  const messages = [
    "Connection refused",
    "connection reset",
    "refused connection",
    "level=error app=db",
    "level=info error=db",
    '{"level":"error","at":"a.Main"}',
  ];
  const { search } = await indexLines(
    times(300, () => `${random.pick(messages)} (${randomUuid(random)})`),
  );
  for (const literal of [
    "connection",
    "fuse",
    "ion refused",
    "t",
    "absent",
    "level=error",
    "info error",
    '"level":"error"',
    ".Main",
  ]) {
    for (const ignoreCase of [false, true]) {
      const { certain, possible } = await search(literal, ignoreCase);
      assert.equal(certain, possible, literal);
    }
  }
});

test("searching for an ID selects one block of 50 rows, or none if the ID is absent", async () => {
  const random = new Random(2);
  const ids = times(1500, (row) =>
    row % 2 === 0 ? randomUuid(random) : randomText(random, HEX, 32),
  );
  const { search, source } = await indexLines(
    ids.map((id) => `finished processing the request ${id}`),
  );
  source.reads.length = 0;
  assert.equal((await search(ids[700]!)).possible, 50);
  // `reads` holds the size of each read, so the search took one small read.
  assert.ok(source.reads.length === 1 && source.reads[0]! < 2000);
  // Try every 12-character part of a 32-character ID. Twelve is the shortest that always contains a
  // key.
  for (let start = 0; start <= 20; start++) {
    assert.equal((await search(ids[701]!.slice(start, start + 12))).possible, 50);
    assert.equal((await search(randomText(random, HEX, 12))).possible, 0);
  }
});

test("IP addresses are indexed in blocks that have few distinct ones", async () => {
  const random = new Random(3);
  const { search } = await indexLines(
    times(1000, (row) => LINE_GENERATORS["addresses"]!(random, row)),
  );
  // The addresses 10.3.x.x are in rows 192 to 255, which touch three blocks of 50 rows.
  assert.ok((await search("10.3.17.100")).possible <= 150);
  assert.equal((await search("192.168.0.1")).possible, 0);
});

test("random text keeps the index small, and searches for common words stay exact", async () => {
  const random = new Random(4);
  const lines = times(
    3000,
    (row) =>
      `${row % 9 === 0 ? "unavailable" : "ok"}, ${randomText(random, BASE62, 22)} ${"#".repeat(100)}`,
  );
  const { search, built } = await indexLines(lines);
  // Every ninth of the 3,000 rows matches.
  assert.deepEqual(await search("unavailable"), { certain: 334, matching: 334, possible: 334 });
  assert.equal((await search("exception")).possible, 0);
  assert.ok(built.bytes.length < lines.join("").length / 5);
});

test("a chunk with too many distinct terms drops the words of its last rows, and loses no match", async () => {
  const random = new Random(5);
  const word = () => randomText(random, LOWER, 4);
  const lines = times(3000, (row) => {
    const phrases = times(100, () => `${word()} ${word()}`);
    return `${row % 1000 === 999 ? "unavailable" : "ok"}1${phrases.join("1")}`;
  });
  const { search } = await indexLines(lines);
  const { certain, matching } = await search("unavailable");
  assert.equal(matching, 3);
  assert.ok(certain < 3);
  for (const row of [0, 1500, 2999])
    for (const size of [4, 9, 30]) assert.ok((await search(lines[row]!.slice(-size))).matching > 0);
});

test("escapedRows() returns the rows with a Unicode escape for a label name character", async () => {
  // The first three lines escape "A", ":" and "-". The next two escape "<" and "é", and the last
  // two are not valid escapes.
  const { group } = await indexLines([
    "\\u0041",
    "x\\u003A",
    "\\u002d\\n",
    "\\u003c",
    "\\u00e9",
    "u0041",
    "\\u004",
  ]);
  assert.deepEqual(listRows(await group.escapedRows(access), group.rows), [0, 1, 2]);
});
