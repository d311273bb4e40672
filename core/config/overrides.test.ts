/** Tests the parsing and merging of per-tenant override files. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readOverrides } from "./overrides.ts";

function read(...texts: string[]) {
  return readOverrides(texts.map((text, index) => ({ name: `${index}.yaml`, text })));
}

function testRejects(text: string, message: string): void {
  test(`${JSON.stringify(text)} is rejected`, () => {
    assert.throws(() => read(text), { message: `0.yaml: yaml: unmarshal errors:\n  ${message}` });
  });
}

test("readOverrides() returns each tenant's overridden keys", () => {
  const { limits } = read(
    "overrides:\n  a: {ingestion_rate_mb: 10, retention_period: 240h}\n  b: {}\n",
  );
  assert.deepEqual(Object.fromEntries(limits.get("a") ?? []), {
    "limits_config.ingestion_rate_mb": 10,
    "limits_config.retention_period": 864_000_000_000_000n,
  });
  assert.equal(limits.get("b")?.size, 0);
});

test("readOverrides() gives a later file precedence", () => {
  const { limits } = read(
    "overrides: {a: {max_query_series: 1}}",
    "overrides: {a: {max_query_series: 2}}",
  );
  assert.equal(limits.get("a")?.get("limits_config.max_query_series"), 2);
});

test("readOverrides() merges a tenant's keys from several files", () => {
  const { limits } = read(
    "overrides: {a: {max_query_series: 1, max_line_size: 3}}",
    "overrides: {a: {max_query_series: 2}}",
  );
  assert.deepEqual(Object.fromEntries(limits.get("a") ?? []), {
    "limits_config.max_query_series": 2,
    "limits_config.max_line_size": 3,
  });
});

test("readOverrides() warns about ignored settings", () => {
  const { warnings } = read(
    "configs: {c: {log_push_request: yes}}\nmulti_kv_config: {primary: consul}",
  );
  assert.deepEqual(warnings, [
    "multi_kv_config has no effect: a ring has only one key-value store",
    "push logging (c) has no effect: lokits does not log pushes",
  ]);
});

test("readOverrides() reads the push logging options", () => {
  const warning = (owner: string) => [
    `push logging (${owner}) has no effect: lokits does not log pushes`,
  ];
  for (const key of ["log_stream_creation", "log_push_request", "log_push_request_streams"]) {
    const tenantOn = `configs: {a: {${key}: yes}}`;
    const defaultOn = `default: {${key}: true}`;
    assert.deepEqual(read(tenantOn).warnings, warning("a"));
    assert.deepEqual(read(defaultOn, "").warnings, warning("default"));
    assert.deepEqual(read(`${tenantOn}\n${defaultOn}`).warnings, warning("a"));
    assert.deepEqual(read(tenantOn, `configs: {a: {${key}: no}}`).warnings, []);
    assert.deepEqual(read(defaultOn, "default: {}").warnings, []);
  }
  assert.deepEqual(read("configs: {a: {limited_log_push_errors: true}}").warnings, []);
});

test("readOverrides() takes an empty file, and skips a tenant without overrides with a warning", () => {
  assert.equal(read("").limits.size, 0);
  assert.equal(read("overrides:\n").limits.size, 0);
  const { limits, warnings } = read("overrides:\n  a:\n");
  assert.deepEqual(
    [limits.size, warnings],
    [0, ["the overrides of tenant a are empty and skipped"]],
  );
});

test("readOverrides() accepts multi_kv_config", () => {
  assert.equal(read("multi_kv_config: {primary: consul, mirror_enabled: false}").limits.size, 0);
});

testRejects(
  "overrides: {a: {max_query_serie: 1}}",
  "line 1: field max_query_serie not found in type limits_config.Config, did you mean `max_query_series`?",
);
testRejects("override: {}", "line 1: field override not found in type runtime.Config");
testRejects(
  "overrides:\n  a:\n    deletion_mode: x\n",
  "line 3: invalid override for tenant a: unknown deletion mode: must be one of disabled|filter-only|filter-and-delete",
);
testRejects("overrides: [a]", "line 1: want a block of keys");
testRejects("overrides:\n  a: {}\n  a: {}\n", 'line 3: key "a" already set in map');
testRejects("overrides: {}\noverrides: {}\n", 'line 2: key "overrides" already set in map');

test("keys without effect cause one warning for all tenants that set them", () => {
  const { warnings } = read(
    "overrides: {a: {max_query_capacity: 0.5}, b: {max_query_capacity: 0.2}, c: {max_query_capacity: 0, max_query_series: 1}}",
  );
  assert.deepEqual(warnings, [
    "overrides of a, b: limits_config.max_query_capacity has no effect: all queriers answer every tenant",
  ]);
});

test("a tenant's encryption is refused, unless the server only reads", () => {
  const files = [{ name: "overrides.yaml", text: "overrides: {a: {s3_sse_type: SSE-KMS}}" }];
  assert.throws(() => readOverrides(files), /tenant a: limits_config.s3_sse_type is not supported/);
  assert.equal(readOverrides(files, { isReadOnly: true }).limits.size, 1);
});
