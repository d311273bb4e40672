/** Tests which text encodings readTextFile() accepts for configuration files. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder } from "../testing/process.ts";
import { readTextFile } from "./text-file.ts";

const TEXT = "auth_enabled: false # für alle\n";

function utf16(text: string, order: "little" | "big"): Uint8Array {
  const bytes = Buffer.from(`\ufeff${text}`, "utf16le");
  return order === "little" ? bytes : bytes.swap16();
}

const VALID_ENCODINGS: Readonly<Record<string, Uint8Array>> = {
  "UTF-8": Buffer.from(TEXT),
  "UTF-8 with a byte order mark": Buffer.from(`\ufeff${TEXT}`),
  "little-endian UTF-16": utf16(TEXT, "little"),
  "big-endian UTF-16": utf16(TEXT, "big"),
};

for (const [name, bytes] of Object.entries(VALID_ENCODINGS)) {
  test(`readTextFile() reads ${name}`, async () => {
    await inFolder(async (folder) => {
      const file = join(folder, "c.yaml");
      await writeFile(file, bytes);
      assert.equal(await readTextFile(file), TEXT);
    });
  });
}

const INVALID: Readonly<Record<string, [Uint8Array, RegExp]>> = {
  "Latin-1": [Buffer.from(`a: b\n${TEXT}`, "latin1"), /line 2: invalid UTF-8/],
  "UTF-16 without a byte order mark": [Buffer.from("a: b\n", "utf16le"), /line 1: invalid UTF-8/],
  "UTF-16 that ends in the middle of a character": [
    utf16(TEXT, "little").subarray(0, -1),
    /invalid UTF-16/,
  ],
};

for (const [name, [bytes, message]] of Object.entries(INVALID)) {
  test(`readTextFile() rejects ${name}`, async () => {
    await inFolder(async (folder) => {
      const file = join(folder, "c.yaml");
      await writeFile(file, bytes);
      await assert.rejects(readTextFile(file), message);
    });
  });
}
