/** Tests searches of logs that are larger than a read buffer, and so are searched in parts. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder, lokits } from "../../testing/process.ts";

const PLAIN = "error: disk 1";
const COLOURED = "\x1b[31merror\x1b[0m: disk 2";
/** Longer than a read buffer, so that the matches are in different parts. */
const FILLER = `${"x".repeat(1 << 21)}\nok`;
const LOG = `${[PLAIN, FILLER, COLOURED, FILLER, PLAIN].join("\n")}\n`;

test("a large log gives the same match counts from a file as from a pipe", () =>
  inFolder(async (cwd) => {
    const lines = Array.from(
      { length: 150_000 },
      (_, index) => `n=${index} took=${index % 1000}ms`,
    );
    const log = lines.join("\r\n");
    writeFileSync(join(cwd, "a.log"), log);
    // Both searches match durations of 500 to 999 ms, which is half of the lines.
    for (const search of [["-E", "took=[5-9]\\d\\dms"], ["| logfmt | took >= 500ms"]]) {
      assert.equal((await lokits(["query", "-c", ...search, "a.log"], { cwd })).stdout, "75000\n");
      assert.equal((await lokits(["query", "-c", ...search], { stdin: log })).stdout, "75000\n");
    }
  }));

test("a search switches between plain and coloured parts of a file or pipe", () =>
  inFolder(async (cwd) => {
    writeFileSync(join(cwd, "a.log"), LOG);
    const search = ["query", "-E", "error: disk [0-9]"];
    const piped = await lokits(search, { stdin: LOG });
    assert.equal(piped.stdout, `${PLAIN}\n${COLOURED}\n${PLAIN}\n`);
    const withContext = await lokits([...search, "-n", "-B", "1", "a.log"], { cwd });
    assert.equal(withContext.stdout, `1:${PLAIN}\n--\n3-ok\n4:${COLOURED}\n--\n6-ok\n7:${PLAIN}\n`);
  }));
