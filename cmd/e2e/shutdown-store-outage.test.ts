/**
 * Tests that shutdown during a store outage finishes in time, logs it and loses no acknowledged
 * line.
 */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { startFaultyProxy } from "../../scripts/integration/faulty-proxy.ts";
import { MockS3 } from "../../scripts/integration/mock-s3.ts";
import { bucketConfig } from "../testing/bucket-config.ts";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

/** The probability of each fault that the proxy can inject. */
const NO_FAULTS = { slowDown: 0, silence: 0, reset: 0, flip: 0 };

/**
 * Starts a server, makes the store fail and calls `run` once a flush is stuck. With "slowDown" the
 * store throttles every request, and with "silence" it never responds.
 * `recoverAndQuery` repairs the store, restarts the server and returns the lines that it finds.
 */
async function withStalledFlush(
  kind: "slowDown" | "silence",
  flags: readonly string[],
  run: (fixture: {
    stop: () => Promise<{ code: number; log: string }>;
    recoverAndQuery: () => Promise<string>;
  }) => Promise<void>,
): Promise<void> {
  const s3 = await new MockS3("S3").listen();
  await s3.makeBucket("logs");
  const faults = { ...NO_FAULTS };
  // The last argument is the random seed.
  const proxy = await startFaultyProxy(s3.endpoint, faults, 1);
  try {
    await inFolder(async (cwd) => {
      await writeFile(join(cwd, "config.yaml"), bucketConfig(cwd, proxy.endpoint));
      const args = ["-config.file=config.yaml", ...flags];
      const server = await startServer(args, { cwd });
      await pushLines(server.url, { app: "a" }, [[BigInt(Date.now()) * 1_000_000n, "kept"]]);
      faults[kind] = 1;
      const before = proxy.requests.length;
      fetch(`${server.url}/flush`, { method: "POST" }).catch(() => {});
      await until("the flush is under way", () => proxy.requests.length > before);
      await run({
        stop: async () => ({ code: await server.stop(), log: server.log() }),
        recoverAndQuery: async () => {
          faults[kind] = 0;
          const next = await startServer(args, { cwd });
          const query = ["query", '{app="a"}', "--addr", next.url, "-o", "raw"];
          const { stdout } = await lokits(query);
          await next.stop();
          return stdout;
        },
      });
    });
  } finally {
    await proxy.close();
    await s3.close();
  }
}

for (const kind of ["silence", "slowDown"] as const) {
  test(`a ${kind} store fault does not block a shutdown without a flush`, async () => {
    const flags = ["-ingester.flush-on-shutdown=false"];
    await withStalledFlush(kind, flags, async ({ stop, recoverAndQuery }) => {
      const { code, log } = await stop();
      assert.match(log, /level=warn .*msg="aborting store requests for shutdown/);
      assert.match(log, /msg="lokits stopped"/);
      assert.equal(code, 0);
      assert.equal(await recoverAndQuery(), "kept\n");
    });
  });

  test(`a ${kind} store fault ends the flush at shutdown, which is logged and exits with 1`, async () => {
    const flags = ["-server.graceful-shutdown-timeout=2s"];
    await withStalledFlush(kind, flags, async ({ stop, recoverAndQuery }) => {
      const { code, log } = await stop();
      assert.match(log, /level=error .*could not be flushed stay in the WAL.* chunks=1/);
      assert.match(
        log,
        /level=error .*msg="lokits stopped, but the shutdown was incomplete" .*the store did not respond/,
      );
      assert.equal(code, 1);
      assert.equal(await recoverAndQuery(), "kept\n");
    });
  });
}

test("a second signal ends a shutdown that waits for the store, and the WAL keeps every line", async () => {
  const flags = ["-server.graceful-shutdown-timeout=10m"];
  await withStalledFlush("silence", flags, async ({ stop, recoverAndQuery }) => {
    // Signals count as one for a second.
    const timer = setInterval(stop, 500);
    const { code } = await stop().finally(() => clearInterval(timer));
    assert.equal(code, 143);
    assert.equal(await recoverAndQuery(), "kept\n");
  });
});
