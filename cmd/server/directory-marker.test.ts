/** Tests how the server tells a data directory that it began from one that had files before. */
import assert from "node:assert/strict";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder } from "../testing/process.ts";
import { isBegunByLokits, writeDirectoryMarker } from "./directory-marker.ts";

test("a data directory that was empty stays known as begun by lokits", async () => {
  await inFolder(async (root) => {
    const folder = join(root, "data");
    assert.equal(await isBegunByLokits(folder), true);
    await writeDirectoryMarker(folder);
    await mkdir(join(folder, "wal"));
    assert.equal(await isBegunByLokits(folder), true);
    assert.match(
      await readFile(join(folder, "begun.json"), "utf8"),
      /^\{"version":1,"defaults":"3",/,
    );
  });
});

test("the stored marker is recognized, and a directory of format 1 has none", async () => {
  const firstReleaseFolder = join(import.meta.dirname, "../../fixtures/stored/format-1/folder");
  assert.equal(await isBegunByLokits(firstReleaseFolder), false);
  await inFolder(async (folder) => {
    // The file as written by the release that introduced it.
    await writeFile(
      join(folder, "begun.json"),
      '{"version":1,"defaults":"3","crc32c":"41d0d379"}\n',
    );
    assert.equal(await isBegunByLokits(folder), true);
  });
});

test("an empty volume counts as new, and a directory with other files does not", async () => {
  await inFolder(async (folder) => {
    await mkdir(join(folder, "lost+found"));
    assert.equal(await isBegunByLokits(folder), true);
    await mkdir(join(folder, "wal"));
    assert.equal(await isBegunByLokits(folder), false);
  });
});

for (const text of ['{"version":2}', '{"version":1,"defaults":"4"}', "{", "null", ""]) {
  test(`a begun.json containing ${text || "nothing"} is rejected with its path`, async () => {
    await inFolder(async (folder) => {
      await writeFile(join(folder, "begun.json"), text);
      await assert.rejects(isBegunByLokits(folder), /^Error: common\.path_prefix .*begun\.json/);
      assert.equal(await readFile(join(folder, "begun.json"), "utf8"), text);
    });
  });
}
