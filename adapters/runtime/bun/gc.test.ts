/** Tests the garbage collection triggers by measuring the memory use of child processes. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { findNextCollection, watchLimit } from "./gc.ts";

test("watchGarbage() bounds the memory growth of a process that allocates heavily", () => {
  // A separate process excludes other tests' garbage. It retains 20 MB, and grows by 100 MB without
  // the watcher.
  const program = join(import.meta.dirname, "testing/gc-growth.ts");
  const { stdout } = spawnSync(process.execPath, [program], { encoding: "utf8" });
  assert.ok(Number(stdout) > 0 && Number(stdout) < 85, `grew by ${stdout} MB`);
});

test("watchLimit() keeps garbage from taking a process over its limit", () => {
  // The program's argument is its limit in MB, and it prints its peak. Without the watcher, it
  // reaches 375 MB.
  const program = join(import.meta.dirname, "testing/near-limit.ts");
  const { stdout } = spawnSync(process.execPath, [program, "340"], { encoding: "utf8" });
  assert.ok(Number(stdout) > 200 && Number(stdout) < 340, `took ${stdout} MB`);
});

test("watchLimit() returns fragmented memory although the event loop is never idle", () => {
  // The program ends only once the memory has been returned.
  const program = join(import.meta.dirname, "testing/busy-fragmented.ts");
  const { stdout } = spawnSync(process.execPath, [program], { encoding: "utf8", timeout: 30_000 });
  assert.equal(stdout, "kept 1024 buffers\n");
});

test("watchLimit() collects before an announced allocation that would come near the limit", () => {
  const limit = Math.ceil(process.memoryUsage.rss() / 0.6);
  const stop = new AbortController();
  let collections = 0;
  const check = watchLimit(stop.signal, limit, () => collections++);
  stop.abort();
  check(0);
  assert.equal(collections, 0);
  check(limit / 2);
  assert.equal(collections, 1);
});

test("a large process collects later than a small one, and more often as it nears its limit", () => {
  const findMib = (limit: number, baseline: number, mapped = 0) =>
    findNextCollection({
      limit: limit << 20,
      baseline: baseline << 20,
      mappedBytes: mapped << 20,
    }) /
    2 ** 20;
  assert.equal(findMib(256, 100), 192);
  assert.equal(findMib(1024, 500), 864);
  // The kernel drops mapped pages before it kills the process.
  assert.equal(findMib(1024, 500, 40), 904);
  assert.equal(findMib(1024, 820), 874);
  assert.equal(findMib(1024, 950), 982);
});
