/** Tests what a client and an operator see after a server has started on a damaged WAL. */
import assert from "node:assert/strict";
import { stat, truncate } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

test("a WAL that has lost its last push fails queries until the loss is accepted", async () => {
  await inFolder(async (cwd) => {
    const segment = join(cwd, "lokits-data/wal/00000000");
    const timeNs = BigInt(Date.now()) * 1_000_000n;
    let server = await startServer([], { cwd });
    const query = () =>
      fetch(`${server.url}/loki/api/v1/query_range?query={app="a"}`).then(async (response) => ({
        ok: response.ok,
        text: await response.text(),
      }));
    const accept = async () =>
      (await lokits(["compact", "accept-loss", "--addr", server.url])).stdout;
    try {
      await pushLines(server.url, { app: "a" }, [[timeNs - 1n, "kept"]]);
      const { size } = await stat(segment);
      await pushLines(server.url, { app: "a" }, [[timeNs, "lost"]]);
      await server.stop("SIGKILL");
      await truncate(segment, size);

      server = await startServer([], { cwd });
      assert.equal(await server.stop(), 0);
      server = await startServer([], { cwd });
      const failed = await query();
      assert.equal(failed.ok, false);
      assert.match(
        failed.text,
        /may be lost.*accept-loss --addr.*The time range after \S+ still works/,
      );
      const doctor = await lokits(["doctor", "--addr", server.url]);
      assert.equal(doctor.code, 1);
      assert.match(doctor.stdout, /accept-loss/);

      assert.match(
        await accept(),
        /^wal +lines of fake from \S+Z up to \S+Z may be lost\naccepted/,
      );
      assert.match(await accept(), /has lost nothing/);
      assert.match((await query()).text, /"status":"success".*"kept"/);
    } finally {
      await server.stop("SIGKILL");
    }
  });
});
