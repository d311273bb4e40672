/** Tests the `^^^` marker that points at a syntax error in a query. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lineWithCarets } from "./carets.ts";

/** Underlines the first occurrence of `part`. */
function underline(text: string, part: string, columns = 80): string {
  const start = text.indexOf(part);
  return lineWithCarets(text, { start, end: start + part.length }, columns).join("\n");
}

test("lineWithCarets() puts carets below the marked range", () => {
  assert.equal(underline("| jsn | a", "jsn"), "| jsn | a\n  ^^^");
  assert.equal(lineWithCarets("{a", { start: 2, end: 3 }, 80).join("\n"), "{a\n  ^");
});

test("lineWithCarets() uses display widths for wide, combining and hidden characters and tabs", () => {
  assert.equal(underline('"서울" x', "x"), '"서울" x\n       ^');
  assert.equal(underline("e\u0301 x", "x"), "e\u0301 x\n  ^");
  assert.equal(underline("😀 x", "x"), "😀 x\n   ^");
  assert.equal(underline("\ta\tx", "x"), " a x\n   ^");
  assert.equal(underline("|\u200b json", "\u200b"), "|· json\n ^");
  assert.equal(underline("a\u001b[31m", "\u001b"), "a·[31m\n ^");
});

test("lineWithCarets() picks the affected line and truncates it around the position", () => {
  assert.equal(underline('{a="b"}\n  | jsn\n  | b', "jsn"), "  | jsn\n    ^^^");
  const long = `${"x".repeat(100)} here ${"y".repeat(100)}`;
  const [line, carets] = underline(long, "here", 40).split("\n") as [string, string];
  assert.equal(line.length, 40);
  assert.match(line, /^…x+ here y+…$/);
  assert.equal(carets, `${" ".repeat(line.indexOf("here"))}^^^^`);
});
