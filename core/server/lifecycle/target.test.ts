/** The order in which parts start and stop, what becomes of them when one fails, and what is told of them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SILENT } from "../../ports/journal.ts";
import { SimClock } from "../../sim/clock.ts";
import { opened, type Part } from "./part.ts";
import { Target, type TargetOptions } from "./target.ts";

const OPTIONS: TargetOptions = { journal: SILENT, within: (stop) => stop(500) };

/** Parts that take a second to start and two to stop, and write down when they have. */
function given(needs: Readonly<Record<string, string>>, own: readonly Partial<Part>[] = []) {
  const clock = new SimClock();
  const log: string[] = [];
  const told = (what: string) => void log.push(`${clock.ticksMs() / 1000} ${what}`);
  const parts = Object.entries(needs).map(
    ([name, needed]): Part => ({
      name,
      needs: needed.split(" ").filter((each) => each !== ""),
      start: () => clock.sleep(1000).then(() => told(`+${name}`)),
      stop: () => clock.sleep(2000).then(() => told(`-${name}`)),
      ...own.find((each) => each.name === name),
    }),
  );
  const target = (names: string) => new Target(names.split(" "), parts, OPTIONS);
  const statesOf = (of: Target) => of.states().map(({ name, state }) => `${name} ${state}`);
  return { clock, log, target, statesOf };
}

const NEEDS = { api: "disk memory", memory: "disk", disk: "", sweeper: "disk", unused: "disk" };

test("parts start after what they need, and stop before it, each as soon as it can", async () => {
  const { clock, log, target } = given(NEEDS);
  const all = target("sweeper api");
  const started = all.start();
  await clock.advance(10_000);
  await started;
  assert.deepEqual(log.splice(0), ["1 +disk", "2 +sweeper", "3 +memory", "4 +api"]);
  const stopped = all.stop();
  await clock.advance(10_000);
  await stopped;
  assert.deepEqual(log, ["12 -api", "12 -sweeper", "14 -memory", "16 -disk"]);
});

test("where a part does not start, those before it are stopped and those after it never start", async () => {
  const start = () => Promise.reject(new Error("no room"));
  const { clock, log, target, statesOf } = given(NEEDS, [{ name: "memory", start }]);
  const all = target("disk sweeper memory api");
  const failed = assert.rejects(all.start(), /no room/);
  await clock.advance(10_000);
  await failed;
  assert.deepEqual(log, ["1 +disk", "2 +sweeper", "4 -sweeper", "6 -disk"]);
  assert.deepEqual(statesOf(all), [
    ...["disk Terminated", "sweeper Terminated", "memory Failed", "api New"],
  ]);
});

test("a part that does not stop in order keeps nobody else from it", async () => {
  const stop = () => Promise.reject(new Error("store is away"));
  const { clock, log, target } = given(NEEDS, [{ name: "memory", stop }]);
  const all = target("api");
  const started = all.start();
  await clock.advance(3000);
  await started;
  const failed = assert.rejects(all.stop(), /store is away/);
  await clock.advance(10_000);
  await failed;
  assert.deepEqual(log.slice(3), ["5 -api", "7 -disk"]);
});

test("what only watches hears of the stop at once, and who answers requests how long they may take", async () => {
  const heard: string[] = [];
  const { clock, target } = given({ watcher: "", api: "watcher" }, [
    {
      name: "watcher",
      start: (signal) => signal.addEventListener("abort", () => heard.push("ending")),
    },
    { name: "api", stop: (waitMs) => heard.push(`within ${waitMs}`) },
  ]);
  const all = target("api");
  const started = all.start();
  await clock.advance(1000);
  await started;
  const stopped = all.stop();
  await clock.advance(2000);
  await stopped;
  assert.deepEqual(heard, ["ending", "within 500"]);
});

test("states are those of the parts that the target names, readiness that of all", async () => {
  let why: string | undefined = "replaying";
  let state: "Terminated" | undefined;
  const memory = { name: "memory", unready: () => why, state: () => state };
  const { clock, target, statesOf } = given(NEEDS, [memory]);
  const all = target("memory api");
  assert.deepEqual(all.ready(), { ok: false, text: "replaying" });
  const started = all.start();
  await clock.advance(1500);
  assert.deepEqual(statesOf(all), ["memory Starting", "api New"]);
  why = undefined;
  await clock.advance(1000);
  const text = "Some services are not Running:\nRunning: 1\nStarting: 1";
  assert.deepEqual(all.ready(), { ok: false, text });
  await clock.advance(1000);
  await started;
  assert.deepEqual(all.ready(), { ok: true, text: "ready" });
  state = "Terminated";
  assert.deepEqual(statesOf(all), ["memory Terminated", "api Running"]);
  all.leave();
  assert.deepEqual(all.ready(), { ok: false, text: "Application is stopping" });
});

test("a part that is not there, and parts that need each other, are mistakes of ours", () => {
  const { target } = given({ a: "b", b: "a", c: "d" });
  assert.throws(() => target("a"), /parts need each other: a, b, a/);
  assert.throws(() => target("c"), /there is no part d/);
});

test("what a part has opened is there from its start on, and for its stop", async () => {
  const closed: string[] = [];
  const file = opened({
    name: "file",
    needs: [],
    open: async () => "handle",
    close: (it) => closed.push(it),
  });
  assert.throws(() => file.it, /file is used before it has started/);
  const all = new Target(["file"], [file], OPTIONS);
  await all.start();
  assert.equal(file.it, "handle");
  await all.stop();
  assert.deepEqual(closed, ["handle"]);
});
