/**
 * Tests that the log-shipping agent's disk queue delivers every line when the server is down,
 * misbehaves or requires credentials, and when the queue or the disk is full.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { appendFileSync, cpSync, existsSync, mkdirSync, unlinkSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { WITHOUT_OPENSSL } from "../../../adapters/runtime/bun/testing/certificates.ts";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { inFolder, startServer } from "../../testing/process.ts";
import { runExactlyOnceTest } from "../testing/exactly-once.ts";
import { formatTlsConfig, sleep, withHarness, writeCertificates } from "../testing/harness.ts";
import { FakePushServer } from "../testing/push-server.ts";

const emptyResponse = (code: number) => new Response(null, { status: code });
const randomLines = (count: number) =>
  Array.from({ length: count }, () => randomBytes(500).toString("hex"));

test("a full queue blocks reading, and all lines arrive when the server recovers", () =>
  withHarness(async ({ folder, logPath, withAgent, server }) => {
    const lines = randomLines(8000);
    writeFileSync(logPath, `${lines.join("\n")}\n`);
    server.respond = () => emptyResponse(503);
    await withAgent(
      async (running) => {
        await until("the queue is full", () =>
          running.messages.some((line) => line.includes("queue is full")),
        );
        // Reading must stay blocked, and no position may be saved for undelivered lines.
        await sleep(200);
        const linesReadMetric = /^promtail_read_lines_total\S* (\d+)/m.exec(
          running.agent.printMetrics(),
        );
        assert.ok(Number(linesReadMetric![1]) < lines.length);
        assert.ok(!existsSync(join(folder, "positions.yaml")));
        server.respond = () => emptyResponse(204);
        await until("all lines are delivered", () => server.lines.length >= lines.length);
      },
      { topLevelYaml: "wal: {max_size: 100KB}" },
    );
    assert.deepEqual(server.received(), lines);
  }));

test("queued lines survive file deletion and a restart, and keep their idempotency key", () =>
  withHarness(async ({ logPath, withAgent, expectLines, server }) => {
    writeFileSync(logPath, "l1\n");
    server.respond = () => emptyResponse(500);
    await withAgent(() => until("a push was attempted", () => server.requests.length > 0));
    unlinkSync(logPath);
    server.respond = () => emptyResponse(204);
    await withAgent(() => expectLines("l1"));
    const ids = new Set(server.requests.map(({ headers }) => headers.get("idempotency-key")));
    // All attempts, before and after the restart, must have used one and the same key.
    assert.match([...ids].join(), /^"[0-9a-f]{32}"$/);
  }));

test("a queue in format version 1 is delivered, and an unknown version is rejected", () =>
  withHarness(async ({ folder, withAgent, expectLines, server }) => {
    // The fixture holds one unsent line of the tenant "shop".
    cpSync(join(import.meta.dirname, "../../../fixtures/promtail/queue-1"), folder, {
      recursive: true,
    });
    await withAgent(() => expectLines("waits in the queue"));
    assert.equal(server.lines[0]!.tenant, "shop");
    writeFileSync(join(folder, "positions.yaml.queue/state.json"), '{"version":2}');
    await assert.rejects(
      withAgent(async () => {}),
      /unsupported format version 2, this release supports 1/,
    );
  }));

test("a push is retried after a timeout, garbage, a closed connection or an HTML page", () =>
  withHarness(async ({ folder, logPath, withAgent }) => {
    const page =
      "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nConnection: close\r\n\r\n<p>Sign in";
    // The four failures of the title, in order. Undefined sends nothing, and "" only closes.
    const responses = [undefined, "\x00\x01 what?\r\n\r\n", "", page];
    const faultyServer = createServer((socket) =>
      socket
        .on("error", () => {})
        .once("data", () => {
          const response =
            responses.length > 0 ? responses.shift() : "HTTP/1.1 204 No Content\r\n\r\n";
          if (response !== undefined) socket.end(response);
        }),
    );
    await once(faultyServer.listen(0, "127.0.0.1"), "listening");
    writeFileSync(logPath, "l1\n");
    const url = `http://127.0.0.1:${(faultyServer.address() as AddressInfo).port}/push`;
    await withAgent(
      async ({ meter }) => {
        await until("the push is accepted", () => existsSync(join(folder, "positions.yaml")));
        assert.deepEqual(responses, []);
        assert.match(meter.print(), /promtail_sent_entries_total\S* 1\n/);
      },
      { url, client: "timeout: 500ms" },
    ).finally(() => faultyServer.close());
  }));

test("on a full disk, lines are sent from memory", (context) =>
  withHarness(async ({ folder, logPath, withAgent, expectLines }) => {
    const smallDisk = join(folder, "small");
    mkdirSync(smallDisk);
    if (spawnSync("mount", ["-t", "tmpfs", "-o", "size=64k", "tmpfs", smallDisk]).status !== 0)
      return context.skip("a file system of its own cannot be mounted");
    try {
      assert.throws(
        () => writeFileSync(join(smallDisk, "filler"), new Uint8Array(1 << 17)),
        /ENOSPC/,
      );
      const lines = randomLines(6000);
      writeFileSync(logPath, `${lines.join("\n")}\n`);
      // The queue and positions are on the full disk, but the log is not. Space is freed before the
      // first agent stops, so that it can save its position.
      const config = { folder: smallDisk, path: "../app.log" };
      await withAgent(
        () => expectLines(...lines).then(() => unlinkSync(join(smallDisk, "filler"))),
        config,
      );
      appendFileSync(logPath, "later\n");
      await withAgent(() => expectLines(...lines, "later"), config);
    } finally {
      spawnSync("umount", [smallDisk]);
    }
  }));

test("two clients with one URL use their own tenant, labels and credentials", () =>
  withHarness(async ({ logPath, withAgent, expectLines, server }) => {
    writeFileSync(logPath, "l1\n");
    const client = `tenant_id: a
  bearer_token: t0ken
  external_labels: {job: theirs, site: x}
- {url: "${server.url.replace("//", "//anna:p%40ss@")}", tenant_id: b}`;
    await withAgent(() => expectLines("l1", "l1"), { client });
    const credentials = server.requests.map(
      ({ headers }) => `${headers.get("x-scope-orgid")} ${headers.get("authorization")}`,
    );
    assert.deepEqual(credentials.sort(), ["a Bearer t0ken", `b Basic ${btoa("anna:p@ss")}`]);
    // The external label `site` is added, but the stream's own `job` wins.
    assert.deepEqual(server.received('job="t", site="x"'), ["l1"]);
  }));

test(
  "a client authenticates with a certificate and an OAuth 2 token",
  { skip: WITHOUT_OPENSSL },
  () =>
    withHarness(async ({ folder, logPath, withAgent }) => {
      const server = new FakePushServer({ ...writeCertificates(folder), requestCert: true });
      // The token is a copy of the request's body, so the assertion checks that too.
      const tokenServer = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        fetch: async (request) => Response.json({ access_token: await request.text() }),
      });
      writeFileSync(logPath, "l1\n");
      const client = `tls_config: ${formatTlsConfig(folder)}
  oauth2: {client_id: a, client_secret: b, scopes: [logs], token_url: "${tokenServer.url}"}`;
      await withAgent(() => until("l1", () => server.lines.length > 0), {
        url: server.url,
        client,
      }).finally(() => Promise.all([server.stop(), tokenServer.stop(true)]));
      assert.equal(
        server.requests[0]!.headers.get("authorization"),
        "Bearer grant_type=client_credentials&scope=logs",
      );
    }),
);

test("every line is stored exactly once despite rotations and kills of agent and server", () =>
  inFolder(async (folder) => {
    const options = {
      seconds: 4,
      seed: 5,
      files: 4,
      linesPerSecond: 400,
      rotateSeconds: 1,
      killSeconds: 1,
    };
    const { missing, twice, invented, written, counted } = await runExactlyOnceTest({
      folder,
      ...options,
    });
    assert.deepEqual(
      { missing, twice, invented, counted },
      { missing: [], twice: [], invented: [], counted: written },
    );
  }));

test("lokits stores a batch once when its response is lost", () =>
  withHarness(async ({ folder, logPath, withAgent }) => {
    const lokits = await startServer(["-server.grpc-listen-port=0"], { cwd: folder });
    let pushes = 0;
    // The proxy forwards every push, but reports the first one as failed.
    const proxy = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: async (request) => {
        const { method, headers } = request;
        await fetch(`${lokits.url}/loki/api/v1/push`, {
          method,
          headers,
          body: await request.bytes(),
        });
        return emptyResponse(++pushes === 1 ? 502 : 204);
      },
    });
    try {
      writeFileSync(logPath, "l1\nl2\n");
      await withAgent(() => until("the push is retried", () => pushes > 1), {
        url: proxy.url.href,
      });
      const metrics = await (await fetch(`${lokits.url}/metrics`)).text();
      assert.match(metrics, /^loki_distributor_lines_received_total\S* 2$/m);
      assert.match(metrics, /^lokits_repeated_batches_total\S* [1-9]$/m);
    } finally {
      await Promise.all([lokits.stop(), proxy.stop(true)]);
    }
  }));
