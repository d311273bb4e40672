/** Tests reloading credential files in a running server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../sim/clock.ts";
import { FileReloader, reloadEvery } from "./reload.ts";

const PERIOD_MS = 10_000;

/**
 * Sets up a reloader for two in-memory files, "cert" and "key", which load only if their contents
 * are equal. `poll()` advances the clock by one period and checks the files.
 */
async function setup(onLoaded?: (content: string) => void) {
  const files = new Map([
    ["cert", "1"],
    ["key", "1"],
  ]);
  const clock = new SimClock(1_000_000_000_000n);
  const logLines: string[] = [];
  const gauges = new Map<string, number>();
  let activeContent = "";
  let loadAttempts = 0;
  const reloader = new FileReloader(
    "tls",
    async (read) => {
      loadAttempts++;
      const cert = await read("cert");
      const key = await read("key");
      if (cert !== key) throw new Error("the key does not match");
      activeContent = cert;
      onLoaded?.(cert);
    },
    {
      clock,
      logger: {
        log: (level, message, fields) =>
          logLines.push(`${level} ${message} ${fields?.["files"]} ${fields?.["err"] ?? ""}`.trim()),
      },
      meter: {
        count() {},
        observe() {},
        gauge: (name, value, labels) => gauges.set(`${name} ${labels?.["files"]}`, value),
      },
      read: async (path) => {
        const text = files.get(path);
        if (text === undefined) throw new Error(`no file ${path}`);
        return text;
      },
    },
  );
  await reloader.open();
  return {
    files,
    logLines,
    gauges,
    clock,
    reloader,
    activeContent: () => activeContent,
    loadAttempts: () => loadAttempts,
    poll: async () => {
      await clock.advance(PERIOD_MS);
      await reloader.poll();
    },
  };
}

// The clock starts at second 1000, and each poll adds 10 seconds.
const SUCCESS_GAUGE = "lokits_files_last_reload_successful tls";
const TIMESTAMP_GAUGE = "lokits_files_last_reload_success_timestamp_seconds tls";

test("unchanged files are not reloaded", async () => {
  const { loadAttempts, poll, logLines, gauges } = await setup();
  await poll();
  await poll();
  assert.equal(loadAttempts(), 1);
  assert.deepEqual(logLines, []);
  assert.deepEqual([gauges.get(SUCCESS_GAUGE), gauges.get(TIMESTAMP_GAUGE)], [1, 1000]);
});

test("a change is applied, logged and timestamped", async () => {
  const { files, activeContent, poll, logLines, gauges } = await setup();
  files.set("cert", "2").set("key", "2");
  await poll();
  assert.equal(activeContent(), "2");
  assert.deepEqual(logLines, ["info files reloaded tls"]);
  assert.equal(gauges.get(TIMESTAMP_GAUGE), 1010);
});

test("a partial change keeps the old state, is logged once, and is applied when complete", async () => {
  const { files, activeContent, poll, logLines, gauges } = await setup();
  files.set("cert", "2");
  await poll();
  await poll();
  assert.equal(activeContent(), "1");
  assert.deepEqual(logLines, [
    "warn files not reloaded, keeping the previous version tls Error: the key does not match",
  ]);
  assert.deepEqual([gauges.get(SUCCESS_GAUGE), gauges.get(TIMESTAMP_GAUGE)], [0, 1000]);
  files.set("key", "2");
  await poll();
  assert.equal(activeContent(), "2");
  assert.deepEqual([gauges.get(SUCCESS_GAUGE), gauges.get(TIMESTAMP_GAUGE)], [1, 1030]);
});

test("a file that is deleted and recreated is reloaded", async () => {
  const { files, activeContent, poll, logLines } = await setup();
  files.delete("cert");
  await poll();
  await poll();
  assert.equal(logLines.length, 1);
  files.set("cert", "2").set("key", "2");
  await poll();
  assert.equal(activeContent(), "2");
});

test("changing a file that a failed load never reached causes one retry, not one per poll", async () => {
  const { files, poll, logLines, loadAttempts } = await setup();
  files.delete("cert");
  await poll();
  files.set("key", "2");
  await poll();
  assert.equal(logLines.length, 2);
  await poll();
  await poll();
  assert.equal(logLines.length, 2);
  // The attempts are the initial load and one for each of the two changes.
  assert.equal(loadAttempts(), 3);
});

test("reverting a bad change reports success again", async () => {
  const { files, activeContent, poll, gauges } = await setup();
  files.set("key", "x");
  await poll();
  files.set("key", "1");
  await poll();
  assert.deepEqual([activeContent(), gauges.get(SUCCESS_GAUGE)], ["1", 1]);
});

test("reloadEvery() polls once per period until aborted, and never with a period of 0", async () => {
  const { clock, reloader, activeContent, files } = await setup();
  const end = new AbortController();
  const polling = reloadEvery([reloader], { periodMs: PERIOD_MS, clock, signal: end.signal });
  files.set("cert", "2").set("key", "2");
  await clock.advance(PERIOD_MS - 1);
  assert.equal(activeContent(), "1");
  await clock.advance(1);
  // Digests are computed outside the simulated clock, so wait until the polling loop sleeps again.
  while (clock.sleepers === 0) await new Promise((resolve) => setImmediate(resolve));
  assert.equal(activeContent(), "2");
  end.abort();
  await polling;
  assert.equal(clock.sleepers, 0);
  // With a period of 0, this returns at once although the signal never aborts.
  await reloadEvery([], { periodMs: 0, clock, signal: new AbortController().signal });
});

test("the gauge reports a reload before any request can see the new files", async () => {
  let gaugeAfterLoad: Promise<number | undefined> | undefined;
  const { files, gauges, poll } = await setup((content) => {
    if (content === "2") gaugeAfterLoad = readBeforeNextTurn();
  });
  // Requests are handled only in later turns of the event loop, which microtasks do not reach.
  const readBeforeNextTurn = async () => {
    for (let microtasks = 0; microtasks < 100; microtasks++) await Promise.resolve();
    return gauges.get(SUCCESS_GAUGE);
  };
  files.set("cert", "2");
  await poll();
  assert.equal(gauges.get(SUCCESS_GAUGE), 0);
  files.set("key", "2");
  await poll();
  assert.equal(await gaugeAfterLoad, 1);
});
