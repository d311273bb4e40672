/**
 * Tests rotations that leave no trace in the log, because it is empty or has only its header both
 * before and after them. The commands block the agent's thread, so they run between two polls.
 */
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { sleep, withHarness } from "../testing/harness.ts";

/** Each command saves `app.log` for the `$n`th time. The log is truncated afterwards. */
const COPIES: Readonly<Record<string, string>> = {
  "a counter": "cp app.log app.log.$n",
  "a number before the extension": "cp app.log app.$n.log",
  "the same name each time": "cp app.log app.log.old",
  gzip: "cp app.log app.log.$n; gzip app.log.$n",
  "gzip with a new time": "gzip < app.log > app.log.$n.gz",
  "gzip and a number before the extension": "gzip < app.log > app.$n.log.gz",
  "delayed gzip": "gzip -q app.log.*[0-9]; cp app.log app.log.$n",
};

for (const [scheme, copy] of Object.entries(COPIES))
  for (const header of ["", "header\n"])
    for (const state of ["running", "stopped"])
      test(`a log of ${header.length} bytes is filled and copied with ${scheme} while the agent is ${state}`, () =>
        withHarness(async ({ folder, logPath, withAgent, runAgentOnce, expectLines }) => {
          const written = header ? ["header"] : [];
          const rotate = (n: number) => {
            execSync(`n=${n}; sleep .02; echo ${n} >> app.log; ${copy}`, {
              cwd: folder,
              stdio: "ignore",
            });
            writeFileSync(logPath, header);
            written.push(`${n}`, ...(header ? ["header"] : []));
          };
          const assertQuietRun = async () => {
            const messages = await runAgentOnce();
            // The agent cannot tell whether an overwritten copy had lines after its position.
            if (!copy.endsWith(".old")) assert.deepEqual(messages, []);
          };
          writeFileSync(logPath, header);
          if (state === "running")
            await withAgent(async ({ messages }) => {
              await until("the log is saved", () => existsSync(`${folder}/positions.yaml`));
              for (const n of [1, 2, 3]) {
                rotate(n);
                await expectLines(...written);
              }
              assert.deepEqual(messages, []);
            });
          else
            for (const n of [1, 2, 3]) {
              await assertQuietRun();
              rotate(n);
            }
          await assertQuietRun();
          await expectLines(...written);
        }));

for (const [name, command] of Object.entries({
  "renamed to app.1.log.gz": "echo 1 >> app.log; mv app.log app.1.log; gzip app.1.log",
  "renamed to app-1.log.gz": "echo 1 >> app.log; mv app.log app-1.log; gzip app-1.log",
  "compressed before and after it is filled":
    "gzip < app.log > app.log.2.gz; sleep .02; echo 1 >> app.log; gzip < app.log > app.log.1.gz",
  "renamed to app.2.log.gz, and its successor to app.1.log":
    "mv app.log app.2.log; gzip app.2.log; sleep .02; echo 1 > app.1.log",
  "beside unrelated numbered logs": "echo other > app-1.log; echo 1 > app.log.1",
}))
  test(`a log that was empty at the stop is sent once if it is ${name}`, () =>
    withHarness(async ({ folder, logPath, runAgentOnce, server }) => {
      writeFileSync(logPath, "");
      await runAgentOnce();
      execSync(`sleep .02; ${command}; echo 2 > app.log`, { cwd: folder });
      for (let run = 0; run < 2; run++)
        assert.deepEqual([await runAgentOnce(), server.received()], [[], ["1", "2"]]);
    }));

test("a renamed file that is compressed as the empty log gets its first line is not sent again", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
    const run = (command: string) => execSync(`sleep .02; ${command}`, { cwd: folder });
    writeFileSync(logPath, "1\n");
    await withAgent(async () => {
      await expectLines("1");
      run("mv app.log app.log.1; : > app.log; echo 2 >> app.log.1");
      await expectLines("1", "2");
      run("echo 3 >> app.log.1; gzip < app.log.1 > app.log.1.gz; rm app.log.1; echo 4 >> app.log");
      await expectLines("1", "2", "3", "4");
      await sleep(100);
    });
    await expectLines("1", "2", "3", "4");
  }));

test("a log is sent once wherever the polls fall between its compression and its truncation", () =>
  withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
    const written: string[] = [];
    writeFileSync(logPath, "");
    await withAgent(async () => {
      await until("the log is saved", () => existsSync(`${folder}/positions.yaml`));
      for (const pauseMs of [1, 3, 6, 9, 12, 25]) {
        const command = `sleep .02; echo ${pauseMs} >> app.log; gzip < app.log > app.log.${pauseMs}.gz`;
        execSync(command, { cwd: folder });
        await sleep(pauseMs);
        writeFileSync(logPath, "");
        written.push(`${pauseMs}`);
        await sleep(60);
        await expectLines(...written);
      }
    });
  }));
