import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { addSharedPoll } from "./shared-poll.ts";

/** Adds a poll that logs its name. The promise resolves when it has run for the first time. */
function addLoggedPoll(name: string, log: string[], signal: AbortSignal): Promise<void> {
  // The shared timer does not keep the process alive.
  const keepAlive = setInterval(() => {}, 1000);
  return new Promise((resolve) => {
    addSharedPoll(signal, () => {
      log.push(name);
      clearInterval(keepAlive);
      resolve();
    });
  });
}

test("polls run together, each until its own signal aborts", async () => {
  const log: string[] = [];
  const [short, long] = [new AbortController(), new AbortController()];
  addSharedPoll(AbortSignal.abort(), () => log.push("aborted"));
  addSharedPoll(short.signal, () => log.push("short"));
  await addLoggedPoll("long", log, long.signal);
  assert.deepEqual(log.splice(0), ["short", "long"]);

  short.abort();
  await addLoggedPoll("late", log, long.signal);
  assert.deepEqual(log.splice(0), ["long", "late"]);

  long.abort();
  const again = new AbortController();
  await addLoggedPoll("again", log, again.signal);
  again.abort();
  assert.deepEqual(log, ["again"]);
});

test("a poll does not keep the process alive", () => {
  const module = JSON.stringify(join(import.meta.dirname, "shared-poll.ts"));
  const program = `import { addSharedPoll } from ${module};
    addSharedPoll(new AbortController().signal, () => {});`;
  const { status } = spawnSync(process.execPath, ["-e", program], { timeout: 30_000 });
  assert.equal(status, 0);
});
