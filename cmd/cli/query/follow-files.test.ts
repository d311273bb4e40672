/** Tests `query -f` on a file that is appended to, rotated and truncated. */
import assert from "node:assert/strict";
import { appendFileSync, renameSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openFollowedFile } from "../../../adapters/disk/followed-file.ts";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { followFiles } from "../../query/files/follow-files.ts";
import { inFolder, lokits } from "../../testing/process.ts";

for (const encoding of ["utf8", "utf16le"] as const)
  test(`following a ${encoding} file through rotation loses and splits no line`, async () => {
    await inFolder(async (folder) => {
      const file = join(folder, "app.log");
      // The last line is unfinished. With a limit of 1, only "2 ERROR" is shown of the existing
      // matches.
      writeFileSync(file, "\ufeff1 ERROR\nno\n2 ERROR\nhalf ", encoding);
      const stop = new AbortController();
      const userQuery = {
        text: '{filename=~".+"} |= "ERROR"',
        start: undefined,
        end: undefined,
        instantTime: undefined,
        step: undefined,
        interval: 0n,
        limit: 1,
        batch: 1,
        direction: "forward" as const,
        isLast: true,
        around: undefined,
        explain: undefined,
      };
      const { lines } = await followFiles(userQuery, [file], {
        labels: [],
        zone: "UTC",
        numbered: false,
        signal: stop.signal,
        onReadError: assert.fail,
        onNote: assert.fail,
      });
      const found: string[] = [];
      const done = (async () => {
        for await (const batch of lines) found.push(...batch.map(({ line }) => line));
      })();
      const waitForLine = (line: string) =>
        until(`${line} is seen`, async () => found.includes(line));
      await waitForLine("2 ERROR");
      appendFileSync(file, "ERROR 3\n", encoding);
      await waitForLine("half ERROR 3");
      // Rotate the file. The old file receives an unfinished line after the rename.
      renameSync(file, `${file}.1`);
      appendFileSync(`${file}.1`, "4 ERROR", encoding);
      writeFileSync(file, "\ufeff5 ERROR and more\n", encoding);
      await waitForLine("5 ERROR and more");
      truncateSync(file);
      // The truncated file grows beyond its former size before the next poll.
      appendFileSync(file, "\ufeff6 ERROR and even more\n", encoding);
      await waitForLine("6 ERROR and even more");
      stop.abort();
      await done;
      const rest = ["4 ERROR", "5 ERROR and more", "6 ERROR and even more"];
      assert.deepEqual(found, ["2 ERROR", "half ERROR 3", ...rest]);
    });
  });

test("following a missing file fails immediately", () => {
  assert.throws(() => openFollowedFile("/nowhere/app.log", new AbortController().signal), /ENOENT/);
});

test("following a file whose lines end in CR alone fails with the remedy", () =>
  inFolder(async (folder) => {
    const file = join(folder, "app.log");
    writeFileSync(file, "1 ERROR\r2 ERROR\r");
    const { code, stderr } = await lokits(["query", "-f", "ERROR", file]);
    assert.equal(code, 1);
    assert.match(stderr, /CR alone/);
  }));
