/**
 * Tests where the agent resumes reading when files change while it is stopped. Each `withAgent` starts an
 * agent that tails the file at `logPath`, and stops it when the callback ends. `expectLines` asserts
 * all lines that the fake server has received since the test began.
 */
import assert from "node:assert/strict";
import {
  appendFileSync,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { sleep, withHarness } from "../testing/harness.ts";

test("a restart resumes at the last acknowledged offset in promtail's positions file", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "l1\nl2\n");
    await withAgent(() => expectLines("l1", "l2"));
    const positions = join(folder, "positions.yaml");
    assert.equal(readFileSync(positions, "utf8"), `positions:\n  ${logPath}: "6"\n`);
    assert.equal(statSync(positions).mode & 0o777, 0o600);
    appendFileSync(logPath, "l3\n");
    await withAgent(() => expectLines("l1", "l2", "l3"));
  }));

test("after a rotation while stopped, the rest of the old file and all of the new one are read", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "l1\n");
    await withAgent(() => expectLines("l1"));
    appendFileSync(logPath, "l2\n");
    renameSync(logPath, `${logPath}.1`);
    writeFileSync(logPath, "l3\nl4\nl5\n");
    await withAgent(() => expectLines("l1", "l2", "l3", "l4", "l5"));
  }));

test("intermediate files are read after several rotations between polls", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    const rotate = (number: number) => {
      for (let index = 5; index > 0; index--)
        if (existsSync(`${logPath}.${index}`))
          renameSync(`${logPath}.${index}`, `${logPath}.${index + 1}`);
      renameSync(logPath, `${logPath}.1`);
      writeFileSync(logPath, `l${number}\n`);
    };
    writeFileSync(logPath, "l1\n");
    await withAgent(async () => {
      await expectLines("l1");
      for (const number of [2, 3, 4]) rotate(number);
      await expectLines("l1", "l2", "l3", "l4");
    });
    for (const number of [5, 6]) rotate(number);
    await withAgent(async () => {
      await expectLines("l1", "l2", "l3", "l4", "l5", "l6");
      // Allow time for any duplicate lines to arrive.
      await sleep(150);
      await expectLines("l1", "l2", "l3", "l4", "l5", "l6");
    });
  }));

test("no lines are lost if the log is missing at shutdown and rotated again", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "l1\n");
    await withAgent(async () => {
      await expectLines("l1");
      renameSync(logPath, `${logPath}.2`);
      // Let the agent notice that the log is missing.
      await sleep(200);
    });
    writeFileSync(logPath, "l2\n");
    renameSync(logPath, `${logPath}.1`);
    writeFileSync(logPath, "l3\n");
    await withAgent(() => expectLines("l1", "l2", "l3"));
  }));

test("a restart soon after a rotation still reads writes to the old file", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "l1\n");
    await withAgent(async () => {
      await expectLines("l1");
      renameSync(logPath, `${logPath}.1`);
      writeFileSync(logPath, "l2\n");
      await expectLines("l1", "l2");
    });
    appendFileSync(`${logPath}.1`, "l3\n");
    await withAgent(() => expectLines("l1", "l2", "l3"));
  }));

test("the agent resumes at the offsets of a positions file written by promtail", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "l1\nl2\nl3\n");
    const positions = join(folder, "positions.yaml");
    // Each line has 3 bytes, so offset 6 skips two lines. The cursor entry must be kept, and that
    // of the missing file dropped.
    writeFileSync(
      positions,
      `positions:\n  ${logPath}: "6"\n  cursor-abc: "5"\n  /nowhere/gone.log: "7"\n`,
    );
    await withAgent(() => expectLines("l3"));
    assert.equal(
      readFileSync(positions, "utf8"),
      `positions:\n  ${logPath}: "9"\n  cursor-abc: "5"\n`,
    );
    // Promtail reads further, and then the agent takes over again.
    appendFileSync(logPath, "l4\nl5\n");
    writeFileSync(positions, `positions:\n  ${logPath}: "12"\n`);
    await withAgent(() => expectLines("l3", "l5"));
  }));

test("an invalid positions file fails startup", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "l1\n");
    writeFileSync(join(folder, "positions.yaml"), "{{{");
    await assert.rejects(
      withAgent(async () => {}),
      /^Error: invalid yaml positions file \[.*positions\.yaml\]: yaml: line 1: /,
    );
    rmSync(join(folder, "positions.yaml"));
    await withAgent(() => expectLines("l1"));
  }));

test("a log that was empty at shutdown, then filled and rotated, is read", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "");
    await withAgent(() =>
      until("the position is saved", () => existsSync(join(folder, "positions.yaml"))),
    );
    appendFileSync(logPath, "l1\n");
    renameSync(logPath, `${logPath}.1`);
    writeFileSync(logPath, "l2\n");
    await withAgent(() => expectLines("l1", "l2"));
  }));

test("a new file that may have the inode of a deleted one is read from its start", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    // Both files have the same bytes just before the saved offset, so the tail checksum cannot tell
    // them apart.
    const sharedSuffix = "x".repeat(100);
    writeFileSync(logPath, `l1 ${sharedSuffix}\n`);
    await withAgent(() => expectLines(`l1 ${sharedSuffix}`));
    unlinkSync(logPath);
    writeFileSync(logPath, `l2 ${sharedSuffix}\nl3\n`);
    await withAgent(() => expectLines(`l1 ${sharedSuffix}`, `l2 ${sharedSuffix}`, "l3"));
  }));

test("a partial line buffered by a stage at shutdown is read again, even in UTF-16", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    const add = (text: string) =>
      appendFileSync(logPath, `2026-01-01T00:00:00Z stdout ${text}\n`, "utf16le");
    const cri = { scrape: "pipeline_stages: [cri: {}]" };
    writeFileSync(logPath, "\ufeff", "utf16le");
    // In the CRI format, P marks a partial line and F the final part.
    for (const text of ["F whole", "P first "]) add(text);
    await withAgent(() => expectLines("whole"), cri);
    add("F second");
    await withAgent(() => expectLines("whole", "first second"), cri);
  }));

test("a second agent with the same positions file fails to start", () =>
  withHarness(({ withAgent }) =>
    withAgent(() =>
      assert.rejects(
        withAgent(async () => {}),
        /another agent uses /,
      ),
    ),
  ));

test("equal lines of one second stay distinct across runs, and get the same times when read again", () =>
  withHarness(async ({ folder, logPath, runAgentOnce, server }) => {
    const scrape = `pipeline_stages: [regex: {expression: "(?P<t>.+)"}, timestamp: {source: t, format: Unix}]`;
    for (let run = 0; run < 3; run++) {
      appendFileSync(logPath, "1000\n1000\n");
      if (run === 1) renameSync(logPath, `${logPath}.1`);
      await runAgentOnce({ scrape });
    }
    for (const name of ["positions.yaml", "positions.yaml.queue"])
      rmSync(`${folder}/${name}`, { recursive: true });
    await runAgentOnce({ scrape });
    const shifts = server.lines.map(({ time }) => Number(time - 1_000_000_000_000n));
    assert.deepEqual(shifts, [0, 1, 2, 3, 4, 5, 0, 1]);
  }));

test("a log that was empty at the stop is read from its compressed rotation, and an older one is not", () =>
  withHarness(async ({ logPath, runAgentOnce, server }) => {
    writeFileSync(`${logPath}.2.gz`, gzipSync("older\n"));
    writeFileSync(logPath, "");
    await runAgentOnce();
    writeFileSync(`${logPath}.1.gz`, gzipSync("rotated\n"));
    const anHourLater = new Date(Date.now() + 3_600_000);
    utimesSync(`${logPath}.1.gz`, anHourLater, anHourLater);
    writeFileSync(`${logPath}.new`, "current\n");
    renameSync(`${logPath}.new`, logPath);
    assert.deepEqual([await runAgentOnce(), server.received()], [[], ["rotated", "current"]]);
  }));
