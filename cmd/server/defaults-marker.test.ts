/**
 * Tests how the server tells a new data directory, which gets the current default settings, from
 * one that an older release created. Only new directories have the marker file `begun.json`.
 */
import assert from "node:assert/strict";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder } from "../testing/process.ts";
import { usesCurrentDefaults, writeDefaultsMarker } from "./defaults-marker.ts";

test("a data directory keeps the defaults it was created with", async () => {
  await inFolder(async (root) => {
    const folder = join(root, "data");
    assert.equal(await usesCurrentDefaults(folder), true);
    await writeDefaultsMarker(folder);
    await mkdir(join(folder, "wal"));
    assert.equal(await usesCurrentDefaults(folder), true);
    assert.match(
      await readFile(join(folder, "begun.json"), "utf8"),
      /^\{"version":1,"defaults":"3",/,
    );
  });
});

test("data directories of all earlier releases are recognized", async () => {
  const firstReleaseFolder = join(import.meta.dirname, "../../fixtures/stored/format-1/folder");
  assert.equal(await usesCurrentDefaults(firstReleaseFolder), false);
  await inFolder(async (folder) => {
    // The file as written by the release that introduced it.
    await writeFile(
      join(folder, "begun.json"),
      '{"version":1,"defaults":"3","crc32c":"41d0d379"}\n',
    );
    assert.equal(await usesCurrentDefaults(folder), true);
  });
});

test("an empty volume counts as new, and an older release's directory does not", async () => {
  await inFolder(async (folder) => {
    await mkdir(join(folder, "lost+found"));
    assert.equal(await usesCurrentDefaults(folder), true);
    await mkdir(join(folder, "wal"));
    assert.equal(await usesCurrentDefaults(folder), false);
  });
});

for (const text of ['{"version":2}', '{"version":1,"defaults":"4"}', "{", "null", ""]) {
  test(`a begun.json containing ${text || "nothing"} is rejected with its path`, async () => {
    await inFolder(async (folder) => {
      await writeFile(join(folder, "begun.json"), text);
      await assert.rejects(
        usesCurrentDefaults(folder),
        /^Error: common\.path_prefix .*begun\.json/,
      );
      assert.equal(await readFile(join(folder, "begun.json"), "utf8"), text);
    });
  });
}
