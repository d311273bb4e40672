/** End-to-end tests of the delete API. */
import assert from "node:assert/strict";
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { flush, inFolder, lokits, pushLines, startServer } from "../testing/process.ts";

const CONFIG = `
auth_enabled: false
common:
  path_prefix: ./data
  ring: {kvstore: {store: inmemory}}
  storage: {filesystem: {chunks_directory: ./data/chunks, rules_directory: ./data/rules}}
schema_config:
  configs: [{from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}]
compactor: {working_directory: ./data/compactor, retention_enabled: true, delete_request_store: filesystem}
`;

const nowSeconds = () => Math.floor(Date.now() / 1000);

test("a delete request hides lines from server and store queries until it is cancelled, even after a kill or disk loss", async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "loki.yaml"), CONFIG);
    const start = () => startServer(["-config.file=loki.yaml"], { cwd });
    const query = async (...sourceArgs: string[]) => {
      const flags = ["--forward", "--output", "raw", "--since", "1h"];
      const found = await lokits(["query", '{app="a"}', ...flags, ...sourceArgs], { cwd });
      assert.equal(found.code, 0, found.stderr);
      return found.stdout;
    };
    const first = await start();
    const lineSeconds = nowSeconds() - 60;
    const time = BigInt(lineSeconds) * 1_000_000_000n;
    await pushLines(first.url, { app: "a" }, [
      [time, "one"],
      [time + 1n, "secret"],
      [time + 2n, "two"],
    ]);
    const deleteParams = new URLSearchParams({
      query: '{app="a"} |= "secret"',
      start: `${lineSeconds - 1}`,
    });
    const created = await fetch(`${first.url}/loki/api/v1/delete?${deleteParams}`, {
      method: "POST",
    });
    assert.equal(created.status, 204);
    assert.equal(await query("--addr", first.url), "one\ntwo\n");
    await first.stop("SIGKILL");

    const restarted = await start();
    assert.equal(await query("--addr", restarted.url), "one\ntwo\n");
    const chunks = join(cwd, "data/chunks");
    await flush(restarted.url, chunks);
    await restarted.stop();
    assert.equal(await query("--store", `file://${chunks}`), "one\ntwo\n");

    const off = await startServer(
      ["-config.file=loki.yaml", "-compactor.retention-enabled=false"],
      { cwd },
    );
    assert.equal(await query("--addr", off.url), "one\ntwo\n");
    await off.stop();

    // Simulate the loss of the compactor's disk. The request remains in the bucket.
    await rm(join(cwd, "data/compactor"), { recursive: true });
    const last = await start();
    assert.equal(await query("--addr", last.url), "one\ntwo\n");
    const path = `${last.url}/loki/api/v1/delete`;
    const [{ request_id }] = (await (await fetch(path)).json()) as [{ request_id: string }];
    const params = new URLSearchParams({ request_id });
    assert.equal((await fetch(`${path}?${params}`, { method: "DELETE" })).status, 204);
    assert.equal(await query("--addr", last.url), "one\nsecret\ntwo\n");
    await last.stop();
    assert.equal(await query("--store", `file://${chunks}`), "one\nsecret\ntwo\n");
  });
});

test("an unreadable delete request fails a query, or causes a warning with strict=false", async () => {
  await inFolder(async (cwd) => {
    await writeFile(join(cwd, "loki.yaml"), CONFIG);
    const first = await startServer(["-config.file=loki.yaml"], { cwd });
    const lineSeconds = nowSeconds() - 60;
    await pushLines(first.url, { app: "a" }, [[BigInt(lineSeconds) * 1_000_000_000n, "secret"]]);
    const deleteParams = new URLSearchParams({ query: '{app="a"}', start: `${lineSeconds - 1}` });
    await fetch(`${first.url}/loki/api/v1/delete?${deleteParams}`, { method: "POST" });
    await first.stop();

    const folder = join(cwd, "data/chunks/lokits/deletes/fake");
    const [id] = await readdir(folder);
    const file = join(folder, id!, "request.json");
    const intact = await readFile(file, "utf8");
    const restartAndQuery = async (extraParams = "") => {
      // Simulate a new node, which reads delete requests from the bucket.
      await rm(join(cwd, "data/compactor"), { recursive: true, force: true });
      const server = await startServer(["-config.file=loki.yaml"], { cwd });
      const query = `query_range?query=${encodeURIComponent('{app="a"}')}&start=${lineSeconds - 1}${extraParams}`;
      const response = await fetch(`${server.url}/loki/api/v1/${query}`);
      const text = await response.text();
      await server.stop();
      return { status: response.status, text };
    };
    // The file is emptied, edited without updating its checksum, or given a future version.
    for (const [body, expectedReason] of [
      ["", "0 characters of invalid JSON"],
      [intact.replace('app=\\"a\\"', 'app=\\"b\\"'), "its checksum is"],
      [
        intact.replace('"version":1', '"version":2').replace(/,"crc32c":"\w+"/, ""),
        "unsupported format version 2",
      ],
    ] as const) {
      assert.notEqual(body, intact);
      await writeFile(file, body);
      const { status, text } = await restartAndQuery("&strict=false");
      const { warnings } = JSON.parse(text) as { warnings?: string[] };
      assert.equal(status, 200);
      assert.match(
        String(warnings),
        /^the result may include deleted lines, a request cannot be read: lokits\/deletes/,
      );
      assert.ok(String(warnings).includes(expectedReason), String(warnings));
    }
    assert.equal((await restartAndQuery()).status, 500);
    await writeFile(file, intact);
    const afterRepair = await restartAndQuery();
    assert.deepEqual(JSON.parse(afterRepair.text).data.result, []);
  });
});

test("without retention there is no delete API", async () => {
  await inFolder(async (cwd) => {
    const server = await startServer([], { cwd });
    assert.equal((await fetch(`${server.url}/loki/api/v1/delete`)).status, 404);
    await server.stop();
  });
});
