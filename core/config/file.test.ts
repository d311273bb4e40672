/** Tests parsing a configuration file, and the line, message and suggestion of each error. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { readFileLayer } from "./file.ts";

function testParses(name: string, text: string, expected: Record<string, unknown>): void {
  test(`a file with ${name} is read`, () => {
    const { layer, problems } = readFileLayer(text);
    assert.deepEqual(problems, []);
    assert.deepEqual(Object.fromEntries(layer), expected);
  });
}

function testRejects(name: string, text: string, expected: readonly string[]): void {
  test(`a file with ${name} is rejected`, () => {
    const { problems } = readFileLayer(text);
    assert.deepEqual(
      problems.map(({ line, text }) => `line ${line}: ${text}`),
      expected,
    );
  });
}

testParses("nothing in it", "", {});
testParses("comments only", "# nothing\n---\n", {});
testParses("an empty block", "ingester:\nserver: ~\n", {});
testParses("a key without a value", "ingester:\n  chunk_idle_period:\n", {});
testParses("nested keys", "ingester: {wal: {dir: /wal}}", { "ingester.wal.dir": "/wal" });
testParses("a number for a string setting", "ingester: {wal: {dir: 010}}", {
  "ingester.wal.dir": "010",
});
testParses("a quoted number for a string setting", 'http_prefix: "1.0"', { http_prefix: "1.0" });
testParses("YAML 1.1's booleans", "auth_enabled: off", { auth_enabled: false });
testParses("a list", "memberlist: {join_members: [a:1, dns+b]}", {
  "memberlist.join_members": ["a:1", "dns+b"],
});
testParses("an empty list", "memberlist: {join_members: []}", { "memberlist.join_members": [] });
testParses("an anchor and its alias", "ingester: {wal: {dir: &d /x}}\nruler: {rule_path: *d}", {
  "ingester.wal.dir": "/x",
  "ruler.rule_path": "/x",
});
testParses(
  "a merge key",
  "querier: &q {max_concurrent: 3}\nruler:\n  ring: &r {num_tokens: 1, heartbeat_period: 1s}\ncommon:\n  ring:\n    <<: *r\n    num_tokens: 2\n",
  {
    "querier.max_concurrent": 3,
    "ruler.ring.num_tokens": 1,
    "ruler.ring.heartbeat_period": 1_000_000_000n,
    "common.ring.num_tokens": 2,
    "common.ring.heartbeat_period": 1_000_000_000n,
  },
);
testParses("an ignored second document", "target: a\n---\ntarget: b\n", {
  target: "a",
});
testParses(
  "arbitrary YAML in a free-form block",
  "ruler: {external_labels: {a: b, n: 1, on: [yes, ~]}}",
  {
    "ruler.external_labels": { a: "b", n: 1, on: [true, ""] },
  },
);
testParses(
  "a list of blocks",
  "limits_config:\n  retention_stream:\n    - {selector: '{a=\"b\"}', period: 24h}\n",
  {
    "limits_config.retention_stream": [
      { selector: '{a="b"}', priority: 0, period: 86_400_000_000_000n },
    ],
  },
);
testParses("named blocks", "storage_config: {named_stores: {filesystem: {old: {directory: /a}}}}", {
  "storage_config.named_stores.filesystem": { old: { directory: "/a" } },
});

testRejects("an unknown key", "ingester:\n  wal: {}\n  foo: 1\n", [
  "line 3: field foo not found in type ingester.Config",
]);
testRejects("a mistyped key", "ingester:\n  chunk_idel_period: 1h\n", [
  "line 2: field chunk_idel_period not found in type ingester.Config, did you mean `chunk_idle_period`?",
]);
testRejects("a key with dashes", "ingester: {chunk-idle-period: 1h}", [
  "line 1: field chunk-idle-period not found in type ingester.Config, did you mean `chunk_idle_period`?",
]);
testRejects("a mistyped block", "limit_config: {}", [
  "line 1: field limit_config not found in type loki.Config, did you mean `limits_config`?",
]);
testRejects("a key of another block", "querier: {chunk_target_size: 1}", [
  "line 1: field chunk_target_size not found in type querier.Config, did you mean `ingester.chunk_target_size`?",
]);
testRejects("a duplicate key", "common: {}\ntarget: all\ncommon: {}\n", [
  "line 3: field common already set in type loki.Config",
]);
testRejects("a wrong type", "server:\n  http_listen_port: abc\n", [
  "line 2: cannot unmarshal !!str `abc` into int",
]);
testRejects("a list for a number", "server: {http_listen_port: [1]}", [
  "line 1: cannot unmarshal !!seq into int",
]);
testRejects("a map in place of a string", "target: {a: b}", [
  "line 1: cannot unmarshal !!map into string",
]);
testRejects("a string in place of a map", "ingester: fast", [
  "line 1: cannot unmarshal !!str `fast` into ingester.Config",
]);
testRejects("a string in place of a list", "memberlist: {join_members: a}", [
  "line 1: cannot unmarshal !!str `a` into []string",
]);
testRejects("an invalid date", "schema_config:\n  configs:\n    - from: 2023-1-1\n", [
  'line 3: parsing time "2023-1-1" as "2006-01-02": cannot parse "1-1" as "01"',
]);
testRejects("a wrong key in a list of blocks", "schema_config:\n  configs:\n    - stor: tsdb\n", [
  "line 3: field stor not found in type schema_config.configs.Config, did you mean `store`?",
]);
testRejects("several errors", "foo: 1\nserver:\n  http_listen_port: x\nauth_enabled: 3\n", [
  "line 1: field foo not found in type loki.Config",
  "line 3: cannot unmarshal !!str `x` into int",
  "line 4: cannot unmarshal !!int `3` into bool",
]);
testRejects("an unknown anchor", "target: *nowhere\n", [
  "line 1: unknown anchor referenced; a value that begins with * must be quoted",
]);
testRejects("a merge key with a string value", "ingester:\n  <<: x\n", [
  "line 2: map merge requires map or sequence of maps as the value",
]);

test("invalid YAML is rejected with its line", () => {
  const { problems, hasSyntaxError } = readFileLayer(
    "server:\n  http_listen_port: [1\ntarget: all\n",
  );
  assert.ok(hasSyntaxError);
  assert.ok(problems[0] !== undefined && problems[0].line >= 2);
});

test("exponentially growing aliases are rejected", () => {
  let text = "x0: &x0 [a, a, a, a, a, a, a, a, a, a]\n";
  for (let level = 1; level < 12; level++) {
    text += `x${level}: &x${level} [${Array(10)
      .fill(`*x${level - 1}`)
      .join(", ")}]\n`;
  }
  const { problems } = readFileLayer(text);
  assert.ok(
    problems.some(
      (problem) =>
        problem.text === "document contains excessive aliasing: the limit is 200000 nodes",
    ),
  );
});

testRejects("an alias inside itself", "ruler:\n  external_labels: &a\n    b: *a\n", [
  "line 3: anchor value contains itself",
]);
testParses(
  "an anchor that is given twice",
  "http_prefix: &a x\ntarget: *a\nruler: {rule_path: &a y, external_labels: {b: *a}}",
  {
    http_prefix: "x",
    target: "x",
    "ruler.rule_path": "y",
    "ruler.external_labels": { b: "y" },
  },
);
testRejects(
  "a duplicate key in a free-form block",
  "ruler: {external_labels: {a: 1, b: {c: 1, c: 2}}}",
  ['line 1: key "c" already set in map'],
);
testRejects(
  "a duplicate named store",
  "storage_config: {named_stores: {aws: {n: {region: a}, n: {region: b}}}}",
  ['line 1: key "n" already set in map'],
);
testRejects("too deeply nested maps", `server: ${"{a: ".repeat(200)}1${"}".repeat(200)}`, [
  "line 1: blocks are nested more than 64 deep",
]);
testRejects("too deeply nested lists", `server: ${"[".repeat(100_000)}`, [
  "line 1: blocks are nested more than 64 deep",
]);
testRejects("a control character", "server:\n  log_level: a\x00b\n", [
  "line 2: control characters are not allowed",
]);
testParses("CRLF line endings", "server:\r\n  log_level: warn\r\ntarget: a\r\n", {
  "server.log_level": "warn",
  target: "a",
});
testParses("a byte order mark", "\ufefftarget: a\n", { target: "a" });

test("only the first 100 problems are reported", () => {
  const { problems } = readFileLayer(
    Array.from({ length: 5_000 }, (_, n) => `k${n}: 1\n`).join(""),
  );
  assert.equal(problems.length, 101);
  assert.equal(problems.at(-1)?.text, "too many problems, the rest is not read");
});

test("the position of a second YAML document is reported", () => {
  assert.equal(readFileLayer("target: a\n---\ntarget: b\n").secondDocument?.line, 2);
  assert.equal(readFileLayer("---\ntarget: a\n---\n# nothing\n").secondDocument, undefined);
});

test("an error includes its column", () => {
  const { problems } = readFileLayer("server: {http_listen_port: abc}");
  assert.deepEqual(
    problems.map(({ line, column }) => [line, column]),
    [[1, 28]],
  );
});

testParses("CR line endings", "server:\r  log_level: warn\rtarget: a\r", {
  "server.log_level": "warn",
  target: "a",
});
const UNICODE_SPACE_MESSAGE =
  "unexpected Unicode space, such as a no-break space; replace it with a plain space";
testRejects(
  "a no-break space after a colon",
  "server:\n  log_level:\u00a0warn\n  log_format: json\n",
  [`line 2: ${UNICODE_SPACE_MESSAGE}`],
);
testRejects("a no-break space in a block's only line", "server:\n  log_level:\u00a0warn\n", [
  `line 2: ${UNICODE_SPACE_MESSAGE}`,
]);
testRejects("a no-break space in front of a key", "server:\n\u00a0 log_level: warn\n", [
  `line 2: ${UNICODE_SPACE_MESSAGE}`,
]);
