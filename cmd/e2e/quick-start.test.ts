/** Tests a new user's first commands against the default server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inFolder, lokits, startServer } from "../testing/process.ts";

test("an old log can be ingested and searched, and common mistakes print a hint", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer([], { cwd });
    const run = (args: string[], stdin = "") => lokits([...args, "--addr", server.url], { stdin });
    try {
      assert.ok(server.log().startsWith("lokits listens on"), server.log());
      assert.ok(server.log().includes(`--addr ${server.url}`));
      const line = "2015-10-18T18:05:00.5Z Lease lost\n";
      const { stderr } = await run(
        ["ingest", "--label", "a=b"],
        `2015-10-18T18:01:00Z up\n${line}`,
      );
      // `ingest` prints the flags for the time range of the lines that it sent.
      const range = /--from \S+ --to \S+/.exec(stderr)![0].split(" ");
      assert.equal((await run(["query", "-i", "lease", "-o", "raw", ...range])).stdout, line);
      assert.match((await run(["delete", "list"])).stderr, /compactor\.retention_enabled/);
      // Nothing is flushed yet, so the lines are only in the WAL.
      const stored = await lokits(["query", "Lease", "--store=lokits-data", "-o", "raw"], { cwd });
      assert.equal(stored.stdout, line);
    } finally {
      await server.stop("SIGKILL");
    }
  });
});
