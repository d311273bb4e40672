/** Tests that a single process does not start with a ring store or ruler that it cannot use. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { inFolder, lokits } from "../testing/process.ts";

async function serve(cwd: string, settings: string) {
  await writeFile(`${cwd}/loki.yaml`, settings);
  const ports = ["-server.http-listen-port=0", "-server.grpc-listen-port=0"];
  return await lokits([
    "serve",
    `-config.file=${cwd}/loki.yaml`,
    `--data-dir=${cwd}/data`,
    ...ports,
  ]);
}

test("an unreachable Consul stops the start, and the error names its address", async (t) => {
  const brokenConsul = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  t.after(() => void brokenConsul.close());
  await once(brokenConsul, "listening");
  const address = `127.0.0.1:${(brokenConsul.address() as AddressInfo).port}`;
  await inFolder(async (cwd) => {
    const ring = `{kvstore: {store: consul, consul: {host: "${address}"}}}`;
    const { code, stderr } = await serve(cwd, `common: {ring: ${ring}}`);
    assert.equal(code, 1, stderr);
    assert.ok(stderr.includes(address), stderr);
  });
});

test("an invalid ruler block stops the start, even without rules", async () => {
  await inFolder(async (cwd) => {
    const { code, stderr } = await serve(cwd, 'ruler: {alertmanager_url: "127.0.0.1:1"}');
    assert.equal(code, 1, stderr);
    assert.match(stderr, /invalid ruler config: .*alertmanager_url/);
  });
});
