/** Tests that terminal control sequences in log lines are displayed instead of executed. */

import assert from "node:assert/strict";
import { symlinkSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder, lokits, program } from "../testing/process.ts";
import { escapeForTerminal } from "./terminal-escape.ts";

const CASES: Record<string, [text: string, shown: string]> = {
  "a sequence that sets the window title": [
    "\x1b]0;new title\x07 hello\n",
    "^[]0;new title^G hello\n",
  ],
  "a sequence that clears the screen": ["\x1b[2J\x1b[Hgone", "^[[2J^[[Hgone"],
  "a carriage return that would overwrite the line": ["bad\rfine", "bad^Mfine"],
  "single control characters": ["\x9b2J \x7f \x08", "\\u009b2J ^? ^H"],
  "bidirectional overrides": ["a\u202eb\u2066", "a\\u202eb\\u2066"],
  "a truncated colour sequence": ["\x1b[31", "^[[31"],
  "colours, tabs and line endings by keeping them": [
    "\x1b[1;31mred\x1b[0m\x1b[m\t\r\n",
    "\x1b[1;31mred\x1b[0m\x1b[m\t\r\n",
  ],
  "non-ASCII text by keeping it": ["größe 서울 שלום 👩‍💻", "größe 서울 שלום 👩‍💻"],
};

for (const [name, [text, shown]] of Object.entries(CASES))
  test(`escapeForTerminal() handles ${name}`, () => assert.equal(escapeForTerminal(text), shown));

test("query escapes control sequences on a terminal, except with -o raw", async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "a.log"), "\x1b]0;title\x07 \x1b[32mhello\x1b[0m\n");
    assert.doesNotMatch(await queryOnTerminal(cwd), /\x1b\]|\x07/);
    assert.match(
      await queryOnTerminal(cwd, "-o", "default"),
      /\^\[\]0;title\^G \x1b\[32mhello\x1b\[0m/,
    );
    assert.match(
      await queryOnTerminal(cwd, "-o", "raw"),
      /^\x1b\]0;title\x07 \x1b\[32mhello\x1b\[0m/,
    );
  });
});

async function queryOnTerminal(cwd: string, ...flags: string[]): Promise<string> {
  const decoder = new TextDecoder();
  let shown = "";
  const child = Bun.spawn([...program(), "query", '|= "hello"', "a.log", "-q", ...flags], {
    cwd,
    terminal: { data: (_, bytes) => void (shown += decoder.decode(bytes)) },
  });
  assert.equal(await child.exited, 0);
  return shown;
}

test("a file name in a warning cannot control the terminal", () =>
  inFolder(async (cwd) => {
    writeFileSync(`${cwd}/a`, "x\n");
    // A dangling link causes a warning that quotes its name.
    symlinkSync("none", `${cwd}/l\x1b]0;T\x07`);
    const { stderr } = await lokits(["query", "x", "."], { cwd });
    assert.ok(stderr.includes("l^[]0;T^G") && !stderr.includes("\x1b"), stderr);
  }));
