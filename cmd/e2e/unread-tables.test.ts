/** Follows the manual after a process with another schema_config has written a table. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder, lokits } from "../testing/process.ts";

const formatConfig = (index: string) => `
auth_enabled: false
common:
  path_prefix: ./data
  replication_factor: 1
  ring: {kvstore: {store: inmemory}}
  storage: {filesystem: {chunks_directory: ./chunks, rules_directory: ./rules}}
schema_config:
  configs: [{from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {${index}, period: 24h}}]
`;

for (const wrong of ["prefix: old_", "prefix: index_, path_prefix: tsdb/"]) {
  test(`verify and doctor report a table with ${wrong}, and rebuild repairs it`, async () => {
    await inFolder(async (cwd) => {
      for (const [name, index] of [
        ["right", "prefix: index_"],
        ["wrong", wrong],
      ] as const) {
        await writeFile(join(cwd, `${name}.yaml`), formatConfig(index));
        await writeFile(join(cwd, `${name}.log`), `2024-03-01T10:00:00Z ${name}\n`);
        const imported = await lokits(
          ["ingest", `${name}.log`, "--store", "chunks", "--config.file", `${name}.yaml`],
          {
            cwd,
          },
        );
        assert.equal(imported.code, 0, imported.stderr);
      }
      const run = (...args: string[]) => lokits([...args, "--config.file", "right.yaml"], { cwd });
      const failed = await run("compact", "verify");
      assert.equal(failed.code, 1);
      assert.match(failed.stdout, /_19783\/ +queries do not read this table/);
      assert.match((await run("doctor")).stdout, /are not read/);

      assert.equal((await run("compact", "rebuild")).code, 0);
      assert.equal((await run("compact", "verify", "--grace", "0s")).code, 0);
      const range = ["--from=2024-03-01T00:00:00Z", "--to=2024-03-02T00:00:00Z"];
      const { stdout } = await run("query", '{filename=~".+"}', "-o", "raw", ...range);
      assert.deepEqual(stdout.match(/right|wrong/g)?.sort(), ["right", "wrong"]);
    });
  });
}
