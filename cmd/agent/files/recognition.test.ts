/**
 * Tests that the log-shipping agent recognises a log by its content after its name or inode has
 * changed, so that no line is lost or sent twice. Also covers sparse files and named encodings.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { appendFileSync, existsSync, utimesSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { withHarness } from "../testing/harness.ts";

/** Each case begins with the line "1" in `app.log`, which the agent has already sent. */
interface ChangeWhileStopped {
  name: string;
  /** The shell command that makes the change. A `sleep` gives files distinct timestamps. */
  command: string;
  /** All lines that the server should have after the restart, separated by spaces. */
  lines: string;
  /** The glob to tail. */
  path?: string;
}

const CHANGES_WHILE_STOPPED: readonly ChangeWhileStopped[] = [
  {
    name: "the log is restored under a new inode",
    command: "cp -p app.log .new; mv .new app.log; echo 2 >> app.log",
    lines: "1 2",
  },
  {
    name: "a new log begins like the rotated one",
    command: "mv app.log app.log.1; seq 2 > app.log",
    lines: "1 1 2",
  },
  {
    name: "the log is renamed and not recreated",
    command: "echo 2 >> app.log; mv app.log app.log.1",
    lines: "1 2",
  },
  {
    name: "the log is compressed and not recreated",
    command: "echo 2 >> app.log; mv app.log app.log.1; gzip app.log.1",
    lines: "1 2",
  },
  {
    name: "the log is copied to .old and truncated",
    command: "echo 2 >> app.log; cp app.log app.log.old; echo 3 > app.log",
    lines: "1 2 3",
  },
  {
    name: "the log is copied to a dated name that also matches the glob",
    command: "echo 2 >> app.log; cp app.log app-20240514.log; echo 3 > app.log",
    lines: "1 2 3",
    path: "*.log",
  },
  {
    name: "the log is copied to a gzip file and truncated",
    command: "echo 2 >> app.log; gzip < app.log > app.log.1.gz; echo 3 > app.log",
    lines: "1 2 3",
  },
  {
    name: "the log is rotated twice to numbered names",
    command:
      "echo 2 >> app.log; mv app.log app.2.log; sleep .02; echo 3 > app.1.log; echo 4 > app.log",
    lines: "1 2 3 4",
  },
  {
    name: "an unrelated log with a numbered name appears",
    command: "mv app.log app.log.1; echo other > app-2.log; echo 2 > app.log",
    lines: "1 2",
  },
  {
    name: "several rotations are compressed",
    // `app.log.4` is backdated to before the log existed, so it must not be read.
    command:
      "echo old > app.log.4; touch -t 202001010000 app.log.4; echo 2 >> app.log; mv app.log app.log.3; sleep .02; echo 3 > app.log.2; echo 4 > app.log.1; echo 5 > app.log; gzip app.log.[234]",
    lines: "1 2 3 4 5",
  },
];

for (const { name, command, lines, path = "app.log" } of CHANGES_WHILE_STOPPED) {
  test(`each line is sent once if, while the agent is stopped, ${name}`, () =>
    withHarness(async ({ folder, logPath, runAgentOnce, server }) => {
      writeFileSync(logPath, "1\n");
      await runAgentOnce({ path });
      execSync(command, { cwd: folder });
      assert.deepEqual(await runAgentOnce({ path }), []);
      assert.equal(server.received().join(" "), lines);
      appendFileSync(logPath, "later\n");
      assert.deepEqual(await runAgentOnce({ path }), []);
      assert.equal(server.received().join(" "), `${lines} later`);
    }));
}

/** Each scheme rotates `app.log` to the name in `$to`, and leaves an empty log. */
const ROTATIONS: Readonly<Record<string, string>> = {
  rename: "mv app.log $to; : > app.log",
  // The new log may get the inode of the old one.
  "rename and gzip": "mv app.log $to; gzip $to; : > app.log",
  "rename and delayed gzip": "gzip -q app.log-*[0-9]; mv app.log $to; : > app.log",
  "rename and a gzip that sets a new time":
    "mv app.log $to; : > app.log; sleep .02; gzip < $to > $to.gz; rm $to",
  "copy-truncate": "cp app.log $to; : > app.log",
  "copy-truncate and gzip": "cp app.log $to; : > app.log; gzip $to",
  "copy-truncate and delayed gzip": "gzip -q app.log-*[0-9]; cp app.log $to; : > app.log",
};

for (const [scheme, command] of Object.entries(ROTATIONS))
  for (const header of ["", "header", "long header".repeat(100)])
    test(`${scheme} while stopped: logs that begin with the same ${header.length} bytes are read once`, () =>
      withHarness(async ({ folder, logPath, runAgentOnce, server }) => {
        const written: string[] = [];
        const write = (...lines: string[]) => {
          for (const line of lines.filter(Boolean)) {
            appendFileSync(logPath, `${line}\n`);
            written.push(line);
          }
        };
        let count = 0;
        const rotate = (line: string) => {
          // The pauses give the files distinct timestamps.
          execSync("sleep .02");
          write(line);
          execSync(`to=app.log-${++count}; ${command}`, { cwd: folder, stdio: "ignore" });
          write(header);
        };
        const assertAllSent = async () =>
          assert.deepEqual([await runAgentOnce(), server.received()], [[], written]);
        write(header);
        rotate("before the first start");
        written.splice(0, header ? 2 : 1);
        await assertAllSent();
        for (const lines of [["1"], ["2", "3", "4"], [], ["5", "6"]]) {
          for (const line of lines) rotate(line);
          await assertAllSent();
        }
        write("a line of this log alone");
        await assertAllSent();
        for (const line of ["7", "8"]) rotate(line);
        await assertAllSent();
      }));

for (const [name, first, command] of [
  ["copied", "", "echo 1 >> app.log; cp app.log app.log.1"],
  ["copied", "1\n", "cp app.log app.log.1"],
  ["copied by gzip", "", "echo 1 >> app.log; gzip < app.log > app.log.1.gz"],
  ["copied by gzip", "1\n", "gzip < app.log > app.log.1.gz"],
  ["beside another archive", "1\n", "echo other | gzip > app.log.1.gz"],
  ["compressed unchanged", "", "mv app.log app.log.1; gzip app.log.1; echo 1 > app.log"],
  ["compressed unchanged", "1\n", "mv app.log app.log.1; gzip app.log.1"],
  [
    "compressed to a dated name",
    "",
    "echo 1 >> app.log; gzip < app.log > app-20240514.log.gz; rm app.log",
  ],
] as const)
  test(`a log of ${first.length} bytes that is ${name} while the agent is stopped is sent once`, () =>
    withHarness(async ({ folder, logPath, runAgentOnce, server }) => {
      writeFileSync(logPath, first);
      await runAgentOnce();
      execSync(`sleep .02; ${command}; echo 2 >> app.log`, { cwd: folder });
      for (let run = 0; run < 2; run++)
        assert.deepEqual([await runAgentOnce(), server.received()], [[], ["1", "2"]]);
    }));

test("a rotation that was read and then compressed is not taken for that of the empty log", () =>
  withHarness(async ({ folder, logPath, withAgent, runAgentOnce, expectLines }) => {
    const run = (command: string) => execSync(`sleep .02; ${command}`, { cwd: folder });
    writeFileSync(logPath, "1\n");
    await withAgent(async () => {
      await expectLines("1");
      run("mv app.log app.log.1; : > app.log; echo 2 >> app.log.1");
      await expectLines("1", "2");
      // A line without a newline arrives when the agent has finished with the deleted file.
      run("printf 3 >> app.log.1; gzip < app.log.1 > app.log.1.gz; rm app.log.1");
      await expectLines("1", "2", "3");
    });
    run("echo 4 >> app.log");
    assert.deepEqual(await runAgentOnce(), []);
    await expectLines("1", "2", "3", "4");
  }));

test("a first line that was unfinished at the stop is read from the compressed rotation", () =>
  withHarness(async ({ folder, logPath, withAgent, runAgentOnce, server }) => {
    writeFileSync(logPath, "1");
    await withAgent(() => until("it is saved", () => existsSync(`${folder}/positions.yaml`)));
    execSync("mv app.log app.log.1; gzip app.log.1; echo 2 > app.log", { cwd: folder });
    assert.deepEqual([await runAgentOnce(), server.received()], [[], ["1", "2"]]);
  }));

test("stopping midway through a compressed rotation neither repeats nor loses lines", () =>
  withHarness(async ({ folder, logPath, runAgentOnce, withAgent, server }) => {
    const lines = Array.from({ length: 900 }, (_, index) => `${index} `.repeat(300));
    writeFileSync(logPath, `${lines.slice(0, 300).join("\n")}\n`);
    await runAgentOnce();
    appendFileSync(logPath, lines.slice(300).join("\n"));
    execSync("mv app.log app.log.1; gzip -1 app.log.1; echo new > app.log", { cwd: folder });
    // The rate limit keeps the agent from finishing the 600 unread lines before it is stopped.
    const scrape = "pipeline_stages: [limit: {rate: 1, burst: 10}]";
    await withAgent(
      () => until("some of the rotated lines are delivered", () => server.lines.length > 300),
      { scrape },
    );
    assert.ok(server.lines.length < 900);
    assert.deepEqual(await runAgentOnce(), []);
    assert.deepEqual(server.received(), [...lines, "new"]);
  }));

test("a compressed rotation whose lines end in CR alone is reported, not sent", () =>
  withHarness(async ({ folder, logPath, runAgentOnce, server }) => {
    writeFileSync(logPath, "");
    await runAgentOnce();
    appendFileSync(logPath, "one\rtwo\r");
    execSync("mv app.log app.log.1; echo new > app.log; gzip app.log.1", { cwd: folder });
    const later = new Date(Date.now() + 120_000);
    utimesSync(`${logPath}.1.gz`, later, later);
    assert.match((await runAgentOnce()).join(), /app\.log\.1\.gz.*CR alone/);
    assert.deepEqual(server.received(), ["new"]);
  }));

test("a rotated file that cannot be found is logged and counted once", () =>
  withHarness(async ({ folder, logPath, runAgentOnce, withAgent, expectLines }) => {
    writeFileSync(logPath, "1\n");
    await runAgentOnce();
    execSync("mkdir old; mv app.log old; echo 2 > app.log", { cwd: folder });
    await withAgent(async ({ messages, meter }) => {
      await expectLines("1", "2");
      assert.match(messages.join(), /lines may be lost.*up to byte 2/);
      assert.match(meter.print(), /lokits_agent_unrecovered_files_total 1/);
    });
    assert.deepEqual(await runAgentOnce(), []);
  }));

test("a log mirrored by copy and rename resumes at its offset, even mid-line", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "1\nha");
    await withAgent(async () => {
      await expectLines("1");
      execSync("cp app.log .new; echo lf >> .new; mv .new app.log", { cwd: folder });
      await expectLines("1", "half");
    });
    // Check again after shutdown, when the old file's partial line could have been sent.
    await expectLines("1", "half");
  }));

test("a preallocated log is read as it fills, even after a hole", () =>
  withHarness(async ({ folder, runAgentOnce, withAgent, expectLines }) => {
    const write = (text: string, offset: number) =>
      execSync(`echo ${text} | dd of=app.log bs=1 seek=${offset} conv=notrunc status=none`, {
        cwd: folder,
      });
    execSync("truncate -s 5M app.log", { cwd: folder });
    await runAgentOnce();
    write("1", 0);
    await runAgentOnce();
    await withAgent(async () => {
      write("2", 2);
      await expectLines("1", "2");
    });
    write("3", 1 << 20);
    await withAgent(() => expectLines("1", "2", "3"));
  }));

test("lastlog and a named pipe are skipped with one warning each", () =>
  withHarness(async ({ folder, runAgentOnce, expectLines }) => {
    // A sparse table with one binary record, which happens to contain a newline byte.
    writeFileSync(`${folder}/lastlog`, `${"\0".repeat(292_000)}\x11\n3epts/0\0\0\0`);
    execSync("mkfifo pipelog; echo 1 > syslog", { cwd: folder });
    assert.match(
      (await runAgentOnce({ path: "*log" })).toSorted().join("\n"),
      /^.*lastlog.*not a text file.*\n.*named pipe.*$/,
    );
    await expectLines("1");
  }));

test("the agent skips UTF-16 without a byte order mark until its encoding is named", () =>
  withHarness(async ({ logPath, runAgentOnce, expectLines }) => {
    writeFileSync(logPath, "first ü\nsecond\n", "utf16le");
    assert.match((await runAgentOnce()).join(), /encoding: utf-16le/);
    await runAgentOnce({ scrape: "encoding: utf-16le" });
    await expectLines("first ü", "second");
  }));

test("a file whose lines end in CR alone is skipped with the remedy", () =>
  withHarness(async ({ folder, runAgentOnce, expectLines }) => {
    const progress = "1%\r".repeat(1000);
    writeFileSync(`${folder}/a.log`, "first\rsecond\r");
    writeFileSync(`${folder}/b.log`, "\ufefffirst\rsecond", "utf16le");
    writeFileSync(`${folder}/c.log`, "long\r".repeat(1 << 20));
    writeFileSync(`${folder}/d.log.gz`, gzipSync("first\rsecond\r"));
    writeFileSync(`${folder}/e.log`, `${progress}done\nnext\rbar`);
    const scrape = "decompression: {enabled: true, initial_delay: 0s}";
    const messages = await runAgentOnce({ path: "*.log*", scrape });
    assert.deepEqual(
      messages.map((text) => /CR alone.*tr /.test(text) && /\w\.log/.exec(text)?.[0]).toSorted(),
      ["a.log", "b.log", "c.log", "d.log"],
    );
    await expectLines(`${progress}done`, "next\rbar");
  }));

test("replacing a file that was rejected for its line ends reports no loss", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
    writeFileSync(logPath, "1\r2\r");
    // Only an old unfinished line is examined at once.
    utimesSync(logPath, 1000, 1000);
    await withAgent(async ({ messages }) => {
      await until("the file is rejected", () => messages.length > 0);
      execSync("tr '\\r' '\\n' < app.log > .new; mv .new app.log", { cwd: folder });
      await expectLines("1", "2");
      assert.match(messages.join("\n"), /^.*CR alone.*$/);
    });
  }));
