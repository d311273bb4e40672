/**
 * End-to-end tests of authentication: passwords, tokens, tenant permissions and loopback-only
 * routes.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { connect } from "node:net";
import { networkInterfaces } from "node:os";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import {
  basic,
  bearer,
  readFirstTailFrame,
  sendPush,
  sendQuery,
  sendRequest,
  withServer,
} from "../testing/auth-server.ts";

const PASSWORD = "correct horse";
const TOKEN = "token-".padEnd(40, "x");

const passwordHash = await Bun.password.hash(PASSWORD, { algorithm: "bcrypt", cost: 4 });
const sha256 = (text: string) => createHash("sha256").update(text).digest("hex");

/**
 * Two users and a token. The tests pass it as `extraYaml`, the YAML that `withServer` appends to its
 * base configuration.
 */
const AUTH_CONFIG = `querier: {multi_tenant_queries_enabled: true}
auth:
  failures_max: 5
  users:
    - {name: anna, password_hash: '${passwordHash}', read: [acme], write: [acme]}
    - {name: root, password_hash: '${passwordHash}', admin: ['*']}
  tokens:
    - {name: agent, sha256: ${sha256(TOKEN)}, write: [acme]}
`;

test("passwords and tokens authenticate pushes, queries and tails", async () => {
  await withServer({ extraYaml: AUTH_CONFIG }, async ({ url, log }) => {
    const pushStatus = async (authorization?: string, tenant?: string) =>
      (await sendPush(url, "kept line", { authorization, tenant })).status;
    assert.equal(await pushStatus(), 401);
    assert.equal(await pushStatus(undefined, "acme"), 401);
    assert.equal(await pushStatus(bearer(TOKEN)), 204);
    assert.equal(await pushStatus(bearer(TOKEN), "acme"), 204);
    assert.equal(await pushStatus(bearer(TOKEN), "other"), 403);
    assert.equal(await pushStatus(bearer(`${TOKEN}y`), "acme"), 401);

    const anna = basic("anna", PASSWORD);
    assert.match((await sendQuery(url, { authorization: anna })).text, /kept line/);
    // The token is valid, but it may only write.
    for (const authorization of [undefined, basic("anna", "wrong"), bearer(TOKEN)]) {
      const { status, text } = await sendQuery(url, { authorization, tenant: "acme" });
      assert.ok([401, 403].includes(status));
      assert.doesNotMatch(text, /kept line|acme/);
    }
    assert.match(await readFirstTailFrame(url, { authorization: anna }), /kept line/);
    assert.equal(await readFirstTailFrame(url, {}), "closed");
    assert.equal(await readFirstTailFrame(url, { authorization: bearer(TOKEN) }), "closed");
    assert.equal(await readFirstTailFrame(url, { authorization: anna, tenant: "other" }), "closed");

    // Seven wrong passwords exceed `failures_max`.
    const statuses: number[] = [];
    for (let attempt = 0; attempt < 7; attempt++)
      statuses.push(await pushStatus(basic("anna", `wrong ${attempt}`)));
    assert.equal(statuses.at(-1), 429);
    // The correct password still works, because its earlier success is cached.
    assert.equal(await pushStatus(anna), 204);
    assert.doesNotMatch(log(), new RegExp(`wrong \\d|${PASSWORD}|${TOKEN}|${btoa(PASSWORD)}`));
    await until("the rejection is logged", () => /sign-in refused/.test(log()));
  });
});

test("all invalid credentials get the same 401, and /ready and /metrics stay open", async () => {
  // Zero turns off the limit on failures, which would answer with 429.
  const auth = AUTH_CONFIG.replace("failures_max: 5", "failures_max: 0");
  await withServer({ extraYaml: auth }, async ({ url, log }) => {
    const wrong = [
      basic("anna", ""),
      basic("anna", `${PASSWORD} `),
      basic("Anna", PASSWORD),
      basic("nobody", PASSWORD),
      basic("", ""),
      basic("", PASSWORD),
      basic("anna", passwordHash),
      basic("agent", TOKEN),
      `Basic ${btoa("anna")}`,
      "Basic",
      "Basic !!!",
      bearer(PASSWORD),
      bearer(passwordHash),
      bearer(sha256(TOKEN)),
      bearer(""),
      `Token ${TOKEN}`,
      TOKEN,
      `Basic ${btoa(`anna:${PASSWORD}`)}, Bearer ${TOKEN}`,
    ];
    for (const authorization of wrong) {
      const { status, text } = await sendQuery(url, { authorization, tenant: "acme" });
      assert.deepEqual([status, text], [401, "sign in to use this server\n"], authorization);
      for (const page of ["ready", "metrics"]) {
        assert.equal((await sendRequest(`${url}/${page}`, { authorization })).status, 200);
      }
    }
    assert.ok(!log().includes(passwordHash) && !log().includes(TOKEN) && !log().includes(PASSWORD));
    const rejected = await fetch(`${url}/loki/api/v1/labels`);
    const challenge = 'Basic realm="lokits", charset="UTF-8", Bearer realm="lokits"';
    assert.equal(rejected.headers.get("www-authenticate"), challenge);
  });
});

/** Sends the request line without normalizing its path, and returns the status. */
async function rawStatus(url: string, line: string): Promise<number> {
  const { hostname, port } = new URL(url);
  const socket = connect(Number(port), hostname);
  socket.write(
    `${line} HTTP/1.1\r\nHost: ${hostname}\r\nX-Scope-OrgID: acme\r\nConnection: close\r\n\r\n`,
  );
  let response = "";
  for await (const bytes of socket) response += String(bytes);
  return Number(/^HTTP\/1.1 (\d+)/.exec(response)?.[1]);
}

test("encoded and non-canonical paths do not bypass authentication", async () => {
  const auth = AUTH_CONFIG.replace("failures_max: 5", "failures_max: 0\n  open_paths: [/ready]");
  await withServer({ extraYaml: auth }, async ({ url }) => {
    assert.equal(await rawStatus(url, "GET /ready"), 200);
    const paths = [
      "/loki/api/v1/labels",
      "/config",
      "/metrics",
      "/loki/api/v1/query?query=1",
      "/flush",
    ];
    const pathVariants = paths.flatMap((path) => [
      path,
      `/${path}`,
      `${path}/`,
      `/ready/..${path}`,
      `/ready/%2e%2e${path}`,
      `/ready%2f..${path}`,
      `/ready;${path}`,
      `/./${path.slice(1)}`,
      path.replace("/", "/%2f"),
      // These two percent-encode the first letter, once and twice.
      path.replace(/[a-z]/, (letter) => `%${letter.charCodeAt(0).toString(16)}`),
      path.replace(/[a-z]/, (letter) => `%25${letter.charCodeAt(0).toString(16)}`),
      path.toUpperCase(),
      `${path}#/ready`,
      `${path}?/ready`,
      `http://localhost${path}`,
      `http://localhost/ready/..${path}`,
    ]);
    const unprotected: string[] = [];
    for (const path of pathVariants) {
      for (const method of ["GET", "POST", "HEAD", "OPTIONS", "DELETE", "PUT"]) {
        const status = await rawStatus(url, `${method} ${path}`);
        if (!(status >= 400 && status < 500)) unprotected.push(`${method} ${path}: ${status}`);
      }
    }
    assert.deepEqual(unprotected, []);
    const authorization = bearer(TOKEN);
    assert.equal((await sendRequest(`${url}/metrics`, { authorization })).status, 200);
  });
});

test("admin routes require the admin permission for all tenants", async () => {
  await withServer({ extraYaml: AUTH_CONFIG }, async ({ url }) => {
    const status = async (path: string, method: string, authorization?: string) =>
      (await sendRequest(`${url}/${path}`, { method, authorization })).status;
    const anna = basic("anna", PASSWORD);
    const root = basic("root", PASSWORD);
    for (const path of ["flush", "ingester/prepare_shutdown", "log_level?log_level=info"]) {
      assert.equal(await status(path, "POST"), 401, path);
      assert.equal(await status(path, "POST", bearer(TOKEN)), 403, path);
      assert.equal(await status(path, "POST", anna), 403, path);
      assert.ok((await status(path, "POST", root)) < 300, path);
    }
    assert.deepEqual(
      [await status("config", "GET", anna), await status("config", "GET", root)],
      [403, 200],
    );
    // The admin permission does not include reading logs.
    assert.equal((await sendQuery(url, { authorization: root, tenant: "acme" })).status, 403);
  });
});

test("the caller needs permission for every tenant in a request", async () => {
  const tokens = { one: "1".repeat(40), both: "2".repeat(40), all: "*".repeat(40) };
  const extraConfig = `querier: {multi_tenant_queries_enabled: true}
auth:
  tokens:
    - {sha256: ${sha256(tokens.one)}, read: [one], write: [one]}
    - {sha256: ${sha256(tokens.both)}, read: [one, two], write: [two]}
    - {sha256: ${sha256(tokens.all)}, read: ['*'], write: ['*']}
`;
  await withServer({ extraYaml: extraConfig }, async ({ url }) => {
    for (const tenant of ["one", "two", "three"]) {
      const authorization = bearer(tokens.all);
      assert.equal(
        (await sendPush(url, `line of ${tenant}`, { authorization, tenant })).status,
        204,
      );
    }
    const cases: [
      token: string,
      tenant: string | undefined,
      queryStatus: number,
      pushStatus: number,
    ][] = [
      // The header may be omitted if the token has only one tenant.
      [tokens.one, undefined, 200, 204],
      [tokens.one, "one", 200, 204],
      [tokens.one, "one|one", 200, 204],
      [tokens.one, "two", 403, 403],
      [tokens.one, "one|two", 403, 403],
      [tokens.one, "two|one", 403, 403],
      [tokens.one, "one|", 400, 400],
      [tokens.one, "ONE", 403, 403],
      [tokens.one, "*", 403, 403],
      [tokens.one, "one, two", 400, 400],
      [tokens.one, "../one", 400, 400],
      [tokens.both, undefined, 401, 401],
      [tokens.both, "one|two", 200, 403],
      [tokens.both, "one|two|three", 403, 403],
      [tokens.both, "two", 200, 204],
      // A push cannot go to several tenants, even with permission for all of them.
      [tokens.all, "one|two|three", 200, 400],
      [tokens.all, undefined, 401, 401],
    ];
    const wrong: string[] = [];
    for (const [token, tenant, queryStatus, pushStatus] of cases) {
      const request = { authorization: bearer(token), tenant };
      const found = await sendQuery(url, request);
      const pushed = await sendPush(url, "x", request);
      if (found.status !== queryStatus || pushed.status !== pushStatus)
        wrong.push(
          `token ${token[0]}…, tenant ${tenant}: ${found.status} ${found.text.slice(0, 60)} | ${pushed.status} ${pushed.text}`,
        );
      // The pattern matches the lines of the tenants "two" and "three".
      if (token === tokens.one) assert.doesNotMatch(found.text, /line of t/);
    }
    assert.deepEqual(wrong, []);
  });
});

test("from another address the routes of operators are closed until the configuration opens them", async (t) => {
  const [externalInterface] = Object.values(networkInterfaces())
    .flat()
    .filter((nic) => nic?.family === "IPv4" && !nic.internal);
  if (externalInterface === undefined) return t.skip("this machine has no address but loopback");
  const server = "http_listen_address: 0.0.0.0";
  await withServer({ server, extraYaml: "auth_enabled: false\n" }, async ({ url }) => {
    const externalUrl = url.replace("127.0.0.1", externalInterface.address);
    for (const route of ["/flush", "/config", "/ingester/prepare_shutdown"]) {
      const { status, text } = await sendRequest(externalUrl + route);
      assert.equal(status, 403, route);
      assert.match(text, /server\.admin_routes/);
    }
    const level = { method: "POST", body: "log_level=debug" };
    assert.equal((await sendRequest(`${externalUrl}/log_level`, level)).status, 403);
    assert.equal((await sendRequest(`${url}/config`)).status, 200);
    // The header marks the peer as a proxy, and requests through an untrusted proxy do not count as
    // local.
    const headers = { "X-Forwarded-For": "127.0.0.1" };
    assert.equal((await sendRequest(`${url}/config`, { headers })).status, 403);
    assert.equal((await sendRequest(`${externalUrl}/metrics`)).status, 200);
    assert.equal((await sendRequest(`${externalUrl}/loki/api/v1/labels`)).status, 200);
  });
});

test("/metrics names a tenant only to credentials that may see all of it", async () => {
  const grants = {
    scraper: 'read: ["lokits-metrics"]',
    admin: 'admin: ["*"], write: ["*"]',
    acme: "read: [acme]",
    team: `read: ["*"], selectors: ['{app="b"}']`,
    writer: 'write: ["*"]',
  };
  const tokens = Object.entries(grants).map(
    ([name, grant]) => `{sha256: "${sha256(name)}", ${grant}}`,
  );
  const extraYaml = `auth_enabled: true\nauth: {tokens: [${tokens}]}\n`;
  await withServer({ extraYaml }, async ({ url }) => {
    const authorization = bearer("admin");
    for (const tenant of ["acme", "bank"]) await sendPush(url, "line", { authorization, tenant });
    await sendQuery(url, { authorization: bearer("acme") });
    await sendRequest(`${url}/flush`, { authorization, method: "POST" });
    const listTenants = async (name?: string, headers = {}) => {
      const options = { authorization: name && bearer(name), headers };
      const { text } = await sendRequest(`${url}/metrics`, options);
      assert.match(text, /^loki_build_info/m);
      return ["acme", "bank"].filter((tenant) => text.includes(tenant)).join();
    };
    assert.deepEqual(
      await Promise.all(
        [...Object.keys(grants), "wrong", undefined].map((name) => listTenants(name)),
      ),
      ["acme,bank", "acme,bank", "acme", "", "", "", ""],
    );
    assert.equal(await listTenants("acme", { "X-Prom-Label-Policy": 'acme:{app="b"}' }), "");
  });
});

test("a loopback server with Loki's file answers only for local and allowed host names", async () => {
  const local = "http_listen_address: 127.0.0.1";
  for (const [server, expected] of [
    [local, [200, 403, 403]],
    [`${local}, allowed_hosts: [Logs.example]`, [200, 200, 403]],
  ] as const)
    await withServer({ server, extraYaml: "auth_enabled: false\n" }, async ({ url }) => {
      const ask = async (Host: string) => (await sendQuery(url, { headers: { Host } })).status;
      const hosts = ["localhost:3100", "logs.example:3100", "other.example:3100"];
      assert.deepEqual(await Promise.all(hosts.map(ask)), expected);
    });
});

test("only administrators see the text that is deleted, or that they searched for", async () => {
  const extraYaml = `auth_enabled: false
compactor: {retention_enabled: true}
auth:
  tokens:
    - {sha256: "${sha256("admin")}", read: ["*"], admin: ["*"]}
    - {sha256: "${sha256("reader")}", read: ["*"]}
`;
  await withServer({ extraYaml }, async ({ url }) => {
    const send = (name: string, path: string, method = "GET") =>
      sendRequest(`${url}/loki/api/v1/${path}`, { authorization: bearer(name), method });
    const query = encodeURIComponent('{app="a"} |= "hunter2"');
    const start = Math.floor(Date.now() / 1000) - 3600;
    await send("admin", `query_range?query=${query}`);
    assert.equal((await send("admin", `delete?query=${query}&start=${start}`, "POST")).status, 204);
    for (const path of ["delete", "top_queries"]) {
      assert.match((await send("admin", path)).text, /hunter2/);
      const { text } = await send("reader", path);
      assert.match(text, /visible to administrators/);
      assert.doesNotMatch(text, /hunter2/);
    }
    assert.equal((await send("reader", "delete?for_querytime_filtering=true")).status, 403);
    assert.doesNotMatch((await send("reader", `explain?query={app="a"}`)).text, /hunter2/);
  });
});

test("a tenant's limits name no streams to a user with selectors", async () => {
  const extraYaml = `auth_enabled: false
limits_config: {retention_stream: [{selector: '{team="bank"}', period: 48h}]}
auth:
  tokens:
    - {sha256: "${sha256("all")}", read: ["*"]}
    - {sha256: "${sha256("team")}", read: ["*"], selectors: ['{team="shop"}']}
`;
  await withServer({ extraYaml }, async ({ url }) => {
    for (const path of ["/loki/api/v1/drilldown-limits", "/config/tenant/v1/limits"])
      for (const name of ["all", "team"]) {
        const { text } = await sendRequest(url + path, { authorization: bearer(name) });
        assert.match(text, /max_query_series/);
        assert.equal(text.includes("bank"), name === "all", `${name} ${path}`);
      }
  });
});
