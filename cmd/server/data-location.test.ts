/**
 * Tests where a server without a configuration file keeps chunks and rules. In the cases below,
 * "old" is the default data directory and "new" is the directory set with `-common.path-prefix`.
 */
import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder } from "../testing/process.ts";
import { loadSettings } from "./config.ts";
import { locateData } from "./data-location.ts";

test("-common.path-prefix moves everything that a default server stores", async () => {
  await inFolder(async (folder) => {
    const { loaded } = await loadSettings([`-common.path-prefix=${folder}/`, "-verify-config"]);
    assert.equal(loaded.config.text("storage_config.filesystem.directory"), `${folder}/chunks`);
    assert.equal(loaded.config.text("ruler.storage.local.directory"), `${folder}/rules`);
    assert.doesNotMatch(loaded.text("all"), /lokits-data/);
  });
});

const OLD_DATA = ["old/chunks/index", "old/rules/fake"];
for (const [title, directories, expected, warning] of [
  ["a new installation", [], "new", /^$/],
  ["only the WAL was moved", [...OLD_DATA, "new/wal"], "old", /still kept/],
  [
    "the WAL was moved after a first start",
    [...OLD_DATA, "old/wal", "new/wal"],
    "old",
    /still kept/,
  ],
  ["the WAL's volume was replaced", OLD_DATA, "old", /still kept/],
  ["a second server beside a default one", [...OLD_DATA, "old/wal"], "new", /not read/],
  [
    "a restart of the second server",
    [...OLD_DATA, "old/wal", "new/wal", "new/chunks"],
    "new",
    /not read/,
  ],
  ["the data was copied", [...OLD_DATA, "new/chunks/index", "new/rules/fake"], "new", /not read/],
] as const) {
  test(`location of chunks and rules: ${title}`, async () => {
    await inFolder(async (root) => {
      for (const directory of directories) await mkdir(join(root, directory), { recursive: true });
      for (const name of ["chunks", "rules"] as const) {
        const found = await locateData(`${root}/new`, name, `${root}/old`);
        assert.equal(found.path, `${root}/${expected}/${name}`);
        assert.match(found.warning ?? "", warning);
      }
    });
  });
}
