import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder } from "../../testing/process.ts";
import { openFiles } from "./input-files.ts";

test("NUL bytes late in a text file do not make its last lines a binary file", () =>
  inFolder(async (folder) => {
    const path = join(folder, "build.log");
    // The last 64 KiB start among the lines with a NUL.
    writeFileSync(path, "text\n".repeat(1000) + "a\0b\n".repeat(20_000));
    const options = { labels: [], zone: "UTC", onReadError: assert.fail, onNote: assert.fail };
    const input = (await openFiles([path], options)).inputs[0]!;
    await input.span();
    assert.equal((await input.tail())?.isEmpty, false);
  }));
