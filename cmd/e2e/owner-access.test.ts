/** Tests that only the account that runs a server with `--collect` can read its logs. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  closeSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { bearer, readFirstTailFrame, sendPush, sendRequest } from "../testing/auth-server.ts";
import {
  inFolder,
  lokits,
  type RunningServer,
  spawnLokits,
  startServer,
  testedRuntime,
} from "../testing/process.ts";

const QUERY_PATH = `/loki/api/v1/query_range?query=${encodeURIComponent('{job="files"}')}`;
/** With this header, the server does not trust the account that made the connection. */
const PROXIED = { "X-Forwarded-For": "127.0.0.1" };

async function withCollector(cwd: string, run: (server: RunningServer) => Promise<void>) {
  writeFileSync(join(cwd, "auth.log"), "password for hunter2\n", { mode: 0o600 });
  const args = ["--collect", join(cwd, "auth.log"), "--data-dir", "data"];
  const server = await startServer(args, { cwd, env: { HOME: cwd } });
  try {
    const authorization = bearer(readToken(cwd));
    await until("the line is collected", async () =>
      (await sendRequest(server.url + QUERY_PATH, { authorization })).text.includes("hunter2"),
    );
    await run(server);
  } finally {
    await server.stop();
  }
}

const readToken = (cwd: string) => readFileSync(join(cwd, "data/collect/token"), "utf8").trim();
const findLink = ({ log }: RunningServer) => /http\S+key=\w+/.exec(log())![0];

test(
  "another account can push and check readiness, and reads nothing",
  { skip: process.platform !== "linux" || process.getuid?.() !== 0 },
  () =>
    inFolder((cwd) =>
      withCollector(cwd, async ({ url }) => {
        const curl = (path: string, ...args: string[]) =>
          String(
            execFileSync("setpriv", [
              ...["--reuid=65534", "--regid=65534", "--clear-groups"],
              ...["curl", "-qsg", "--noproxy", "*", "-w", "%{http_code}", url + path, ...args],
            ]),
          );
        const { paths } = JSON.parse((await sendRequest(`${url}/openapi.json`)).text);
        const served = Object.keys(paths).filter(
          (path) => !/40[15]$/.test(curl(path.replace(/{\w+}/g, "x"))),
        );
        assert.deepEqual(served.sort(), [
          "/",
          "/auth/link",
          "/loki/api/v1/status/buildinfo",
          "/metrics",
          "/page/{name}",
          "/ready",
          "/services",
        ]);
        assert.match(curl(QUERY_PATH), /collect\/token\n401$/);
        assert.match(curl("/flush", "-XPOST"), /401$/);
        assert.doesNotMatch(curl("/metrics"), /auth\.log|"fake"/);
        const push = ["-HContent-Type: application/json", "-d", '{"streams":[]}'];
        assert.doesNotMatch(curl("/loki/api/v1/push", ...push), /40[13]$/);
        assert.match(curl(QUERY_PATH, `-HAuthorization: Bearer ${readToken(cwd)}`), /hunter2/);
      }),
    ),
);

test(
  "the server's own account needs no credential, unless it forwards the request",
  { skip: process.platform !== "linux" },
  () =>
    inFolder((cwd) =>
      withCollector(cwd, async (server) => {
        const { url } = server;
        assert.match((await sendRequest(url + QUERY_PATH)).text, /hunter2/);
        assert.equal((await sendPush(url, "pushed", { headers: PROXIED })).status, 204);
        assert.match(await readFirstTailFrame(url, {}), /pushed/);
        assert.equal((await sendRequest(url + QUERY_PATH, { headers: PROXIED })).status, 401);
        const response = await fetch(findLink(server), { redirect: "manual" });
        assert.deepEqual([response.status, response.headers.get("location")], [303, "../"]);
      }),
    ),
);

test("the printed link gives a key that outlasts a restart, while the link does not", () =>
  inFolder(async (cwd) => {
    const open = (link: string) => fetch(link, { redirect: "manual", headers: PROXIED });
    let [browserKey, oldKey] = ["", ""];
    await withCollector(cwd, async (server) => {
      assert.ok(!server.log().includes(readToken(cwd)));
      assert.equal(statSync(join(cwd, "data/collect/token")).mode & 0o777, 0o600);
      oldKey = new URL(findLink(server)).search;
      const { status, headers } = await open(findLink(server));
      assert.deepEqual([status, headers.get("set-cookie")], [303, null]);
      browserKey = /^\.\.\/#key=(\w+)$/.exec(headers.get("location")!)![1]!;
    });
    await withCollector(cwd, async ({ url }) => {
      const read = (key: string) =>
        sendRequest(url + QUERY_PATH, { headers: PROXIED, authorization: bearer(key) });
      assert.match((await read(browserKey)).text, /hunter2/);
      assert.equal((await read(`${browserKey}0`)).status, 401);
      assert.equal((await open(`${url}/auth/link${oldKey}`)).status, 403);
    });
  }));

test("collected logs stay private after a start without --collect", () =>
  inFolder(async (cwd) => {
    await withCollector(cwd, async () => {});
    const server = await startServer(["--data-dir", "data"], { cwd, env: { HOME: cwd } });
    try {
      const url = server.url + QUERY_PATH;
      assert.equal((await sendRequest(url, { headers: PROXIED })).status, 401);
      const { text } = await sendRequest(url, { authorization: bearer(readToken(cwd)) });
      assert.match(text, /hunter2/);
    } finally {
      await server.stop();
    }
  }));

test("commands find the credential, and send it only to the server's own address", () =>
  inFolder(async (cwd) => {
    await withCollector(cwd, async ({ url }) => {
      const { port } = new URL(url);
      const query = (HOME: string) =>
        lokits(
          ["query", '{job="files"}', `--addr=http://localhost:${port}`, "--header=X-Real-IP: ::1"],
          { env: { HOME } },
        );
      const { stdout, stderr } = await query(cwd);
      assert.match(stdout, /hunter2/);
      assert.match(stderr, new RegExp(`http://127.0.0.1:${port}/`));
      assert.match((await query(join(cwd, "data"))).stderr, /private to the account/);

      // Clients of other addresses are only built, and connect to nothing.
      const script = `import { Client } from ${JSON.stringify(join(import.meta.dirname, "../client/client.ts"))};
        for (const address of process.argv.slice(1)) console.log("Authorization" in new Client({ address }).headers);`;
      const addresses = [
        url,
        `http://[::1]:${port}`,
        `http://logs.example:${port}`,
        url.slice(0, -1),
      ];
      const output = execFileSync(testedRuntime("bun")[0]!, ["-e", script, ...addresses], {
        env: { ...process.env, HOME: cwd },
      });
      assert.equal(String(output), "true\nfalse\nfalse\nfalse\n");
    });
    assert.deepEqual(readdirSync(join(cwd, ".local/state/lokits")), []);
  }));

test("the link is not written to a file that other accounts can read", () =>
  inFolder(async (cwd) => {
    const output = join(cwd, "server.out");
    for (const mode of [0o644, 0o600]) {
      const descriptor = openSync(output, "w");
      chmodSync(output, mode);
      const args = ["--collect", join(cwd, "*.log"), "--data-dir", join(cwd, "data")];
      const child = spawnLokits(["serve", "-server.http-listen-port=0", ...args], descriptor);
      const exited = once(child, "exit");
      try {
        await until("it has started", () =>
          readFileSync(output, "utf8").includes("lokits started"),
        );
        assert.equal(readFileSync(output, "utf8").includes("key="), mode === 0o600);
      } finally {
        child.kill();
        await exited;
        closeSync(descriptor);
      }
    }
  }));
