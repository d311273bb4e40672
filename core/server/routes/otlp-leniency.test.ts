/**
 * Tests OpenTelemetry (OTLP) pushes that Loki rejects or partly drops, but lokits stores in full.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { queryAllEntries } from "../../../fixtures/api/replay-push.ts";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";
import { DEFAULT_LIMITS, OTLP_INDEX_LABELS } from "../../model/default-limits.ts";

const stringAttribute = (key: string, value: string) => ({ key, value: { stringValue: value } });

interface PushInput {
  readonly resource?: object;
  readonly record?: object;
  readonly type?: string;
  readonly body?: string;
}

/**
 * Pushes one record as two tenants and returns the status and stored entry for each. One tenant
 * has the default rules, and the other has rules that turn no attribute into a label.
 */
async function pushRecord({ resource, record, type = "application/json", body }: PushInput) {
  const tenants = { none: { otlp: { ...DEFAULT_LIMITS.otlp, resource: [] } } };
  const limits = { rejectOldSamples: false, maxQueryLengthMs: 0 };
  const server = await new InMemoryServer({ tenants, limits, http: { authEnabled: true } }).start();
  const logRecords = [{ timeUnixNano: "1700000000000000000", ...record }];
  const request = { resourceLogs: [{ resource, scopeLogs: [{ logRecords }] }] };
  const results = [];
  for (const tenant of ["all", "none"]) {
    const response = await server.request("/otlp/v1/logs", {
      method: "POST",
      headers: { "Content-Type": type, "X-Scope-OrgID": tenant },
      body: body ?? JSON.stringify(request),
    });
    const entries = await queryAllEntries(server, tenant);
    results.push({ status: response.status, entries: entries.length, ...entries[0] });
  }
  return { withDefaults: results[0]!, withoutLabels: results[1]! };
}

test("a Content-Type may have parameters and capitals", async () => {
  for (const type of ["application/json; charset=utf-8", "Application/JSON"]) {
    const { withDefaults } = await pushRecord({ type });
    assert.deepEqual([withDefaults.status, withDefaults.entries], [204, 1], type);
  }
});

test("a record with malformed ids or unusual attribute names is stored", async () => {
  const attributes = [
    stringAttribute("서울", "1"),
    stringAttribute("부산", "2"),
    stringAttribute("", "3"),
    stringAttribute(".", "4"),
  ];
  const { withDefaults } = await pushRecord({
    record: { traceId: "0102", spanId: "01", attributes },
  });
  assert.deepEqual([withDefaults.status, withDefaults.entries], [204, 1]);
  // A name without ASCII letters or digits is spelled as its code points in hex.
  assert.deepEqual(withDefaults.metadata, {
    trace_id: "0102",
    span_id: "01",
    U_c11c_c6b8: "1",
    U_bd80_c0b0: "2",
    _: "3",
    U_2e: "4",
  });
});

test("a resource with all default index label attributes is accepted", async () => {
  const attributes = OTLP_INDEX_LABELS.map((name) => stringAttribute(name, "v"));
  const { withDefaults } = await pushRecord({ resource: { attributes } });
  assert.deepEqual([withDefaults.status, withDefaults.entries], [204, 1]);
  assert.equal(Object.keys(withDefaults.labels!).length, OTLP_INDEX_LABELS.length);
});

test("service_name is added when the rules leave no label", async () => {
  const { withoutLabels } = await pushRecord({
    resource: { attributes: [stringAttribute("service.name", "shop")] },
  });
  assert.deepEqual([withoutLabels.status, withoutLabels.labels], [204, { service_name: "shop" }]);
  const nameless = (await pushRecord({})).withoutLabels;
  assert.deepEqual([nameless.status, nameless.labels], [204, { service_name: "unknown_service" }]);
});

test("a request without records is a success", async () => {
  for (const body of ["{}", '{"resourceLogs":[]}', '{"resourceLogs":[{"scopeLogs":[{}]}]}']) {
    const { withDefaults } = await pushRecord({ body });
    assert.deepEqual([withDefaults.status, withDefaults.entries], [204, 0], body);
  }
});

test("the event name and the resource's dropped attribute count are stored", async () => {
  const { withDefaults } = await pushRecord({
    resource: { droppedAttributesCount: 5 },
    record: { eventName: "started" },
  });
  assert.deepEqual(withDefaults.metadata, {
    event_name: "started",
    resource_dropped_attributes_count: "5",
  });
});
