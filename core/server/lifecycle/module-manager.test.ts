/** Tests the start and stop order of modules, failure handling, and reported states. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SimClock } from "../../sim/clock.ts";
import { defineModule, type Module } from "./module.ts";
import { ModuleManager, type ModuleManagerOptions } from "./module-manager.ts";

const OPTIONS: ModuleManagerOptions = { logger: NOOP_LOGGER, runShutdown: (stop) => stop(500) };

/**
 * Creates modules that take one second to start and two to stop, and that log when they have done
 * so. `dependencies` lists the modules that each one needs.
 */
function setUp(
  dependencies: Readonly<Record<string, string[]>>,
  overrides: readonly Partial<Module>[] = [],
) {
  const clock = new SimClock();
  const log: string[] = [];
  const record = (event: string) => void log.push(`${event} at ${clock.ticksMs() / 1000}s`);
  const modules = Object.entries(dependencies).map(
    ([name, needs]): Module => ({
      name,
      needs,
      start: () => clock.sleep(1000).then(() => record(`${name} started`)),
      stop: () => clock.sleep(2000).then(() => record(`${name} stopped`)),
      ...overrides.find((item) => item.name === name),
    }),
  );
  const createManager = (...names: string[]) => new ModuleManager(names, modules, OPTIONS);
  const formatStates = (manager: ModuleManager) =>
    manager.states().map(({ name, state }) => `${name} ${state}`);
  return { clock, log, createManager, formatStates };
}

const DEPENDENCIES = {
  api: ["disk", "memory"],
  memory: ["disk"],
  disk: [],
  sweeper: ["disk"],
  unused: ["disk"],
};

test("modules start after their dependencies, and stop as soon as their dependents have", async () => {
  const { clock, log, createManager } = setUp(DEPENDENCIES);
  const manager = createManager("sweeper", "api");
  const started = manager.start();
  await clock.advance(10_000);
  await started;
  assert.deepEqual(log.splice(0), [
    "disk started at 1s",
    "sweeper started at 2s",
    "memory started at 3s",
    "api started at 4s",
  ]);
  const stopped = manager.stop();
  await clock.advance(10_000);
  await stopped;
  assert.deepEqual(log, [
    "api stopped at 12s",
    "sweeper stopped at 12s",
    "memory stopped at 14s",
    "disk stopped at 16s",
  ]);
});

test("a failed start stops the earlier modules and skips the later ones", async () => {
  const start = () => Promise.reject(new Error("out of memory"));
  const { clock, log, createManager, formatStates } = setUp(DEPENDENCIES, [
    { name: "memory", start },
  ]);
  const manager = createManager("disk", "sweeper", "memory", "api");
  const failed = assert.rejects(manager.start(), /out of memory/);
  await clock.advance(10_000);
  await failed;
  assert.deepEqual(log, [
    "disk started at 1s",
    "sweeper started at 2s",
    "sweeper stopped at 4s",
    "disk stopped at 6s",
  ]);
  assert.deepEqual(formatStates(manager), [
    "disk Terminated",
    "sweeper Terminated",
    "memory Failed",
    "api New",
  ]);
});

test("a failed stop does not prevent other modules from stopping", async () => {
  const stop = () => Promise.reject(new Error("store is unavailable"));
  const { clock, log, createManager } = setUp(DEPENDENCIES, [{ name: "memory", stop }]);
  const manager = createManager("api");
  const started = manager.start();
  await clock.advance(3000);
  await started;
  const failed = assert.rejects(manager.stop(), /store is unavailable/);
  await clock.advance(10_000);
  await failed;
  // The first three entries are the starts.
  assert.deepEqual(log.slice(3), ["api stopped at 5s", "disk stopped at 7s"]);
});

test("shutdown aborts the start signal at once and passes the grace period to stop()", async () => {
  const events: string[] = [];
  const { clock, createManager } = setUp({ watcher: [], api: ["watcher"] }, [
    {
      name: "watcher",
      start: (signal) => signal.addEventListener("abort", () => events.push("ending")),
    },
    { name: "api", stop: (waitMs) => events.push(`within ${waitMs}`) },
  ]);
  const manager = createManager("api");
  const started = manager.start();
  await clock.advance(1000);
  await started;
  const stopped = manager.stop();
  await clock.advance(2000);
  await stopped;
  assert.deepEqual(events, ["ending", "within 500"]);
});

test("states() lists the target's modules, and ready() checks all modules", async () => {
  let reason: string | undefined = "replaying";
  let state: "Terminated" | undefined;
  const memory = { name: "memory", getNotReadyReason: () => reason, state: () => state };
  const { clock, createManager, formatStates } = setUp(DEPENDENCIES, [memory]);
  const manager = createManager("memory", "api");
  assert.deepEqual(manager.ready(), { ok: false, text: "replaying" });
  const started = manager.start();
  // At 1.5 s, disk has started and memory is starting. Disk is only a dependency, so it is not
  // listed.
  await clock.advance(1500);
  assert.deepEqual(formatStates(manager), ["memory Starting", "api New"]);
  reason = undefined;
  // At 2.5 s, memory is running and api is starting.
  await clock.advance(1000);
  const text = "Some services are not Running:\nRunning: 1\nStarting: 1";
  assert.deepEqual(manager.ready(), { ok: false, text });
  await clock.advance(1000);
  await started;
  assert.deepEqual(manager.ready(), { ok: true, text: "ready" });
  state = "Terminated";
  assert.deepEqual(formatStates(manager), ["memory Terminated", "api Running"]);
  manager.leave();
  assert.deepEqual(manager.ready(), { ok: false, text: "Application is stopping" });
});

test("an unknown module and a dependency cycle are rejected", () => {
  const { createManager } = setUp({ a: ["b"], b: ["a"], c: ["d"] });
  assert.throws(() => createManager("a"), /circular module dependency: a, b, a/);
  assert.throws(() => createManager("c"), /unknown module d/);
});

test("a module's instance is available from its start, and is passed to close()", async () => {
  const closed: string[] = [];
  const file = defineModule({
    name: "file",
    needs: [],
    open: async () => "handle",
    close: (instance) => closed.push(instance),
  });
  assert.throws(() => file.instance, /file is used before it has started/);
  const manager = new ModuleManager(["file"], [file], OPTIONS);
  await manager.start();
  assert.equal(file.instance, "handle");
  await manager.stop();
  assert.deepEqual(closed, ["handle"]);
});
