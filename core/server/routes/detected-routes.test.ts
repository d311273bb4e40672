/**
 * Tests the `detected_labels`, `detected_fields` and field values routes against an in-memory
 * server.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer, type TestLine } from "../../../fixtures/http/in-memory-server.ts";
import type { Limits } from "../../model/limits.ts";

/** Stores `lines` in the stream with `pod="p1"`, and adds two streams without fields. */
async function setup(
  lines: readonly TestLine[],
  limits: Partial<Limits> = {},
): Promise<InMemoryServer> {
  const server = await new InMemoryServer({ limits }).start();
  await server.push({ app: "x", pod: "p1" }, lines);
  await server.push({ app: "x", pod: "p2" }, [[1, "plain"]]);
  await server.push({ app: "y", env: "prod" }, [[1, "plain"]]);
  return server;
}

interface Field {
  readonly label: string;
  readonly type: string;
  readonly cardinality: number;
  readonly parsers: readonly string[] | null;
  readonly jsonPath?: readonly string[];
}

async function getFields(server: InMemoryServer, params: Record<string, string>): Promise<Field[]> {
  const response = await server.get("detected_fields", params);
  assert.equal(response.status, 200, await response.clone().text());
  return ((await response.json()) as { fields: Field[] }).fields;
}

/**
 * Formats a field as `label:type:cardinality:parsers[:jsonPath]`, such as `took:duration:2:logfmt`.
 */
function formatField({ label, type, cardinality, parsers, jsonPath }: Field): string {
  const path = jsonPath === undefined ? [] : [jsonPath.join("/")];
  return [label, type, cardinality, parsers?.join("+") ?? "null", ...path].join(":");
}

test("detected_labels counts the values of each label", async () => {
  const server = await setup([[1, "a"]]);
  const labels = async (params: Record<string, string>) =>
    await (await server.get("detected_labels", params)).text();
  assert.equal(
    await labels({}),
    '{"detectedLabels":[{"label":"app","cardinality":2},{"label":"env","cardinality":1},{"label":"pod","cardinality":2}]}\n',
  );
  assert.equal(
    await labels({ query: '{app="y"}' }),
    '{"detectedLabels":[{"label":"app","cardinality":1},{"label":"env","cardinality":1}]}\n',
  );
  assert.equal(await labels({ start: "1", end: "2" }), "{}\n");
  for (const query of ["{", "{}", '{app="x"} |= "a"']) {
    assert.equal((await server.get("detected_labels", { query })).status, 400, query);
  }
});

test("JSON fields have a jsonPath and logfmt fields do not", async () => {
  const server = await setup([
    [1, '{"level":"info","http":{"status":200,"took":"15ms"},"size":"1.5MB","ok":true,"v":0.5}'],
    [2, '{"level":"error","http":{"status":500},"list":[1],"none":null,"ok":false,"v":1}'],
    [3, 'caller=main.go msg="a b" took=1s'],
    // The `=` in a URL gives no field, but the option in the next line is read as `__quota`.
    [4, "GET /a?b=c HTTP/1.1"],
    [5, "clean.sh --quota=5% now"],
  ]);
  const found = await getFields(server, { query: '{pod="p1"}' });
  assert.deepEqual(found.map(formatField), [
    "__quota:string:1:logfmt",
    "caller:string:1:logfmt",
    "http_status:int:2:json:http/status",
    "http_took:duration:1:json:http/took",
    "level:string:2:json:level",
    "msg:string:1:logfmt",
    "ok:boolean:2:json:ok",
    "size:bytes:1:json:size",
    "took:duration:1:logfmt",
    "v:float:2:json:v",
  ]);
});

test("the response matches Loki's byte for byte", async () => {
  const server = await setup([[1, "d=5s", { trace: "t" }]]);
  const response = await server.get("detected_fields", { query: '{pod="p1"}' });
  assert.equal(response.headers.get("content-type"), "application/json; charset=UTF-8");
  assert.equal(
    await response.text(),
    '{"fields":[{"label":"d","type":"duration","cardinality":1,"parsers":["logfmt"]},' +
      '{"label":"trace","type":"string","cardinality":1,"parsers":null}],"limit":1000}\n',
  );
});

test("metadata has no parsers, and colliding names get the suffix _extracted", async () => {
  const server = await setup([
    [1, '{"app":"inner","trace":"x"}', { trace: "t1" }],
    [2, "plain", { trace: "t2", span: "7" }],
  ]);
  const found = await getFields(server, { query: '{pod="p1"}' });
  assert.deepEqual(found.map(formatField), [
    "app_extracted:string:1:json:app",
    "span:int:1:null",
    "trace:string:2:null",
    "trace_extracted:string:1:json:trace",
  ]);
});

test("JSON and logfmt fields are detected regardless of the query's parsers", async () => {
  const server = await setup([
    [1, '{"a":"1","b":"2"}'],
    [2, "a=3 c=4"],
    [3, "took 15ms"],
  ]);
  const detect = async (query: string) => (await getFields(server, { query })).map(formatField);
  assert.deepEqual(await detect('{pod="p1"} | json | a="1"'), ["a:int:1:json:a", "b:int:1:json:b"]);
  assert.deepEqual(await detect('{pod="p1"} | json | logfmt | drop __error__, __error_details__'), [
    "a:int:2:json+logfmt:a",
    "b:int:1:json:b",
    "c:int:1:logfmt",
  ]);
  const all = ["a:int:2:json+logfmt:a", "b:int:1:json:b", "c:int:1:logfmt"];
  assert.deepEqual(await detect('{pod="p1"} | logfmt'), all);
  assert.deepEqual(await detect('{pod="p1"} | unpack'), all);
  assert.deepEqual(await detect('{pod="p1"} | json x="a.b"'), all);
  // Fields that other stages create are reported with the logfmt parser.
  assert.deepEqual(await detect('{pod="p1"} | pattern "took <d>"'), [
    ...all,
    "d:duration:1:logfmt",
  ]);
  assert.deepEqual(await detect('{pod="p1"} | regexp "(?P<who>to+k)"'), [
    ...all,
    "who:string:1:logfmt",
  ]);
  assert.deepEqual(await detect('{pod="p1"} |= "a=3" | label_format z="{{.pod}}"'), [
    "a:int:1:logfmt",
    "c:int:1:logfmt",
    "z:string:1:logfmt",
  ]);
});

test("filtering by a detected field finds the lines that contain it", async () => {
  const server = await setup([
    [1, '{"http":{"status":200},"u":"a b"}'],
    [2, "status=5 took=3ms"],
  ]);
  const all = await getFields(server, { query: '{pod="p1"}' });
  assert.equal(all.length, 4);
  for (const { label, parsers, cardinality } of all) {
    const query = `{pod="p1"} | ${parsers![0]} | ${label}!=""`;
    const response = await server.get("query_range", { query });
    const { data } = (await response.json()) as { data: { result: { values: unknown[] }[] } };
    assert.equal(data.result.flatMap(({ values }) => values).length, cardinality, query);
  }
});

test("a field's values are sorted and within the limit", async () => {
  const server = await setup([
    [1, "a=3"],
    [2, "a=1"],
    [3, "a=2"],
    [4, "a=1"],
  ]);
  const values = async (name: string, params: Record<string, string> = {}) => {
    const query = { query: '{pod="p1"}', ...params };
    return await (await server.get(`detected_field/${name}/values`, query)).text();
  };
  assert.equal(await values("a"), '{"values":["1","2","3"],"limit":1000}\n');
  assert.equal(await values("a", { limit: "2" }), '{"values":["1","2"],"limit":2}\n');
  // Only the newest line is sampled.
  assert.equal(await values("a", { line_limit: "1" }), '{"values":["1"],"limit":1000}\n');
  assert.equal(await values("b"), "{}\n");
});

test("detected_fields enforces the field, line and query limits", async () => {
  const server = await setup([[1, "a=1 b=2 c=3"]], {
    maxEntriesLimitPerQuery: 10,
    requiredLabels: ["app"],
  });
  const detect = async (params: Record<string, string>) => {
    const response = await server.get("detected_fields", params);
    return [response.status, await response.text()];
  };
  const query = '{app="x", pod="p1"}';
  // `line_limit` must be given, because its default of 100 exceeds the entries limit of 10.
  const two = await getFields(server, { query, line_limit: "5", limit: "2" });
  assert.deepEqual(
    two.map(({ label }) => label),
    ["a", "b"],
  );
  const one = await getFields(server, { query, line_limit: "5", field_limit: "1" });
  assert.equal(one.length, 1);
  assert.deepEqual(await detect({ query, line_limit: "11" }), [
    400,
    "max entries limit per query exceeded, limit > max_entries_limit (11 > 10); see limits_config.max_entries_limit_per_query",
  ]);
  assert.deepEqual(await detect({ query: '{pod="p1"}', line_limit: "5" }), [
    400,
    "stream selector is missing required matchers [app], labels present in the query were [pod]; see limits_config.required_labels",
  ]);
  assert.deepEqual(await detect({ query: `rate(${query}[1m])`, line_limit: "5" }), [
    400,
    "only log selector is supported",
  ]);
  assert.deepEqual(await detect({ query, line_limit: "0" }), [
    400,
    "limit must be a positive value",
  ]);
  assert.deepEqual(await detect({ query, line_limit: "5", step: "x" }), [
    400,
    'cannot parse "x" to a valid duration',
  ]);
  assert.deepEqual(await detect({ query, start: "9", end: "1" }), [
    400,
    "end timestamp must not be before or equal to start time",
  ]);
});

test("malformed JSON lines contribute no fields and cause no error", async () => {
  const server = await setup([
    [1, '{"a":1'],
    [2, `{"a":${"[".repeat(5000)}`],
    [3, "{}"],
    // This line is valid. Its keys are empty or have a special meaning in JavaScript objects.
    [4, '{"":1,"__proto__":{"x":1},"constructor":"c"}'],
  ]);
  const found = await getFields(server, { query: '{pod="p1"}' });
  assert.deepEqual(found.map(formatField), [
    "__proto___x:int:1:json:__proto__/x",
    "constructor:string:1:json:constructor",
  ]);
});

test("a JSON field with an empty value is listed, and the other values decide its type", async () => {
  const server = await setup([
    [1, '{"note":"","took":""}'],
    [2, '{"took":"5"}'],
  ]);
  const found = await getFields(server, { query: '{pod="p1"}' });
  assert.deepEqual(found.map(formatField), ["note:string:1:json:note", "took:int:2:json:took"]);
});
