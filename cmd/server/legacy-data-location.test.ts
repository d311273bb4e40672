/**
 * Tests that an upgraded server still finds its chunks and rules. Earlier releases left them in the
 * default data directory ("old" below) even if `-common.path-prefix` named another one ("new").
 * Each case creates some directories, and checks which of the two the server then uses.
 */
import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder } from "../testing/process.ts";
import { loadSettings } from "./config.ts";
import { chooseStorageDirectory } from "./legacy-data-location.ts";

test("-common.path-prefix moves everything that a default server stores", async () => {
  await inFolder(async (folder) => {
    const { loaded } = await loadSettings([`-common.path-prefix=${folder}/`, "-verify-config"]);
    assert.equal(loaded.config.text("storage_config.filesystem.directory"), `${folder}/chunks`);
    assert.equal(loaded.config.text("ruler.storage.local.directory"), `${folder}/rules`);
    assert.doesNotMatch(loaded.text("all"), /lokits-data/);
  });
});

const OLD_DATA = ["old/chunks/index", "old/rules/fake"];
const CASES = [
  { title: "a new installation", existingDirectories: [], expectedLocation: "new", warning: /^$/ },
  {
    title: "only the WAL was moved",
    existingDirectories: [...OLD_DATA, "new/wal"],
    expectedLocation: "old",
    warning: /still kept/,
  },
  {
    title: "the WAL was moved after a first start",
    existingDirectories: [...OLD_DATA, "old/wal", "new/wal"],
    expectedLocation: "old",
    warning: /still kept/,
  },
  {
    title: "the WAL's volume was replaced",
    existingDirectories: OLD_DATA,
    expectedLocation: "old",
    warning: /still kept/,
  },
  {
    title: "a second server beside a default one",
    existingDirectories: [...OLD_DATA, "old/wal"],
    expectedLocation: "new",
    warning: /not read/,
  },
  {
    title: "a restart of the second server",
    existingDirectories: [...OLD_DATA, "old/wal", "new/wal", "new/chunks"],
    expectedLocation: "new",
    warning: /not read/,
  },
  {
    title: "the data was copied",
    existingDirectories: [...OLD_DATA, "new/chunks/index", "new/rules/fake"],
    expectedLocation: "new",
    warning: /not read/,
  },
];

for (const { title, existingDirectories, expectedLocation, warning } of CASES) {
  test(`location of chunks and rules: ${title}`, async () => {
    await inFolder(async (root) => {
      for (const directory of existingDirectories)
        await mkdir(join(root, directory), { recursive: true });
      for (const name of ["chunks", "rules"] as const) {
        const found = await chooseStorageDirectory(`${root}/new`, name, `${root}/old`);
        assert.equal(found.path, `${root}/${expectedLocation}/${name}`);
        assert.match(found.warning ?? "", warning);
      }
    });
  });
}
