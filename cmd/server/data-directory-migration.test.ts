/**
 * Tests that an upgraded server still finds its chunks and rules. Earlier releases left them in the
 * default data directory ("old" below) even if `-common.path-prefix` named another one ("new").
 * Each case creates some directories, and checks which of the two the server then uses.
 */
import assert from "node:assert/strict";
import { mkdir, realpath, rename } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder, pushLines, startServer } from "../testing/process.ts";
import { loadSettings } from "./config.ts";
import { linkSplitDirectories } from "./data-directory-migration.ts";

test("-common.path-prefix moves everything that a default server stores", async () => {
  await inFolder(async (folder) => {
    const { loaded } = await loadSettings([`-common.path-prefix=${folder}/`, "-verify-config"]);
    assert.equal(loaded.config.text("storage_config.filesystem.directory"), `${folder}/chunks`);
    assert.equal(loaded.config.text("ruler.storage.local.directory"), `${folder}/rules`);
    assert.doesNotMatch(await loaded.text("all"), /lokits-data/);
  });
});

const OLD_DATA = ["old/chunks/index", "old/rules/fake"];
const CASES = [
  { title: "a new installation", existingDirectories: [], expectedLocation: "new" },
  {
    title: "only the WAL was moved",
    existingDirectories: [...OLD_DATA, "new/wal"],
    expectedLocation: "old",
  },
  {
    title: "the WAL was moved after a first start",
    existingDirectories: [...OLD_DATA, "old/wal", "new/wal"],
    expectedLocation: "old",
  },
  {
    title: "the WAL's volume was replaced",
    existingDirectories: OLD_DATA,
    expectedLocation: "old",
  },
  {
    title: "a second server beside a default one",
    existingDirectories: [...OLD_DATA, "old/wal"],
    expectedLocation: "new",
  },
  {
    title: "a restart of the second server",
    existingDirectories: [...OLD_DATA, "old/wal", "new/wal", "new/chunks"],
    expectedLocation: "new",
  },
  {
    title: "the data was copied",
    existingDirectories: [...OLD_DATA, "new/chunks/index", "new/rules/fake"],
    expectedLocation: "new",
  },
];

for (const { title, existingDirectories, expectedLocation } of CASES) {
  test(`location of chunks and rules: ${title}`, async () => {
    await inFolder(async (root) => {
      for (const directory of existingDirectories)
        await mkdir(join(root, directory), { recursive: true });
      const { loaded } = await loadSettings([`-common.path-prefix=${root}/new`, "-verify-config"]);
      const migrate = () => linkSplitDirectories(loaded.config, `${root}/old`);
      assert.equal((await migrate()).length, expectedLocation === "old" ? 2 : 0);
      assert.deepEqual(await migrate(), []);
      for (const name of ["chunks", "rules"]) {
        await mkdir(`${root}/new/${name}`, { recursive: true });
        assert.equal(
          await realpath(`${root}/new/${name}`),
          await realpath(`${root}/${expectedLocation}/${name}`),
        );
      }
    });
  });
}

test("a server reads the lines that lie outside its data directory", async () => {
  await inFolder(async (cwd) => {
    const first = await startServer([], { cwd });
    await pushLines(first.url, { a: "b" }, [[BigInt(Date.now()) * 1_000_000n, "kept line"]]);
    await first.stop();
    await mkdir(`${cwd}/new`);
    for (const name of ["wal", "begun.json"])
      await rename(`${cwd}/lokits-data/${name}`, `${cwd}/new/${name}`);
    const server = await startServer([`-common.path-prefix=${cwd}/new`], { cwd });
    try {
      const response = await fetch(`${server.url}/loki/api/v1/query_range?query={a="b"}`);
      assert.match(await response.text(), /"kept line"/);
      assert.match(server.log(), /chunks is now a link/);
    } finally {
      await server.stop();
    }
  });
});
