/** Tests which known differences of Loki's aggregations are named for a differing sample. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { listDocumentedDifferences } from "./documented-differences.ts";

const replaced = (range: string) =>
  `sum by (k) (label_replace(label_replace(rate({a="b"}[${range}]), "k", "x", "a", ".*"), "k", "y", "a", "b"))`;
const UNPACKED = 'sum by (pod_ip) (rate({a="b"} | unpack [1m]))';

for (const [query, labels, expected] of [
  ['avg_over_time({a="b"} | logfmt | unwrap n | __error__="" [1m]) by (a)', "{}", /avg_over_time/],
  ['avg_over_time({a="b"} | logfmt | unwrap n [1m])', "{}", /^$/],
  [UNPACKED, "{}", /unpacked key/],
  [UNPACKED, '{pod_ip="1"}', /^$/],
  ['sum by (m) (rate({a="b"} | json | line_format "{{.m}}" | drop m | json [1m]))', "{}", /again/],
  ['sum by (m) (rate({a="b"} | json | drop m [1m]))', "{}", /^$/],
  [replaced("2h"), "{}", /label_replace/],
  [replaced("5m"), "{}", /^$/],
  ['sum(rate({a="b"} | logfmt | level=~"" [1m]))', "{}", /^$/],
] as const) {
  test(`a difference in ${labels} of ${query} gives ${expected}`, async () => {
    const notes = await listDocumentedDifferences(
      parseQuery(query),
      { time: "", labels, reference: "1", candidate: "2" },
      { kind: "vector", samples: [] },
    );
    assert.match(notes.join(), expected);
  });
}
