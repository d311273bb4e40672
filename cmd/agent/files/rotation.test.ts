/**
 * Tests that log rotation loses no lines, using the scenarios of fixtures/promtail/behaviour.json.
 * In the harness, `logPath` is the path of the tailed file, `withAgent` keeps an agent running for the
 * duration of a callback, and `expectLines` asserts all lines that the fake server has received
 * since the test began.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  copyFileSync,
  renameSync,
  symlinkSync,
  truncateSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { skipWithout, sleep, withHarness } from "../testing/harness.ts";

test("a partial line is not sent until its newline is written", () =>
  withHarness(async ({ logPath, withAgent, expectLines, server }) => {
    writeFileSync(logPath, "l1\nl2\n");
    await withAgent(async () => {
      await expectLines("l1", "l2");
      appendFileSync(logPath, "half");
      await sleep(60);
      assert.equal(server.lines.length, 2);
      appendFileSync(logPath, " done\n");
      await expectLines("l1", "l2", "half done");
      assert.match(server.lines[0]!.labels, /^\{filename="[^"]*app\.log", job="t"\}$/);
    });
  }));

test("after rotation by rename, late writes to the old file are read", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "l1\n");
    await withAgent(async () => {
      await expectLines("l1");
      renameSync(logPath, `${logPath}.1`);
      appendFileSync(`${logPath}.1`, "l2\n");
      writeFileSync(logPath, "l3\n");
      await expectLines("l1", "l2", "l3");
      appendFileSync(`${logPath}.1`, "l4\n");
      await expectLines("l1", "l2", "l3", "l4");
    });
  }));

test("a renamed file that still matches the glob is not read again", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "l1\nl2\n");
    const globConfig = { path: "app.log*" };
    await withAgent(async () => {
      await expectLines("l1", "l2");
      renameSync(logPath, `${logPath}.1`);
      writeFileSync(logPath, "l3\n");
      await expectLines("l1", "l2", "l3");
      // Let the glob find the renamed file.
      await sleep(150);
    }, globConfig);
    await withAgent(async () => {
      appendFileSync(`${logPath}.1`, "l4\n");
      await expectLines("l1", "l2", "l3", "l4");
      await sleep(50);
      await expectLines("l1", "l2", "l3", "l4");
    }, globConfig);
  }));

test("truncation is detected even if the file at once grows past its old size", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "l1\nl2\n");
    await withAgent(async () => {
      await expectLines("l1", "l2");
      truncateSync(logPath);
      appendFileSync(logPath, "l3\nl4\nl5\nl6\n");
      await expectLines("l1", "l2", "l3", "l4", "l5", "l6");
    });
  }));

test("a deleted file that is recreated larger is read from its start", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "l1\n");
    await withAgent(async () => {
      await expectLines("l1");
      unlinkSync(logPath);
      await sleep(150);
      writeFileSync(logPath, "l2\nl3\n");
      await expectLines("l1", "l2", "l3");
    });
  }));

test("a symlink is followed to its new target", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
    writeFileSync(join(folder, "one.txt"), "l1\n");
    writeFileSync(join(folder, "two.txt"), "l2\n");
    symlinkSync("one.txt", logPath);
    await withAgent(async () => {
      await expectLines("l1");
      unlinkSync(logPath);
      symlinkSync("two.txt", logPath);
      await expectLines("l1", "l2");
    });
  }));

for (const path of ["app.log", "app.log*"]) {
  test(`copy-truncate under ${path}: unread lines are read once from the copies`, () =>
    withHarness(async ({ logPath, withAgent, expectLines }) => {
      const rotate = (line: string, suffix: string) => {
        appendFileSync(logPath, `${line}\n`);
        copyFileSync(logPath, logPath + suffix);
        truncateSync(logPath);
      };
      writeFileSync(logPath, "l1\n");
      await withAgent(
        async () => {
          await expectLines("l1");
          rotate("l2", "-1");
          await expectLines("l1", "l2");
          rotate("l3", "-2");
          appendFileSync(logPath, "l4\n");
          await expectLines("l1", "l2", "l3", "l4");
        },
        { path },
      );
      rotate("l5", "-3");
      // Give the two copies distinct creation times.
      await sleep(20);
      rotate("l6", "-4");
      appendFileSync(logPath, "l7\n");
      const all = ["l1", "l2", "l3", "l4", "l5", "l6", "l7"];
      await withAgent(() => expectLines(...all).then(() => sleep(150)), { path });
      await expectLines(...all);
    }));
}

for (const mode of ["create", "create\ncompress\ndelaycompress", "copytruncate"]) {
  test(
    `no lines are lost under logrotate with ${mode.replaceAll("\n", ", ")}`,
    { skip: skipWithout("/usr/sbin/logrotate") },
    () =>
      withHarness(async ({ folder, logPath, withAgent, expectLines, server }) => {
        const config = join(folder, "logrotate.conf");
        const lines = ["first"];
        writeFileSync(config, `${logPath} {\nrotate 3\n${mode}\n}\n`, { mode: 0o644 });
        writeFileSync(logPath, "first\n");
        const writeAndRotate = () => {
          const newLines = Array.from({ length: 50 }, (_, index) => `line ${lines.length + index}`);
          appendFileSync(logPath, `${newLines.join("\n")}\n`);
          lines.push(...newLines);
          execFileSync("/usr/sbin/logrotate", [
            "--force",
            "--state",
            join(folder, "state"),
            config,
          ]);
        };
        await withAgent(async () => {
          await expectLines("first");
          for (let round = 0; round < 6; round++) {
            writeAndRotate();
            await expectLines(...lines);
          }
        });
        writeAndRotate();
        await withAgent(() => expectLines(...lines));
        assert.deepEqual(server.received(), lines);
      }),
  );
}

for (const rotation of ["rename", "copy-truncate"]) {
  test(`rotation by ${rotation} adopts no excluded or unrelated file`, () =>
    withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
      const source = `static_configs: [{labels: {job: t, __path__: "${logPath}", __path_exclude__: "${folder}/*.{1,7}"}}]`;
      writeFileSync(logPath, "one\n");
      await withAgent(() => expectLines("one"), { source });
      appendFileSync(logPath, "two\n");
      // The old log is recognised by inode or content, so it is finished under its excluded name.
      (rotation === "rename" ? renameSync : copyFileSync)(logPath, `${logPath}.1`);
      // These files are created between the old and the new log, as a missed rotation would be. The
      // first is excluded, and the others are unrelated.
      await sleep(20);
      for (const name of ["app.log.7", "app.log-10.0.0.8", "app-2024-05-14-audit.log"])
        writeFileSync(join(folder, name), `${name}\n`);
      await sleep(20);
      writeFileSync(logPath, "three\n");
      await withAgent(() => expectLines("one", "two", "three"), { source });
      await expectLines("one", "two", "three");
    }));
}

for (const encoding of ["utf8", "utf16le"] as const)
  test(`a last line without a newline is sent once it stays unchanged, in ${encoding}`, () =>
    withHarness(async ({ logPath, withAgent, runAgentOnce, expectLines }) => {
      const append = (text: string) => appendFileSync(logPath, text, encoding);
      const backdate = () => utimesSync(logPath, 1000, 1000);
      append("\ufeffwhole\nold");
      // The file ends in the middle of a character.
      const character = Buffer.from("é", encoding);
      appendFileSync(logPath, character.subarray(0, 1));
      backdate();
      await withAgent(async () => {
        await expectLines("whole", "old");
        appendFileSync(logPath, character.subarray(1));
        append(" rest\nnew");
        await expectLines("whole", "old", "é rest", "new");
      });
      append("\r\n\nlast\n");
      await runAgentOnce();
      await expectLines("whole", "old", "é rest", "new", "", "last");
    }));

test("a line that a program's full buffer has cut waits for its end", () =>
  withHarness(async ({ logPath, withAgent, expectLines }) => {
    const start = "x".repeat(4096 - "first\n".length);
    writeFileSync(logPath, `first\n${start}`);
    const aMinuteAgo = new Date(Date.now() - 60_000);
    utimesSync(logPath, aMinuteAgo, aMinuteAgo);
    await withAgent(async () => {
      await expectLines("first");
      appendFileSync(logPath, " end\n");
      await expectLines("first", `${start} end`);
    });
  }));
