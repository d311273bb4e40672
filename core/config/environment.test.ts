/** Tests the `LOKITS_*` environment variables and their precedence. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfigError } from "./config-error.ts";
import { getKeyVariable, readEnvironment, toVariableName } from "./environment.ts";
import { KEYS } from "./keys.ts";
import { loadConfig } from "./load.ts";

const SCHEMA = `schema_config: {configs: [{from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}]}
`;

async function load(env: Record<string, string>, file = "", args: string[] = []) {
  return await loadConfig({
    args: ["-config.file=x.yaml", ...args],
    readFile: async () => SCHEMA + file,
    env,
  });
}

const PORT = "server.http_listen_port";

test("no two settings share an environment variable name", () => {
  assert.equal(toVariableName("server.http-listen-port"), "LOKITS_SERVER_HTTP_LISTEN_PORT");
  const keys = [...KEYS.values()].filter((key) => getKeyVariable(key) !== undefined);
  const byVariable = new Map(keys.map((key) => [getKeyVariable(key), key.path]));
  const shadowed = keys.filter((key) => byVariable.get(getKeyVariable(key)) !== key.path);
  assert.deepEqual(
    shadowed.map(({ path }) => path),
    [],
  );
  assert.ok(keys.length > 1000);
});

test("the precedence is flag, variable, file, default", async () => {
  const port = async (...args: Parameters<typeof load>) =>
    (await load(...args)).config.number(PORT);
  const variable = { LOKITS_SERVER_HTTP_LISTEN_PORT: "2" };
  assert.equal(await port({}), 3100);
  assert.equal(await port({}, "server: {http_listen_port: 1}"), 1);
  assert.equal(await port(variable, "server: {http_listen_port: 1}"), 2);
  assert.equal(await port(variable, "", ["-server.http-listen-port=3"]), 3);
});

test("variables accept the same values as flags", () => {
  const readVariable = (name: string, text: string) => [...readEnvironment({ [name]: text }).layer];
  assert.deepEqual(readVariable("LOKITS_AUTH_ENABLED", "false"), [["auth_enabled", false]]);
  assert.deepEqual(readVariable("LOKITS_MEMBERLIST_JOIN", "a,b"), [
    ["memberlist.join_members", ["a", "b"]],
  ]);
  assert.deepEqual(readVariable("LOKITS_SHUTDOWN_DELAY", "3s"), [
    ["shutdown_delay", 3_000_000_000n],
  ]);
  assert.deepEqual(readVariable("LOKITS_SERVER_HTTP_LISTEN_PORT", ""), []);
  assert.deepEqual(readVariable("LOKI_SERVER_HTTP_LISTEN_PORT", "1"), []);
});

test("a variable feeds derived values and counts as set", async () => {
  const loaded = await load({ LOKITS_COMMON_PATH_PREFIX: "/p" });
  assert.equal(loaded.config.text("ingester.wal.dir"), "/p/wal");
  assert.equal(loaded.isSet("common.path_prefix"), true);
});

test("process flags can be set by variables", async () => {
  const seen: string[] = [];
  const loaded = await loadConfig({
    args: [],
    readFile: async (path) => {
      seen.push(path);
      return SCHEMA;
    },
    env: { LOKITS_CONFIG_FILE: "f.yaml", LOKITS_VERIFY_CONFIG: "true", LOKITS_VERSION: "1" },
  });
  assert.deepEqual([seen, loaded.verify], [["f.yaml"], true]);
  // Flags such as `-version`, which print something and exit, cannot be set by a variable.
  assert.match(loaded.warnings[0]!, /"LOKITS_VERSION" sets nothing/);
});

test("an unknown variable gets a warning with a suggestion and without its value", async () => {
  const { warnings } = await load({ LOKITS_SERVER_HTTP_LISTEN_PRT: "hunter2" });
  assert.match(
    warnings.join("\n"),
    /"LOKITS_SERVER_HTTP_LISTEN_PRT" sets nothing, did you mean LOKITS_SERVER_HTTP_LISTEN_PORT\?/,
  );
  assert.doesNotMatch(warnings.join(), /hunter2/);
});

test("variables of Kubernetes and of other lokits commands cause no warning", () => {
  const names = [
    "LOKITS_SERVICE_HOST",
    "LOKITS_SERVICE_PORT",
    "LOKITS_SERVICE_PORT_HTTP_METRICS",
    "LOKITS_PORT",
    "LOKITS_PORT_3100_TCP",
    "LOKITS_QUERIER_PORT_3100_TCP_ADDR",
    "LOKITS_DEBUG",
    "LOKITS_LAUNCHER",
  ];
  const env = Object.fromEntries(names.map((name) => [name, "tcp://10.0.0.1:3100"]));
  assert.deepEqual(readEnvironment(env), { layer: new Map(), process: {}, warnings: [] });
});

test("all invalid variables are reported together, without their values", () => {
  const env = { LOKITS_SERVER_HTTP_LISTEN_PORT: "abc", LOKITS_VERIFY_CONFIG: "maybe" };
  assert.throws(
    () => readEnvironment(env),
    (error) => {
      assert.ok(error instanceof ConfigError);
      assert.equal(error.kind, "flag");
      assert.deepEqual(error.message.split("\n"), [
        "invalid value for the variable LOKITS_SERVER_HTTP_LISTEN_PORT: parse error",
        "invalid value for the variable LOKITS_VERIFY_CONFIG: parse error",
      ]);
      return true;
    },
  );
});
