/**
 * Compares `-target=gateway` with the equivalent nginx configuration, in front of the same stub
 * roles.
 */

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { get } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { freePort } from "../../scripts/integration/free-port.ts";
import { inFolder, type RunningServer, startServer } from "../testing/process.ts";

const ROLES = ["distributor", "querier", "query-frontend", "ruler", "compactor"] as const;
const NGINX_FILE = new URL("../../docs/examples/nginx.conf", import.meta.url);
const skip = spawnSync("nginx", ["-v"]).error === undefined ? false : "there is no nginx";

/**
 * Starts a stub that echoes its name and the request, with status 400 if the query string is
 * `?wrong`. On a WebSocket it sends two frames and closes.
 */
function startStubRole(name: string) {
  return Bun.serve<string>({
    port: 0,
    hostname: "127.0.0.1",
    fetch: async (request, server) => {
      const { pathname, search } = new URL(request.url);
      const tenant = request.headers.get("x-scope-orgid") ?? "";
      if (server.upgrade(request, { data: `${name} ${search} ${tenant}` })) return undefined;
      const body = await request.text();
      const status = search === "?wrong" ? 400 : 200;
      return Response.json([name, request.method, pathname, search, tenant, body], { status });
    },
    websocket: {
      open: (socket) => {
        socket.send(String(socket.data));
        socket.send("second");
        socket.close(1000, "enough");
      },
      message: () => {},
    },
  });
}

const stubsByRole = new Map<string, ReturnType<typeof startStubRole>>();
before(() => {
  for (const name of ROLES) stubsByRole.set(name, startStubRole(name));
});
after(async () => {
  for (const role of stubsByRole.values()) await role.stop(true);
});

/**
 * Starts the lokits gateway and nginx in front of the stub roles, and passes both URLs to `run`.
 */
async function withBothGateways(
  run: (urls: readonly [ours: string, nginx: string]) => Promise<void>,
) {
  await inFolder(async (cwd) => {
    const port = await freePort();
    let text = await readFile(NGINX_FILE, "utf8");
    text = text.replace("listen 8080", `listen 127.0.0.1:${port}`);
    // Point each of nginx's upstreams at its stub.
    for (const [name, { port }] of stubsByRole) {
      text = text.replace(
        new RegExp(`(upstream ${name} \\{ server )[^;]+`),
        (_, start: string) => `${start}127.0.0.1:${port}`,
      );
    }
    await writeFile(join(cwd, "nginx.conf"), text);
    const nginx = spawn("nginx", ["-p", cwd, "-c", "nginx.conf", "-e", "stderr"], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    let ours: RunningServer | undefined;
    try {
      const flags = [...stubsByRole].map(
        ([name, { port }]) => `-gateway.${name}-url=http://127.0.0.1:${port}`,
      );
      const loopbackFlag = "-server.http-listen-address=127.0.0.1";
      ours = await startServer(["-target=gateway", loopbackFlag, ...flags], { cwd });
      const nginxUrl = `http://127.0.0.1:${port}`;
      while (!(await fetch(nginxUrl).catch(() => undefined))?.ok) await Bun.sleep(50);
      await run([ours.url, nginxUrl]);
    } finally {
      await ours?.stop();
      nginx.kill();
    }
  });
}

const PATHS = [
  "/",
  "/loki/api/v1/query_range?query=%7Ba%3D%22b%22%7D&limit=5",
  "/loki/api/v1/labels",
  "/loki/api/v1/label/a%2Fb/values",
  "/loki/api/v1/push",
  "/loki/api/v1/pushes",
  "/otlp/v1/logs",
  "/api/prom/query?wrong",
  "/api/prom/rules/a/b",
  "/loki/api/v1/rules",
  "/loki/api/v1/alerts",
  "/prometheus/api/v1/rules",
  "/prometheus/api/v1/alerts",
  "/prometheus/api/v1/query",
  "/loki/api/v1/retention",
  "/loki/api/v1/delete?query=x",
  "/loki/api/v1/cache/generation_numbers",
  "/loki/api/v2/x",
  "/loki/api/v1/tail?query=x",
  "/api/prom/tail",
  "/metrics",
  "/config",
  "/flush",
  "/loki",
];

test("the gateway routes every path as nginx does, preserving method, tenant and body", {
  skip,
}, async () => {
  await withBothGateways(async (urls) => {
    for (const path of PATHS) {
      for (const method of ["GET", "POST", "DELETE"]) {
        const [ours, nginx] = await Promise.all(
          urls.map(async (url) => {
            const headers = { "X-Scope-OrgID": "one" };
            const body = method === "POST" ? { body: `a body for ${path}` } : {};
            const response = await fetch(url + path, { method, headers, ...body });
            const text = await response.text();
            // nginx and lokits word their 404 pages differently, so only that status is compared.
            return [response.status, response.status === 404 ? "" : text];
          }),
        );
        assert.deepEqual(ours, nginx, `${method} ${path}`);
      }
    }
  });
});

test("the gateway proxies a tail's frames and close code", { skip }, async () => {
  await withBothGateways(async (urls) => {
    for (const url of urls) {
      const headers = { "X-Scope-OrgID": "one" };
      const address = `${url.replace("http", "ws")}/loki/api/v1/tail?query=x`;
      // Bun accepts headers where the standard type expects a list of protocols.
      const socket = new WebSocket(address, { headers } as unknown as string[]);
      const frames: string[] = [];
      const end = await new Promise<CloseEvent>((resolve) => {
        socket.onmessage = ({ data }) => frames.push(String(data));
        socket.onclose = resolve;
      });
      assert.deepEqual(
        [...frames, end.code, end.reason],
        ["querier ?query=x one", "second", 1000, "enough"],
      );
    }
  });
});

test("the gateway reports an unreachable or unconfigured role", async () => {
  await inFolder(async (cwd) => {
    const closedPort = await freePort();
    const loopbackFlag = "-server.http-listen-address=127.0.0.1";
    const flags = [
      "-target=gateway",
      loopbackFlag,
      `-gateway.distributor-url=http://127.0.0.1:${closedPort}`,
    ];
    const { url, stop } = await startServer(flags, { cwd });
    const get = async (path: string) => {
      const response = await fetch(url + path);
      return `${response.status} ${await response.text()}`;
    };
    assert.equal(await get("/loki/api/v1/push"), "502 the distributor is not responding\n");
    assert.equal(
      await get("/loki/api/v1/labels"),
      "404 the gateway knows no query-frontend: set gateway.query_frontend_url\n",
    );
    assert.equal(await get("/ready"), "200 ready\n");
    assert.equal(await stop(), 0);
  });
});

async function withServer(flags: readonly string[], run: (url: string) => Promise<void>) {
  await inFolder(async (cwd) => {
    const server = await startServer(["-server.http-listen-address=127.0.0.1", ...flags], { cwd });
    await run(server.url).finally(() => server.stop("SIGKILL"));
  });
}

test("the gateway tells a role the length of a body, if the client did", async () => {
  using distributor = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch: async (request) =>
      Response.json([request.headers.get("content-length"), (await request.text()).length]),
  });
  const flags = ["-target=gateway", `-gateway.distributor-url=${distributor.url}`];
  await withServer(flags, async (url) => {
    const push = async (body: string | ReadableStream) =>
      (await fetch(`${url}/loki/api/v1/push`, { method: "POST", body })).json();
    for (const length of [0, 5, 4_000_000])
      assert.deepEqual(await push("x".repeat(length)), [`${length}`, length]);
    const pieces = new ReadableStream({
      pull: (body) => {
        body.enqueue(new Uint8Array(5));
        body.close();
      },
    });
    assert.deepEqual(await push(pieces), [null, 5]);
  });
});

test("a body that is too large gets 413 through the gateway, so its client does not retry", async () => {
  await withServer(["-distributor.max-recv-msg-size=100000"], async (distributor) => {
    await withServer(
      ["-target=gateway", `-gateway.distributor-url=${distributor}`],
      async (url) => {
        const headers = { "Content-Type": "application/json" };
        const large = new Blob([new Uint8Array(8 << 20)]);
        for (let round = 0; round < 8; round++) {
          for (const path of ["/loki/api/v1/push", "/otlp/v1/logs"]) {
            const body =
              round % 2 === 0 ? large : large.stream().pipeThrough(new TransformStream());
            const response = await fetch(url + path, { method: "POST", headers, body });
            assert.match(await response.text(), /distributor.max_recv_msg_size/);
            assert.equal(response.status, 413);
          }
          const small = { method: "POST", headers, body: "{" };
          assert.equal((await fetch(`${url}/loki/api/v1/push`, small)).status, 400);
        }
      },
    );
  });
});

test("300 unfinished queries do not delay a push, and end when their clients leave", async () => {
  const allCancelled = Promise.withResolvers<void>();
  let cancelled = 0;
  const unfinished = () =>
    new ReadableStream({
      start: (body) => body.enqueue("{"),
      cancel: () => {
        if (++cancelled === 300) allCancelled.resolve();
      },
    });
  using frontend = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    idleTimeout: 0,
    fetch: () => new Response(unfinished()),
  });
  const flags = [
    "-target=gateway",
    `-gateway.query-frontend-url=${frontend.url}`,
    `-gateway.distributor-url=${stubsByRole.get("distributor")!.url}`,
  ];
  await withServer(flags, async (url) => {
    const queries = Array.from({ length: 300 }, () => get(`${url}/loki/api/v1/labels`));
    await Promise.all(queries.map((query) => once(query, "response")));
    for (const method of ["POST", "DELETE"]) {
      const response = await fetch(`${url}/loki/api/v1/push`, { method, body: "lines" });
      // The two empty strings are the query string and the tenant.
      assert.deepEqual(await response.json(), [
        "distributor",
        method,
        "/loki/api/v1/push",
        "",
        "",
        "lines",
      ]);
    }
    for (const query of queries) query.destroy();
    await allCancelled.promise;
  });
});

for (const [target, flag] of [
  ["gateway", "gateway.querier-url"],
  ["query-frontend", "frontend.tail-proxy-url"],
])
  test(`the ${target} drops a tail whose querier is lost, so that Grafana reconnects`, async () => {
    let drop = () => {};
    using querier = Bun.serve({
      port: 0,
      hostname: "127.0.0.1",
      fetch: (request, server) => void server.upgrade(request),
      websocket: {
        open: (socket) => {
          socket.send('{"streams":[{"stream":{"a":"b"},"values":[["1","line"]]}]}');
          drop = () => socket.terminate();
        },
        message: () => {},
      },
    });
    const grpc = ["-server.grpc-listen-address=127.0.0.1", "-server.grpc-listen-port=0"];
    const port = await freePort();
    // The process joins itself and forms a one-member cluster.
    const gossip = [
      "-memberlist.bind-addr=127.0.0.1",
      `-memberlist.bind-port=${port}`,
      `-memberlist.join=127.0.0.1:${port}`,
    ];
    await withServer(
      [`-target=${target}`, `-${flag}=${querier.url}`, ...grpc, ...gossip],
      async (url) => {
        const socket = new WebSocket(`${url.replace("http", "ws")}/loki/api/v1/tail?query={a="b"}`);
        await once(socket, "message");
        drop();
        const [{ code }] = await once(socket, "close");
        assert.equal(code, 1006, "the connection ends without a close frame");
      },
    );
  });
