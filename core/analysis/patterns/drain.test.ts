/** Tests how lines are clustered, and that a pattern matches every line of its cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { utf8 } from "../../lib/bytes/text.ts";
import { PatternFilter } from "../../logql/stages/pattern-filter.ts";
import type { Cluster } from "./cluster.ts";
import { Drain } from "./drain.ts";
import { Tokens } from "./tokens.ts";

const tokens = new Tokens();

function add(drain: Drain, line: string | Uint8Array): Cluster {
  // Embed the line in a larger buffer, as in a push.
  const bytes = typeof line === "string" ? utf8(line) : line;
  const text = new Uint8Array(bytes.length + 20).fill(0x61);
  text.set(bytes, 10);
  const bounds = { start: 10, end: 10 + bytes.length };
  tokens.read(text, bounds.start, bounds.end);
  return drain.add(tokens, text, bounds).cluster;
}

/** The patterns of lines, in the order of their first line. */
function detectPatterns(lines: readonly string[]): string[] {
  const drain = new Drain({ maxBuckets: 10 });
  const clusters = lines.map((line) => add(drain, line));
  assert.equal(drain.count, new Set(clusters).size);
  for (const [index, { pattern }] of clusters.entries()) {
    assert.ok(matches(pattern, utf8(lines[index]!)), `${pattern} does not find ${lines[index]}`);
  }
  return [...new Set(clusters)].map(({ pattern }) => pattern);
}

function matches(pattern: string, line: Uint8Array): boolean {
  return new PatternFilter(pattern).test(line, 0, line.length);
}

test("tokens that differ between lines become wildcards", () => {
  assert.deepEqual(
    detectPatterns(["user ann logged in", "user bob logged in", "user eve logged in"]),
    ["user <_> logged in"],
  );
  assert.deepEqual(detectPatterns(["took 15ms", "took 3s"]), ["took <_>"]);
  assert.deepEqual(detectPatterns(["a line that stays", "a line that stays"]), [
    "a line that stays",
  ]);
});

test("dissimilar lines get separate patterns", () => {
  assert.deepEqual(
    detectPatterns([
      "connection to db refused",
      "opened file for writing",
      "shutting down now please",
    ]),
    ["connection to db refused", "opened file for writing", "shutting down now please"],
  );
  // These lines share only one word, which is below the similarity threshold.
  assert.deepEqual(detectPatterns(["job a b c d", "job e f g h"]).length, 2);
});

test("numbers and IDs become wildcards even in a single line", () => {
  assert.deepEqual(detectPatterns(["code=200 size=-5.5 id=c0ffee0123456789abcd word=http2x"]), [
    "code=<_> size=<_> id=<_> word=http2x",
  ]);
});

test("logfmt, JSON and access log lines get separate patterns", () => {
  const patterns = detectPatterns([
    'level=info msg="GET /cart" took=12ms',
    'level=info msg="PUT /pay" took=1ms',
    '{"level":"info","took":12}',
    '{"level":"info","took":7}',
    '10.0.0.1 - - [28/Oct/2023:06:00:43 +0000] "GET /a HTTP/1.1" 200 55',
    '10.0.0.2 - - [29/Oct/2023:07:10:40 +0000] "GET /b HTTP/1.1" 404 7',
  ]);
  assert.deepEqual(patterns, [
    'level=info msg="GET /cart" took=<_>',
    'level=info msg="PUT /pay" took=<_>',
    '{"level":"info","took":<_>}',
    '<_> - - [<_>:<_>:<_>:<_> <_>] "GET <_> HTTP/1.1" <_> <_>',
  ]);
});

test("tokens that look like captures or contain invalid UTF-8 become wildcards", () => {
  assert.deepEqual(detectPatterns(["open <html> tag", "a <_> b", "x <y z> w"]), [
    "open <_> tag",
    "a <_> b",
    "x <y z> w",
  ]);
  const drain = new Drain({ maxBuckets: 10 });
  // The line is "a", two invalid bytes and "b", separated by spaces.
  const line = Uint8Array.of(0x61, 0x20, 0xff, 0xfe, 0x20, 0x62);
  const { pattern } = add(drain, line);
  assert.equal(pattern, "a <_> b");
  assert.ok(matches(pattern, line));
});

test("the pattern of a line over the token limit ends in a wildcard", () => {
  // The token limit is 64.
  const long = Array.from({ length: 200 }, (_, index) => `w${"x".repeat(index % 5)}`);
  const [pattern, ...others] = detectPatterns([
    long.join(" "),
    [...long.slice(0, 64), "and", "more"].join(" "),
  ]);
  assert.deepEqual(others, []);
  assert.ok(pattern!.endsWith("<_>"));
  assert.equal(detectPatterns([long.slice(0, 64).join(" ")])[0], long.slice(0, 64).join(" "));
});

test("the children of a node and the clusters of a leaf are bounded", () => {
  const words = Array.from({ length: 3000 }, (_, index) => {
    // Spells a number as a three-character word, because digits would become wildcards.
    const name = (n: number) =>
      String.fromCharCode(97 + (n % 26), 97 + (Math.floor(n / 26) % 26), 97 + Math.floor(n / 676));
    return `${name(index)} ${name(index * 7)} ${name(index * 11)} ${name(index * 13)}`;
  });
  const patterns = detectPatterns(words);
  // A node has 32 branches and a fallback, and a leaf holds 16 clusters. The upper bound is loose.
  assert.ok(patterns.length < 33 * 33);
  assert.ok(patterns.length > 16);
});

const WORD = fc.constantFrom(
  "a",
  "b",
  "ab",
  "err",
  "<x>",
  "<_>",
  "<",
  ">",
  "1",
  "22",
  "ü",
  "",
  "x=y",
);
const GAP = fc.constantFrom(" ", "  ", "=", '="', '" ', ", ", ":", "[", "] ", "\t", "");
const LINE = fc
  .array(fc.tuple(WORD, GAP), { maxLength: 12 })
  .map((parts) => parts.flat().join(""))
  .filter((line) => line !== "");

test("a pattern matches every line of its cluster", async () => {
  await fc.assert(
    fc.property(fc.array(LINE, { minLength: 1, maxLength: 60 }), (lines) => {
      // The assertions are in `detectPatterns`.
      detectPatterns(lines);
    }),
    { seed: 41, numRuns: 400 },
  );
});

test("a pattern matches every line of its cluster for arbitrary bytes", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ minLength: 1, maxLength: 12 }), { maxLength: 30 }),
      // The bytes are a space, `<`, `>`, `_`, `a`, the two bytes of `ü`, and a newline.
      fc.array(fc.constantFrom(0x20, 0x3c, 0x3e, 0x5f, 0x61, 0xc3, 0xbc, 0x0a), { minLength: 1 }),
      (lines, specialBytes) => {
        const drain = new Drain({ maxBuckets: 10 });
        const all = [...lines, Uint8Array.from(specialBytes)];
        const clusters = all.map((line) => add(drain, line));
        for (const [index, line] of all.entries()) {
          assert.ok(
            matches(clusters[index]!.pattern, line),
            `${clusters[index]!.pattern}: ${line}`,
          );
        }
      },
    ),
    { seed: 42, numRuns: 500 },
  );
});
