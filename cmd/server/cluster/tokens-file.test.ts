/** Tests the file that keeps a member's ring tokens. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { inFolder } from "../../testing/process.ts";
import { openTokensFile } from "./tokens-file.ts";

test("rings that share a tokens file can write it at the same time", () =>
  inFolder(async (folder) => {
    const open = () => openTokensFile(`${folder}/tokens`, NOOP_LOGGER);
    await Promise.all([1, 2, 3, 4].map((token) => open().write([token])));
    assert.deepEqual(await open().read(), [4]);
  }));
