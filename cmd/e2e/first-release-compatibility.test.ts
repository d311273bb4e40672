/**
 * Tests that configurations from the first lokits release still work. That release had neither
 * rings nor a ruler, so unusable ring or ruler settings must not prevent a single process from
 * starting.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { loadSettings } from "../server/config.ts";
import { flush, inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

test("a single process serves with a dead Consul and a bad Alertmanager address; stats count a stream once", async (t) => {
  const brokenConsul = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  t.after(() => void brokenConsul.close());
  await once(brokenConsul, "listening");
  const address = `127.0.0.1:${(brokenConsul.address() as AddressInfo).port}`;
  await inFolder(async (cwd) => {
    await writeFile(
      `${cwd}/loki.yaml`,
      `
auth_enabled: false
server: {http_listen_address: 127.0.0.1, grpc_listen_address: 127.0.0.1, grpc_listen_port: 0}
common:
  path_prefix: ${cwd}
  instance_addr: 127.0.0.1
  ring: {kvstore: {store: consul, consul: {host: "${address}"}}}
  storage: {filesystem: {chunks_directory: ${cwd}/chunks, rules_directory: ${cwd}/rules}}
ruler: {alertmanager_url: "${address}"}
schema_config:
  configs: [{from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}]
`,
    );
    const args = [`-config.file=${cwd}/loki.yaml`];
    const server = await startServer(args, { cwd });
    try {
      const daysAgo = (days: number) => BigInt(Date.now() - days * 86_400_000) * 1_000_000n;
      // The stream spans three daily index tables, but `stats` must count it once.
      await pushLines(
        server.url,
        { a: "b" },
        [2, 1, 0].map((days) => [daysAgo(days), "line"]),
      );
      assert.match(
        await (await fetch(`${server.url}/loki/api/v1/query_range?query={a="b"}`)).text(),
        /"line"/,
      );
      await flush(server.url, `${cwd}/chunks`);
      assert.match(server.log(), /running standalone until it responds/);
      assert.match(server.log(), /alertmanager_url.*no rules are evaluated/);
    } finally {
      assert.equal(await server.stop(), 0);
    }
    assert.match(
      (await lokits(["stats", '{a="b"}', "--store", `${cwd}/chunks`])).stdout,
      /streams: 1\n/,
    );

    // Once a rule file exists, the Alertmanager address without a scheme becomes an error.
    await mkdir(`${cwd}/rules/fake`, { recursive: true });
    await writeFile(`${cwd}/rules/fake/rules.yaml`, "groups: []");
    await assert.rejects(loadSettings(args), /alertmanager_url/);
  });
});
