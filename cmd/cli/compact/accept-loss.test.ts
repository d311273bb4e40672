/** Tests that a lost chunk fails queries and commands until its loss is accepted. */
import assert from "node:assert/strict";
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { openBucket, openServer } from "../../library/library.ts";
import { flush, inFolder, lokits, pushLines, startServer } from "../../testing/process.ts";

const LINES = 2000;
const QUERY = '{app=~".+"}';

const DAMAGES = {
  missing: (path: string) => rm(path),
  truncated: async (path: string) => writeFile(path, (await readFile(path)).subarray(0, 500)),
  "with a flipped bit": async (path: string) => {
    const bytes = await readFile(path);
    bytes[bytes.length >> 1]! ^= 1;
    await writeFile(path, bytes);
  },
};

for (const [name, damage] of Object.entries(DAMAGES)) {
  test(`a chunk that is ${name} fails every reader until its loss is accepted`, () =>
    inFolder(async (cwd) => {
      const folder = join(cwd, "data/chunks");
      const store = ["--store", `file://${folder}`];
      await writeFile(join(cwd, "config.yaml"), "ingester: {chunk_block_size: 4096}");
      const start = () => startServer(["-config.file=config.yaml", "--data-dir=data"], { cwd });
      const firstMs = Date.now() - 600_000;
      const lines = Array.from(
        { length: LINES },
        (_, index) => [BigInt(firstMs + index) * 1_000_000n, `line ${Math.sin(index)}`] as const,
      );
      let server = await start();
      try {
        await pushLines(server.url, { app: "shop" }, lines);
        await flush(server.url, folder);
        await server.stop();
        const files = await readdir(join(folder, "fake"), { recursive: true, withFileTypes: true });
        const chunk = files.find((file) => file.isFile())!;
        await damage(join(chunk.parentPath, chunk.name));
        server = await start();
        const url = `${server.url}/loki/api/v1/query_range?limit=5000&query=${encodeURIComponent(QUERY)}`;
        const failed = await fetch(url);
        assert.equal(failed.status, 500);
        assert.match(await failed.text(), /still works.*lokits compact accept-loss/);
        const query = ["query", QUERY, "--limit", "0", "-o", "raw"];
        const partial = await lokits([...query, "--addr", server.url], { cwd });
        assert.equal(partial.code, 1);
        assert.match(partial.stderr, /the result is incomplete.*--no-strict/);
        const readable = partial.stdout.split("\n").length - 1;
        assert.equal(readable > 0, name === "with a flipped bit");
        assert.equal((await lokits([...query, ...store, "--no-strict"], { cwd })).code, 0);
        const tail = await lokits(["tail", QUERY, "--limit", `${LINES}`, "--addr", server.url], {
          cwd,
        });
        assert.equal(tail.code, 1);
        assert.match(tail.stderr, /earlier lines are missing/);
        for (const logs of [openServer(server.url), await openBucket(store[1]!)])
          await assert.rejects(Array.fromAsync(logs.lines(QUERY)), /the result is incomplete/);

        const accept = (...flags: string[]) =>
          lokits(["compact", "accept-loss", ...store, ...flags], { cwd });
        const loss = new RegExp(
          `\\{app="shop".*: ${LINES - readable} lines lost, ${readable} kept`,
        );
        assert.match((await accept("--dry-run")).stdout, loss);
        assert.match((await accept("--since", "1m")).stdout, /none is lost/);
        assert.equal((await fetch(url)).status, 500);
        const accepted = await accept();
        assert.equal(accepted.code, 0, accepted.stderr);
        assert.match(accepted.stdout, loss);

        const rest = await lokits([...query, "--addr", server.url], { cwd });
        assert.deepEqual([rest.code, rest.stdout], [0, partial.stdout], rest.stderr);
        await server.stop();
        for (const step of [["verify", "--grace", "0s"], [], ["verify", "--grace", "0s"]]) {
          const { code, stdout, stderr } = await lokits(["compact", ...step, ...store], { cwd });
          assert.equal(code, 0, stdout + stderr);
        }
        assert.equal((await lokits([...query, ...store], { cwd })).stdout, partial.stdout);
      } finally {
        await server.stop("SIGKILL");
      }
    }));
}
