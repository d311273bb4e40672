/** Tests the changes that a server refuses while its store is not the one that it used before. */
import assert from "node:assert/strict";
import { mkdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder, startServer } from "../testing/process.ts";

const RULES = JSON.stringify({
  name: "g",
  rules: [{ alert: "A", expr: 'count_over_time({app="a"}[1m]) > 0' }],
});

test("delete requests and rules are refused while the store is not mounted", async () => {
  await inFolder(async (cwd) => {
    const chunks = join(cwd, "lokits-data/chunks");
    const server = await startServer(["--retention", "30d"], { cwd });
    const change = () =>
      Promise.all(
        ['delete?query={app="a"}&start=1700000000', "rules/team"].map(async (path) => {
          const url = `${server.url}/loki/api/v1/${path}`;
          const response = await fetch(url, { method: "POST", body: RULES });
          return [response.status, /confirm_store/.test(await response.text())];
        }),
      );
    // The server writes to the store in the background, which would create the missing folder again.
    const whilePaused = async (swap: () => Promise<void>) => {
      server.child.kill("SIGSTOP");
      try {
        await swap();
      } finally {
        server.child.kill("SIGCONT");
      }
    };
    try {
      await fetch(`${server.url}/ingester/confirm_store`, { method: "POST" });
      await whilePaused(async () => {
        await rename(chunks, `${chunks}-away`);
        await mkdir(chunks, { recursive: true });
      });
      assert.deepEqual(await change(), [
        [503, true],
        [503, true],
      ]);
      await whilePaused(async () => {
        await rm(chunks, { recursive: true, maxRetries: 3 });
        await rename(`${chunks}-away`, chunks);
      });
      assert.deepEqual(await change(), [
        [204, false],
        [202, false],
      ]);
    } finally {
      await server.stop("SIGKILL");
    }
  });
});
