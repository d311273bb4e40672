/** What becomes of lines when files turn over: the runs of fixtures/promtail/behaviour.json, with nothing lost. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  copyFileSync,
  renameSync,
  symlinkSync,
  truncateSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { given, pause, without } from "../testing/given.ts";

test("a line waits for its newline", () =>
  given(async ({ log, run, came, server }) => {
    writeFileSync(log, "l1\nl2\n");
    await run(async () => {
      await came("l1", "l2");
      appendFileSync(log, "half");
      await pause(60);
      assert.equal(server.lines.length, 2);
      appendFileSync(log, " done\n");
      await came("l1", "l2", "half done");
      assert.match(server.lines[0]!.labels, /^\{filename="[^"]*app\.log", job="t"\}$/);
    });
  }));

test("rotation by rename: what is still written to the old file comes too", () =>
  given(async ({ log, run, came }) => {
    writeFileSync(log, "l1\n");
    await run(async () => {
      await came("l1");
      renameSync(log, `${log}.1`);
      appendFileSync(`${log}.1`, "l2\n");
      writeFileSync(log, "l3\n");
      await came("l1", "l2", "l3");
      appendFileSync(`${log}.1`, "l4\n");
      await came("l1", "l2", "l3", "l4");
    });
  }));

test("a renamed file that the path matches too is not read again", () =>
  given(async ({ log, run, came }) => {
    writeFileSync(log, "l1\nl2\n");
    const both = { path: "app.log*" };
    await run(async () => {
      await came("l1", "l2");
      renameSync(log, `${log}.1`);
      writeFileSync(log, "l3\n");
      await came("l1", "l2", "l3");
      await pause(150);
    }, both);
    await run(async () => {
      appendFileSync(`${log}.1`, "l4\n");
      await came("l1", "l2", "l3", "l4");
      await pause(50);
      await came("l1", "l2", "l3", "l4");
    }, both);
  }));

test("copied and truncated, then at once more bytes than before", () =>
  given(async ({ log, run, came }) => {
    writeFileSync(log, "l1\nl2\n");
    await run(async () => {
      await came("l1", "l2");
      truncateSync(log);
      appendFileSync(log, "l3\nl4\nl5\nl6\n");
      await came("l1", "l2", "l3", "l4", "l5", "l6");
    });
  }));

test("deleted and made again, with more in it than before", () =>
  given(async ({ log, run, came }) => {
    writeFileSync(log, "l1\n");
    await run(async () => {
      await came("l1");
      unlinkSync(log);
      await pause(150);
      writeFileSync(log, "l2\nl3\n");
      await came("l1", "l2", "l3");
    });
  }));

test("a link that leads to another file", () =>
  given(async ({ folder, log, run, came }) => {
    writeFileSync(join(folder, "one.txt"), "l1\n");
    writeFileSync(join(folder, "two.txt"), "l2\n");
    symlinkSync("one.txt", log);
    await run(async () => {
      await came("l1");
      unlinkSync(log);
      symlinkSync("two.txt", log);
      await came("l1", "l2");
    });
  }));

for (const path of ["app.log", "app.log*"]) {
  test(`copy-truncate under ${path}: what was not read yet comes from the copies, once`, () =>
    given(async ({ log, run, came }) => {
      const rotate = (line: string, ending: string) => {
        appendFileSync(log, `${line}\n`);
        copyFileSync(log, log + ending);
        truncateSync(log);
      };
      writeFileSync(log, "l1\n");
      await run(
        async () => {
          await came("l1");
          rotate("l2", "-1");
          await came("l1", "l2");
          rotate("l3", "-2");
          appendFileSync(log, "l4\n");
          await came("l1", "l2", "l3", "l4");
        },
        { path },
      );
      rotate("l5", "-3");
      await pause(20);
      rotate("l6", "-4");
      appendFileSync(log, "l7\n");
      const all = ["l1", "l2", "l3", "l4", "l5", "l6", "l7"];
      await run(() => came(...all).then(() => pause(150)), { path });
      await came(...all);
    }));
}

for (const manner of ["create", "create\ncompress\ndelaycompress", "copytruncate"]) {
  test(
    `logrotate with ${manner.replaceAll("\n", ", ")}`,
    { skip: without("/usr/sbin/logrotate") },
    () =>
      given(async ({ folder, log, run, came, server }) => {
        const [config, lines] = [join(folder, "logrotate.conf"), ["first"]];
        writeFileSync(config, `${log} {\nrotate 3\n${manner}\n}\n`, { mode: 0o644 });
        writeFileSync(log, "first\n");
        const turn = () => {
          const more = Array.from({ length: 50 }, (_, index) => `line ${lines.length + index}`);
          appendFileSync(log, `${more.join("\n")}\n`);
          lines.push(...more);
          execFileSync("/usr/sbin/logrotate", [
            "--force",
            "--state",
            join(folder, "state"),
            config,
          ]);
        };
        await run(async () => {
          await came("first");
          for (let round = 0; round < 6; round++) {
            turn();
            await came(...lines);
          }
        });
        turn();
        await run(() => came(...lines));
        assert.deepEqual(server.of(), lines);
      }),
  );
}

for (const rotation of ["rename", "copy-truncate"]) {
  test(`rotation by ${rotation} adopts no excluded or unrelated file`, () =>
    given(async ({ folder, log, run, came }) => {
      const source = `static_configs: [{labels: {job: t, __path__: "${log}", __path_exclude__: "${folder}/*.{1,7}"}}]`;
      writeFileSync(log, "one\n");
      await run(() => came("one"), { source });
      appendFileSync(log, "two\n");
      // The old log is recognised by inode or content, so it is finished under its excluded name.
      (rotation === "rename" ? renameSync : copyFileSync)(log, `${log}.1`);
      await pause(20);
      for (const name of ["app.log.7", "app.log-10.0.0.8", "app-2024-05-14-audit.log"])
        writeFileSync(join(folder, name), `${name}\n`);
      await pause(20);
      writeFileSync(log, "three\n");
      await run(() => came("one", "two", "three"), { source });
      await came("one", "two", "three");
    }));
}
