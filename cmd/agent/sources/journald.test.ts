/** Tests the journal source against a temporary journal written by systemd-journal-remote. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { skipWithout, withHarness } from "../testing/harness.ts";

const JOURNAL_REMOTE_PATH = "/lib/systemd/systemd-journal-remote";
const skip = skipWithout(JOURNAL_REMOTE_PATH) || skipWithout("journalctl");
const START_US = 1000 * Date.now();

/**
 * Adds an entry to the journal in `folder`. `offsetSeconds` is its time relative to the start of the
 * tests, and `boot` is two hex digits that are repeated to form the boot ID.
 */
function appendJournalEntry(
  folder: string,
  offsetSeconds: number,
  unit: string,
  message: string,
  boot = "ab",
  machine = "",
): void {
  // The export format's binary form allows newlines: the name, a 64-bit length and then the value.
  const size = Buffer.alloc(8);
  size.writeUInt32LE(Buffer.byteLength(message));
  const fields = `__REALTIME_TIMESTAMP=${START_US + 1e6 * offsetSeconds}\n__MONOTONIC_TIMESTAMP=${1e12 + 1e6 * offsetSeconds}
_BOOT_ID=${boot.repeat(16)}\n${machine && `_MACHINE_ID=${machine.repeat(16)}\n`}PRIORITY=3\n_SYSTEMD_UNIT=${unit}\nMESSAGE\n`;
  const file = join(folder, "export");
  writeFileSync(file, Buffer.concat([Buffer.from(fields), size, Buffer.from(`${message}\n\n`)]));
  execFileSync(JOURNAL_REMOTE_PATH, [`--output=${folder}/own${machine}.journal`, file], {
    stdio: "pipe",
  });
}

test("matching entries within max_age are sent once, even across a restart", { skip }, () =>
  withHarness(async ({ folder, withAgent, expectLines, server }) => {
    const source = `journal: {path: ${folder}, max_age: 1h, matches: _SYSTEMD_UNIT=shop.service}
  relabel_configs: [{action: labelmap, regex: "__journal_+(systemd_unit|priority_keyword)"}]`;
    appendJournalEntry(folder, -7200, "shop.service", "too old");
    appendJournalEntry(folder, -3, "other.service", "another's");
    appendJournalEntry(folder, -2, "shop.service", "two\nlines ä");
    await withAgent(
      async () => {
        await expectLines("two\nlines ä");
        appendJournalEntry(folder, -1, "shop.service", "new");
        await expectLines("two\nlines ä", "new");
      },
      { source },
    );
    // `i=4` means that the cursor is at the journal's fourth entry, "new".
    assert.match(readFileSync(join(folder, "positions.yaml"), "utf8"), /journal-t: "s=\w+;i=4;/);
    appendJournalEntry(folder, 0, "shop.service", "meanwhile");
    await withAgent(() => expectLines("two\nlines ä", "new", "meanwhile"), { source });
    const { labels, time } = server.lines[2]!;
    assert.equal(labels, '{priority_keyword="error", systemd_unit="shop.service"}');
    assert.equal(time, 1000n * BigInt(START_US));
  }),
);

test("entries of other boots are read, both before and after startup", { skip }, () =>
  withHarness(async ({ folder, withAgent, expectLines }) => {
    appendJournalEntry(folder, -3, "a", "last words", "ab");
    appendJournalEntry(folder, -2, "a", "booted", "cd");
    await withAgent(
      async () => {
        await expectLines("last words", "booted");
        appendJournalEntry(folder, -1, "a", "followed", "cd");
        await expectLines("last words", "booted", "followed");
        appendJournalEntry(folder, 0, "a", "another machine's", "ef");
        await expectLines("last words", "booted", "followed", "another machine's");
      },
      { source: `journal: {path: ${folder}, labels: {job: j}}` },
    );
  }),
);

test("json sends all fields, and an invalid cursor is logged and discarded", { skip }, () =>
  withHarness(async ({ folder, withAgent, expectLines }) => {
    appendJournalEntry(folder, -1, "a", "l1");
    writeFileSync(join(folder, "positions.yaml"), "positions: {journal-t: nonsense}");
    await withAgent(
      async ({ messages }) => {
        await expectLines(
          `{"MESSAGE":"l1","PRIORITY":"3","_BOOT_ID":"${"ab".repeat(16)}","_SYSTEMD_UNIT":"a"}`,
        );
        assert.match(messages.join(), /the journal cannot be read.*cursor/);
      },
      { source: `journal: {path: ${folder}, json: true, labels: {job: j}}` },
    );
  }),
);

test("equal entries of one microsecond get distinct times, even across a restart", { skip }, () =>
  withHarness(async ({ folder, withAgent, expectLines, server }) => {
    const source = `journal: {path: ${folder}, labels: {job: j}}`;
    for (const line of ["a", "b"]) appendJournalEntry(folder, 0, "shop", line);
    await withAgent(() => expectLines("a", "b"), { source });
    appendJournalEntry(folder, 0, "shop", "a");
    await withAgent(() => expectLines("a", "b", "a"), { source });
    assert.deepEqual(
      server.lines.map(({ time }) => time - 1000n * BigInt(START_US)),
      [0n, 1n, 2n],
    );
  }),
);

test(
  "a machine whose entries arrive after later ones of another is read, also after a restart",
  { skip },
  () =>
    withHarness(async ({ folder, withAgent, expectLines }) => {
      const source = `journal: {path: ${folder}, matches: _SYSTEMD_UNIT=a + _SYSTEMD_UNIT=b, labels: {job: j}}`;
      const written: string[] = [];
      const write = (machine: string, second: number) => {
        appendJournalEntry(folder, second, "a", `${machine} ${second}`, machine, machine);
        appendJournalEntry(folder, second, "other", "not wanted", machine, machine);
        written.push(`${machine} ${second}`);
        return () => expectLines(...written);
      };
      await withAgent(write("aa", -10), { source });
      write("aa", -9);
      await withAgent(
        async () => {
          await expectLines(...written);
          await write("bb", -30)();
          await write("aa", -8)();
          await write("bb", -29)();
        },
        { source },
      );
      write("aa", -7);
      write("cc", -40);
      await withAgent(write("bb", -28), { source });
    }),
);

test("entries that were deleted before they were read are reported", { skip }, () =>
  withHarness(async ({ folder, runAgentOnce, expectLines }) => {
    const source = `journal: {path: ${folder}, labels: {job: j}}`;
    appendJournalEntry(folder, -3, "a", "read");
    assert.deepEqual([await runAgentOnce({ source }), await runAgentOnce({ source })], [[], []]);
    appendJournalEntry(folder, -2, "a", "deleted");
    rmSync(join(folder, "own.journal"));
    appendJournalEntry(folder, -1, "a", "kept");
    assert.match((await runAgentOnce({ source })).join(), /entries of the journal may be lost/);
    await expectLines("read", "kept");
  }),
);
