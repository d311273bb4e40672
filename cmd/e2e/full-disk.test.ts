/** Tests a server whose data directory is on a tmpfs without a free byte. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { DAY_MS } from "../../core/model/schema.ts";
import { msToNs } from "../../core/model/time.ts";
import { flush, inFolder, pushLines, type RunningServer, startServer } from "../testing/process.ts";

const ARGS = ["--data-dir=data", "-ingester.tokens-file-path=data/tokens"];
const RETENTION_ARGS = [
  "--retention=48h",
  "-compactor.retention-confirm",
  "-compactor.compaction-interval=1s",
  "-compactor.retention-delete-delay=1s",
];

async function countLines({ url }: RunningServer): Promise<number> {
  const query = 'sum(count_over_time({app="a"}[10d]))';
  const response = await fetch(`${url}/loki/api/v1/query?strict=true&query=${query}`);
  const { data } = (await response.json()) as { data: { result: { value: string[] }[] } };
  return Number(data.result[0]!.value[1]);
}

test("a server starts on a full disk, answers queries, and frees space by retention", (t) =>
  inFolder(async (cwd) => {
    const disk = join(cwd, "data");
    mkdirSync(disk);
    if (spawnSync("mount", ["-t", "tmpfs", "-o", "size=4m", "tmpfs", disk]).status !== 0)
      return t.skip("a tmpfs cannot be mounted");
    const freeBytes = () => statfsSync(disk).bavail * statfsSync(disk).bsize;
    let server: RunningServer | undefined;
    try {
      server = await startServer(ARGS, { cwd });
      const oldLines = Array.from({ length: 100 }, (_, index): [bigint, string] => [
        msToNs(Date.now() - 5 * DAY_MS + index),
        randomBytes(4000).toString("hex"),
      ]);
      await pushLines(server.url, { app: "a" }, oldLines);
      await flush(server.url, join(disk, "chunks"));
      await pushLines(server.url, { app: "a" }, [[msToNs(Date.now()), "only in the WAL"]]);
      await server.stop("SIGKILL");
      writeFileSync(join(disk, "other"), new Uint8Array(freeBytes()));

      server = await startServer(ARGS, { cwd });
      assert.equal(await countLines(server), 101);
      await server.stop("SIGKILL");

      server = await startServer([...ARGS, ...RETENTION_ARGS], { cwd });
      await until("retention has freed space", () => freeBytes() > 300_000);
      await pushLines(server.url, { app: "a" }, [[msToNs(Date.now()), "accepted again"]]);
    } finally {
      server?.child.kill("SIGKILL");
      spawnSync("umount", ["-l", disk]);
    }
  }));
