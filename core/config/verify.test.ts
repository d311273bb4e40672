/**
 * Tests that `-verify-config` reports every problem of a file, with its position and a suggestion.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConfigError } from "./config-error.ts";
import { loadConfig } from "./load.ts";

const FILE = `auth_enabled: maybe
server:
  http_listen_prt: 3100
  log_level: loud
common:
  path_prefix: /loki
ingester:
  chunk_encodng: gzip
  chunk_idle_period: 1d
schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v99, index: {prefix: i_, period: 24h}}
compactor:
  max_compaction_parallelism: 0
`;

async function loadExpectingError(args: readonly string[], text: string): Promise<ConfigError> {
  const options = { args: ["-config.file=c.yaml", ...args], readFile: async () => text, env: {} };
  try {
    await loadConfig(options);
  } catch (error) {
    assert.ok(error instanceof ConfigError);
    return error;
  }
  return assert.fail("the invalid configuration was accepted");
}

test("-verify-config reports all seven problems with their positions and spelling suggestions", async () => {
  const error = await loadExpectingError(["-verify-config"], FILE);
  assert.equal(
    error.message,
    `c.yaml has 7 problems:
  c.yaml:1:15: cannot unmarshal !!str \`maybe\` into bool
  c.yaml:3:3: field http_listen_prt not found in type server.Config, did you mean \`http_listen_port\`?
  c.yaml:8:3: field chunk_encodng not found in type ingester.Config, did you mean \`chunk_encoding\`?
  c.yaml:9:22: cannot unmarshal !!str \`1d\` into time.Duration
  c.yaml:11:3: invalid schema config: invalid schema version
  c.yaml:14:3: invalid compactor config: max compaction parallelism must be >= 1
  c.yaml:4:3: unrecognized log level "loud"`,
  );
});

test("without -verify-config, only parse errors are reported, in Loki's format", async () => {
  const error = await loadExpectingError([], FILE);
  assert.match(
    error.message,
    /^failed parsing config: c\.yaml: yaml: unmarshal errors:\n {2}line 1: /,
  );
  assert.doesNotMatch(error.message, /loud|schema version/);
});

test("a validation problem has the position of the key that causes it, if any", async () => {
  const { message } = await loadExpectingError(
    ["-verify-config"],
    "server:\n  log_format: xml\nschema_config: {}\n",
  );
  assert.deepEqual(message.split("\n"), [
    "c.yaml has 2 problems:",
    "  c.yaml: invalid schema config: must specify at least one schema configuration",
    '  c.yaml:2:3: unrecognized log format "xml"',
  ]);
});

test("a YAML syntax error is reported alone", async () => {
  const { message } = await loadExpectingError(["-verify-config"], "server: {a: 1\nb: [");
  assert.match(message, /^failed parsing config: c\.yaml: yaml: line /);
});
