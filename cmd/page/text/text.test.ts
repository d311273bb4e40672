import assert from "node:assert/strict";
import { test } from "node:test";
import { ansiSpans } from "./ansi.ts";
import { csvRow } from "./file-formats.ts";
import { levelOf } from "./level.ts";
import { shownShort } from "./marks.ts";

test("ansiSpans() reads colours of all three kinds, and hides nothing", () => {
  for (const [codes, classes] of [
    ["1;31", "a-red a-bold"],
    ["92", "a-green"],
    ["38;5;21", "a-blue"],
    ["38;2;250;200;0", "a-yellow"],
    ["48;2;1;31;4", ""],
    ["8;30;40", ""],
    ["31;39", ""],
    ["38", ""],
  ] as const) {
    assert.deepEqual(
      ansiSpans(`\x1b[${codes}ma\x1b[m\x1b[2J`),
      [
        { text: "a", classes },
        { text: "\x1b[2J", classes: "" },
      ],
      codes,
    );
  }
});

test("levelOf() believes labels, then fields, then words", () => {
  assert.equal(levelOf("level=info", { detected_level: "fatal" }), "error");
  assert.equal(levelOf('error gone level="debug"'), "debug");
  assert.equal(levelOf("[WARNING] low"), "warn");
  assert.equal(levelOf("\x1b[31mERROR\x1b[0m low"), "error");
  assert.equal(levelOf("terrors"), "none");
});

test("shownShort() cuts no character in two", () => {
  assert.equal(shownShort("a😀b", 2), "a😀…");
});

test("csvRow() quotes, and gives a spreadsheet no formula", () => {
  assert.equal(csvRow(["x;=1+1;y", 'a\n@b;"+c']), `"x;'=1+1;y","a\n'@b;'""+c"\r\n`);
  assert.equal(csvRow(['a"b', "c\nd", "=1+1", "-2"]), `"a""b","c\nd",'=1+1,-2\r\n`);
});
