import assert from "node:assert/strict";
import { test } from "node:test";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { checkTenant } from "../../model/tenant.ts";
import { SimDisk } from "../../sim/disk.ts";
import { SECOND, START, Testbed } from "../ingester/testing/testbed.ts";
import { readRows, requestAll } from "./rows-view.ts";

test("a request for a short range reads no more beside one for a long range", async () => {
  const testbed = await new Testbed(new SimDisk({ seed: 1 }), {}).start();
  const { lines, deps } = testbed.ingester;
  // Each line fills a frame.
  for (let second = 0n; second < 4n; second++) {
    for (const app of ["long", "short"])
      await testbed.push("a", app, [[START + second * SECOND, app.padEnd(200_000, "."), {}]]);
    await testbed.ingester.seal();
  }
  const [long, short] = lines.chunks.values();
  const { signal } = new AbortController();
  const view = lines.openView(checkTenant("a"), false, signal);
  const frames = new Set<string>();
  const frameCache = { get: (name: string) => void frames.add(name), set() {} } as never;
  const newest = { minTime: short!.maxTime, maxTime: short!.maxTime };
  const requests = [requestAll(short!, newest), requestAll(long!)];
  const found = await readRows({ ...view, frameCache }, requests, new Pacer(deps.clock, signal));
  assert.deepEqual(
    found.map((blocks) => blocks.reduce((sum, { rows }) => sum + rows, 0)),
    [1, 4],
  );
  assert.equal(frames.size, 5);
});
