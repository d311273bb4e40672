/**
 * Tests label-based access control, which restricts a user to the streams that match some
 * selectors. Such a user must get exactly the responses that they would get if no other streams
 * existed.
 *
 * The tenant "shared" has all streams. Each restricted user also has a reference tenant, named
 * after the user, with a copy of only the streams that the user may see. Every read route is called
 * for both.
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import * as fc from "fast-check";
import { requiredAccess } from "../../core/server/http/route.ts";
import { createAllRoutes } from "../../fixtures/http/routes.ts";
import { startCollector } from "../agent/collect/collector.ts";
import { startGateway } from "../server/cluster/gateway.ts";
import { bearer, sendRequest } from "../testing/auth-server.ts";
import { eventually } from "../testing/external-programs.ts";
import { inProcessCluster } from "../testing/in-process-cluster.ts";

type Labels = Readonly<Record<string, string>>;

interface Caller {
  /** The name of a credential, which is also its token. */
  readonly name: string;
  readonly tenant: string;
}

const RESTRICTED_USERS = [
  {
    name: "shop",
    selectors: ['{team="shop"}'],
    maySee: (labels: Labels) => labels["team"] === "shop",
  },
  {
    name: "support",
    selectors: ['{team=~"shop|bank", secret!="true"}', '{app="web"}'],
    maySee: ({ team, secret, app }: Labels) => (team !== "ops" && !secret) || app === "web",
  },
];
const ROOT: Caller = { name: "root", tenant: "shared" };

const HOUR_SECONDS = 3600;
/** The lines are in one hour that is old enough for the frontend to cache. */
const START_SECONDS = (Math.floor(Date.now() / 1000 / HOUR_SECONDS) - 2) * HOUR_SECONDS;
const toNanoseconds = (offsetSeconds: number) => `${START_SECONDS + offsetSeconds}000000000`;

async function generateStreams() {
  const labels = fc.record(
    {
      team: fc.constantFrom("shop", "bank", "ops"),
      app: fc.constantFrom("web", "db", "queue"),
      secret: fc.constantFrom("true", "", ""),
    },
    { noNullPrototype: true },
  );
  const samples = await fc.sample(labels, { seed: 1, numRuns: 16 });
  return samples.map((generated, index) => ({
    // Each stream has a label name, a field name and a timestamp of its own, so that a leak shows.
    stream: { ...generated, pod: `pod${index}`, [`label${index}`]: "x" },
    // The lines are equally long, because entry counts from remote ingesters are estimated by bytes.
    values: Array.from({ length: 10 }, (_, row) => [
      // Row 5 is the exception: in every stream it lies at the `time` of COMMON_PARAMETERS.
      toNanoseconds(row === 5 ? 1500 : 1 + 300 * row + index),
      `level=info msg="request served" field${10 + index}=${row} took=${100 + row + 10 * index}`,
    ]),
  }));
}

function defineToken(name: string, permission: object) {
  return { name, sha256: createHash("sha256").update(name).digest("hex"), ...permission };
}

const SETTINGS = {
  auth_enabled: true,
  auth: {
    tokens: [
      defineToken("root", { read: ["*"], write: ["*"], admin: ["*"] }),
      defineToken("single-tenant", { read: ["shared"] }),
      ...RESTRICTED_USERS.map(({ name, selectors }) =>
        defineToken(name, { read: ["*"], selectors }),
      ),
    ],
  },
  cluster_auth: { secret: "s".repeat(32) },
  common: { replication_factor: 1 },
  pattern_ingester: { enabled: true },
  querier: { multi_tenant_queries_enabled: true },
  query_range: {
    cache_results: true,
    cache_label_results: true,
    cache_series_results: true,
    cache_index_stats_results: true,
    cache_volume_results: true,
  },
  limits_config: { volume_enabled: true, max_metadata_cache_freshness: "1m" },
};

function toHeaders({ name, tenant }: Caller) {
  return { Authorization: bearer(name), "X-Scope-OrgID": tenant };
}

async function push(url: string, tenant: string, streams: readonly object[]): Promise<void> {
  const { status, text } = await sendRequest(`${url}/loki/api/v1/push`, {
    method: "POST",
    headers: toHeaders({ ...ROOT, tenant }),
    body: JSON.stringify({ streams }),
  });
  assert.equal(status, 204, text);
}

async function pushAllTenants(url: string): Promise<void> {
  const streams = await generateStreams();
  await eventually(() => push(url, "shared", streams));
  for (const { name, maySee } of RESTRICTED_USERS) {
    await push(
      url,
      name,
      streams.filter(({ stream }) => maySee(stream)),
    );
  }
}

/** Opens a tail and returns its first frame, or the reason for which the server closed it. */
async function readTailFrame(url: string, caller: Caller): Promise<string> {
  const options = { headers: toHeaders(caller) };
  const socket = new WebSocket(url.replace("http", "ws"), options as unknown as string[]);
  const frame = await new Promise<string>((resolve) => {
    socket.onmessage = ({ data }) => resolve(String(data));
    socket.onclose = ({ reason }) => resolve(reason);
  });
  socket.close();
  return frame;
}

/** Returns a response's status and body, without the statistics that vary from run to run. */
async function read(url: string, caller: Caller): Promise<string> {
  if (new URL(url).pathname.endsWith("/tail")) return await readTailFrame(url, caller);
  const { status, text } = await sendRequest(url, { headers: toHeaders(caller) });
  return `${status} ${text.replace(/"stats":\{"summary".*/s, "")}`;
}

/** Every route gets all of these parameters, and ignores those that it does not know. */
const COMMON_PARAMETERS = {
  start: toNanoseconds(0),
  end: toNanoseconds(HOUR_SECONDS),
  time: toNanoseconds(1500),
  step: "600",
  field: "pod",
};
const PARAMETER_VARIANTS = [
  {},
  { query: '{pod=~".+"}', "match[]": '{pod=~".+"}', limit: "30" },
  { query: '{__all__=~".*"} |= "served" | logfmt | took > 115', stream: "true" },
  { query: 'sum by (team) (sum_over_time({app=~".+"} | logfmt | unwrap took [10m]))' },
];

function buildUrl(base: string, path: string, parameters: object): string {
  const search = new URLSearchParams({ ...COMMON_PARAMETERS, ...parameters });
  // A path parameter names either a detected field or a label.
  const name = path.includes("detected_field") ? "took" : "pod";
  return `${base}${path.replace(/:\w+/g, name)}?${search}`;
}

/** Their responses do not depend on the pushed streams. Rules and running queries have own tests. */
const ROUTES_WITHOUT_LOG_DATA = [
  "/lokits/api/v1/queries",
  "/lokits/api/v1/queries/:id",
  "/loki/api/v1/top_queries",
  "/lokits/api/v1/tenants",
  "/loki/api/v1/drilldown-limits",
  "/config/tenant/v1/limits",
  "/prometheus/api/v1/rules",
  "/prometheus/api/v1/alerts",
];
const ALL_ROUTES = createAllRoutes();
const READ_ROUTES = ALL_ROUTES.filter(
  ({ path, supportsLabelPolicy }) => supportsLabelPolicy && !ROUTES_WITHOUT_LOG_DATA.includes(path),
);

/** Compares all read routes with the reference tenants, each time after root has filled the caches. */
async function assertReadRoutesAreRestricted(base: string): Promise<void> {
  for (const { path } of READ_ROUTES) {
    let hidesSomething = false;
    for (const parameters of PARAMETER_VARIANTS) {
      const url = buildUrl(base, path, parameters);
      const unrestricted = await read(url, ROOT);
      for (const { name } of RESTRICTED_USERS) {
        const actual = await read(url, { name, tenant: "shared" });
        const expected = await read(url, { ...ROOT, tenant: name });
        assert.deepEqual({ url, name, response: actual }, { url, name, response: expected });
        if (actual !== unrestricted) hidesSomething = true;
      }
      assert.equal(await read(url, ROOT), unrestricted, `restricted results were cached: ${url}`);
    }
    assert.ok(hidesSomething, `no request returns log data from ${path}; add its parameters`);
  }
}

/** Query statistics must not tell whether a guessed selector matches hidden streams. */
async function assertStatisticsHideStreams(base: string): Promise<void> {
  const url = buildUrl(base, "/loki/api/v1/query_range", { query: '{team="ops", app!="web"}' });
  const referencesChunks = async (name: string) => {
    const { text } = await sendRequest(url, { headers: toHeaders({ name, tenant: "shared" }) });
    return /"totalChunksRef":[1-9]/.test(text);
  };
  assert.equal(await referencesChunks("support"), false);
  assert.equal(await referencesChunks("root"), true);
}

async function assertAllTenantsAreQueried(base: string): Promise<void> {
  const query = 'sum by (__tenant_id__, team) (count_over_time({pod=~".+"}[1h]))';
  const url = buildUrl(base, "/loki/api/v1/query", { query });
  for (const name of ["root", "shop"]) {
    // The tenant "*" stands for all tenants.
    const response = await read(url, { name, tenant: "*" });
    assert.equal(response, await read(url, { name, tenant: "shared|shop|support" }));
    assert.match(response, /"__tenant_id__":"support"/);
    assert.equal(response.includes("bank"), name === "root");
  }
  assert.match(await read(url, { name: "single-tenant", tenant: "*" }), /^403/);
}

/** Pushes a hidden and then a visible line to an open tail, which must deliver only the second. */
async function assertLiveTailIsRestricted(writeUrl: string, readUrl: string): Promise<void> {
  const search = new URLSearchParams({ query: '{app="live"}' });
  let frame = "";
  const caller = { name: "shop", tenant: "live" };
  void readTailFrame(`${readUrl}/loki/api/v1/tail?${search}`, caller).then((text) => {
    frame = text;
  });
  await eventually(async () => {
    // The timestamp is in the future, so that the line cannot arrive as history.
    const values = [[`${Date.now() + 300_000}000000`, "line"]];
    await push(
      writeUrl,
      "live",
      ["bank", "shop"].map((team) => ({ stream: { app: "live", team }, values })),
    );
    assert.notEqual(frame, "");
  });
  assert.match(frame, /"team":"shop"/);
  assert.doesNotMatch(frame, /bank/);
}

async function flush(url: string): Promise<void> {
  await sendRequest(`${url}/flush`, { method: "POST", headers: toHeaders(ROOT) });
}

test("one process restricts every read route, on unflushed and on indexed data", async () => {
  const standalone = {
    common: { ring: { kvstore: { store: "inmemory" } } },
    memberlist: { join_members: [] },
  };
  await using cluster = await inProcessCluster(["all"], SETTINGS);
  const url = await cluster.start("all", standalone);
  await pushAllTenants(url);
  await assertReadRoutesAreRestricted(url);
  await assertAllTenantsAreQueried(url);

  await flush(url);
  // Wait until all flushed chunks are in index segments.
  await eventually(async () => {
    const { text } = await sendRequest(`${url}/metrics`);
    assert.match(text, /^lokits_segment_written_bytes_total\S* [1-9]/m);
    assert.match(text, /^lokits_segment_pending_chunks 0/m);
  });
  await cluster.stop("all");
  // Without a WAL to replay, the restarted process reads only from the store.
  await cluster.start("all", { ...standalone, ingester: { wal: { enabled: false } } });
  await assertReadRoutesAreRestricted(url);
  await assertStatisticsHideStreams(url);
  await assertAllTenantsAreQueried(url);
  await assertLiveTailIsRestricted(url, url);
});

test("a frontend restricts every read route, through a scheduler and its caches", async () => {
  await using cluster = await inProcessCluster(
    ["write", "query-scheduler", "query-frontend", "querier"],
    SETTINGS,
  );
  const writeUrl = await cluster.start("write");
  await cluster.start("query-scheduler");
  const querierUrl = await cluster.start("querier");
  const url = await cluster.start("query-frontend");
  await pushAllTenants(writeUrl);
  await eventually(() => assertAllTenantsAreQueried(url));
  await assertReadRoutesAreRestricted(url);
  assert.match((await sendRequest(`${url}/metrics`)).text, /^loki_cache_hits\S* [1-9]/m);
  await assertLiveTailIsRestricted(writeUrl, url);

  // With this much data, the ingester computes the aggregation itself.
  const values = Array.from({ length: 1000 }, (_, row) => [
    toNanoseconds(1 + row),
    "x".repeat(1000),
  ]);
  await push(
    writeUrl,
    "large",
    ["shop", "bank", "ops"].map((team) => ({ stream: { team }, values })),
  );
  const countUrl = buildUrl(url, "/loki/api/v1/query", {
    query: 'sum(count_over_time({team=~".+"}[1h]))',
  });
  // The user sees the 1000 lines each of "shop" and "bank", but not those of "ops".
  assert.match(await read(countUrl, { name: "support", tenant: "large" }), /,"2000"\]/);

  await flush(writeUrl);
  await assertStatisticsHideStreams(querierUrl);
});

test("rules, deletes and all other tenant routes reject a restricted credential", async () => {
  await using cluster = await inProcessCluster(["all"], SETTINGS);
  // Only a server that collects has the route of its sources.
  const collect = { sources: [`${cluster.folder}/*.log`], tenant: "shared" };
  const url = await cluster.start("all", { collect }, startCollector);
  const headers = toHeaders({ name: "shop", tenant: "shared" });
  for (const route of ALL_ROUTES.filter(({ supportsLabelPolicy }) => !supportsLabelPolicy)) {
    for (const method of Object.keys(route.methods)) {
      if (!["read", "admin"].includes(requiredAccess(route, method))) continue;
      const { status } = await sendRequest(buildUrl(url, route.path, {}), { method, headers });
      assert.equal(status, 403, `${method} ${route.path}`);
    }
  }
});

test("a restricted credential sees only the alerts of rules that stay within its streams", async () => {
  await using cluster = await inProcessCluster(["all"], SETTINGS);
  const storage = {
    type: "local",
    local: { directory: `${cluster.folder}/rules`, writable: true },
  };
  const url = await cluster.start("all", {
    ruler: { storage, enable_api: true, sample_lines: 50 },
  });
  await pushAllTenants(url);
  const count = (selector: string) => `sum(count_over_time(${selector}[4h]))`;
  const own = count('{team="shop"}');
  const foreign = count('{team="bank"}');
  const rules = [
    { alert: "Own", expr: own },
    { alert: "HiddenWider", expr: count('{team=~".+"}') },
    { alert: "HiddenOperand", expr: `${own} + ${foreign}` },
    { alert: "HiddenTemplate", expr: own, annotations: { text: `{{ query \`${foreign}\` }}` } },
  ];
  const body = JSON.stringify({ name: "group", interval: "1s", query_offset: "1ms", rules });
  const posted = await sendRequest(`${url}/loki/api/v1/rules/teams`, {
    method: "POST",
    headers: toHeaders(ROOT),
    body,
  });
  assert.equal(posted.status, 202, posted.text);
  // Wait until every rule has an alert with sample lines.
  await eventually(async () => {
    const alerts = await read(`${url}/prometheus/api/v1/alerts`, ROOT);
    assert.equal(alerts.match(/"lokits_sample_lines"/g)?.length, rules.length);
  });
  for (const path of ["rules", "alerts"]) {
    const response = await read(`${url}/prometheus/api/v1/${path}`, {
      name: "shop",
      tenant: "shared",
    });
    assert.match(response, /"alertname":"Own".*request served/);
    assert.doesNotMatch(response, /Hidden/);
  }
});

test("a gateway restricts a server that has no credentials of its own", async () => {
  const { auth, ...openSettings } = SETTINGS;
  await using cluster = await inProcessCluster(["all", "gateway"], openSettings);
  const upstreamUrl = await cluster.start("all");
  await pushAllTenants(upstreamUrl);
  const urls = { querier_url: upstreamUrl, query_frontend_url: upstreamUrl };
  const gateway = await startGateway(await cluster.load("gateway", { auth, gateway: urls }));
  try {
    await assertReadRoutesAreRestricted(gateway.url);
  } finally {
    await gateway.stop();
  }
});

test("frontends and gateways discard the responses of a peer that ignores label policies", async () => {
  using oldPeer = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch(request, server) {
      const { pathname, searchParams } = new URL(request.url);
      if (searchParams.has("query") && server.upgrade(request)) return undefined;
      // The peer leaks the hidden value in both successful and failed responses.
      return Response.json(
        { data: ["hidden"] },
        { status: pathname.endsWith("/labels") ? 200 : 400 },
      );
    },
    websocket: {
      open: (socket) => void socket.send('{"streams":[{"stream":{},"values":[["1","hidden"]]}]}'),
      message: () => {},
    },
  });
  const peerUrl = oldPeer.url.origin;
  await using cluster = await inProcessCluster(["query-frontend", "gateway"], {
    ...SETTINGS,
    frontend: { downstream_url: peerUrl, tail_proxy_url: peerUrl },
    gateway: { querier_url: peerUrl, query_frontend_url: peerUrl },
  });
  const frontendUrl = await cluster.start("query-frontend");
  const gateway = await startGateway(await cluster.load("gateway"));
  try {
    for (const base of [frontendUrl, gateway.url]) {
      for (const path of ["labels", "series", "tail"]) {
        const url = buildUrl(base, `/loki/api/v1/${path}`, { query: '{app="web"}' });
        assert.match(await read(url, ROOT), /hidden/, url);
        assert.doesNotMatch(await read(url, { name: "shop", tenant: "shared" }), /hidden/, url);
      }
    }
  } finally {
    await gateway.stop();
  }
});
