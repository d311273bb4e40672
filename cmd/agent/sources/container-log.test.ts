/** Tests the search for the first line behind the damage in a container's log. */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { ContainerLog } from "./container-log.ts";
import type { DockerApi } from "./docker-api.ts";

test("the first line behind the damage is found, although a tail that starts at it skips lines", async () => {
  for (let behind = 5; behind < 200; behind++) {
    // The lines have the seconds from 1 on, and the damage is between 40 and 41.
    const open = async (path: string) => {
      const tail = Number(/tail=(\d+)/.exec(path)![1]);
      const start = Math.max(1, tail > behind ? 42 + behind - tail : 41 + behind - tail);
      const second = tail === behind + 1 ? 44 : start;
      const line = Buffer.from(`${new Date(1000 * second).toISOString()} ${"x".repeat(50)}\n`);
      return Object.assign(Readable.from([line]), { headers: {} });
    };
    const log = new ContainerLog({ open } as unknown as DockerApi, "id");
    const range = { sinceNs: 40_500_000_000n, readNs: 0n };
    const response = await log.openBehindDamage(range, new AbortController().signal);
    assert.equal(response?.firstNs, 41_000_000_000n, `${behind} lines behind the damage`);
  }
});
