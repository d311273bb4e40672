/** Opens what 0.5.0 left on a killed cluster member. Its peers return on empty disks. */
import assert from "node:assert/strict";
import { cp, readdir, readFile, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { test } from "node:test";
import { createCluster, DELETED_TEXT } from "../../fixtures/stored/member/cluster.ts";
import { ID_LENGTH, STORED_ROUNDS, UNFLUSHED_BATCHES } from "../../fixtures/stored/member/lines.ts";
import { inFolder, lokits } from "../testing/process.ts";

const FIXTURE = join(import.meta.dirname, "../../fixtures/stored/member-0.5.0");
const EXPECTED_LINES = [...STORED_ROUNDS.flat(), ...UNFLUSHED_BATCHES]
  .flatMap(({ lines }) => lines.map(([, line]) => line))
  .filter((line) => !line.includes(DELETED_TEXT))
  .sort();

test("a killed member of 0.5.0 opens whole without a confirmation, and then knows its store", async () => {
  await inFolder(async (folder) => {
    const cluster = await createCluster(folder);
    const cwd = join(folder, "member-0");
    const run = (...args: string[]) => lokits([...args, "--config.file=config.yaml"], { cwd });
    try {
      await cp(join(FIXTURE, "data"), join(cwd, "data"), { recursive: true });
      // The recorded ports may belong to anything now.
      const rosterFile = join(cwd, "data/wal/replica-roster");
      const roster = (await readFile(rosterFile, "utf8")).replace(
        /(?<=member-(\d)","address":")[^"]+/g,
        (_, member) => cluster.grpcAddresses[member]!,
      );
      await writeFile(rosterFile, roster);
      const bucket = join(FIXTURE, "bucket");
      for (const item of await readdir(bucket, { recursive: true, withFileTypes: true })) {
        const path = join(item.parentPath, item.name);
        const key = relative(bucket, path).replaceAll("%3A", ":");
        if (item.isFile()) await cluster.objects.put(key, await readFile(path));
      }
      await cluster.start();
      assert.deepEqual(await cluster.query(), EXPECTED_LINES);
      const [line] = EXPECTED_LINES;
      assert.deepEqual(await cluster.query(`|= "${line!.slice(-ID_LENGTH)}"`), [line]);
      const metrics = await (await fetch(`${cluster.servers[0]!.url}/metrics`)).text();
      assert.match(metrics, /^lokits_segments_damaged_total 0$/m);
      assert.match(metrics, /^loki_ingester_wal_corruptions_total 0$/m);
      assert.match(metrics, /^lokits_segment_lookups_total\{result="covered"\} [1-9]/m);
      await cluster.flush();
      await cluster.kill();

      for (const command of [["compact"], ["compact", "verify"]]) {
        const { code, stdout, stderr } = await run(...command);
        assert.equal(code, 0, stdout + stderr);
        assert.doesNotMatch(stdout + stderr, /--confirm/);
      }
      await cluster.start();
      assert.deepEqual(await cluster.query(), EXPECTED_LINES);
      await cluster.kill();

      await cluster.s3.makeBucket("stored");
      await cluster.start();
      const { url } = cluster.servers[0]!;
      await assert.rejects(cluster.query(), /confirm_store/);
      assert.match(
        (await run("doctor")).stdout,
        /error +storage .*not the one that this server used/,
      );
      assert.match(
        (await lokits(["doctor", "--addr", url])).stdout,
        /error +metrics .*not the one/,
      );
      assert.equal((await fetch(`${url}/ingester/confirm_store`, { method: "POST" })).status, 204);
      assert.deepEqual(await cluster.query(), []);
    } finally {
      await cluster.close();
    }
  });
});
