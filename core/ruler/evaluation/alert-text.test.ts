/** Tests the escaping of the links and sample log lines that alerts carry. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { QueryResult } from "../../model/result.ts";
import { grafanaLink } from "./links.ts";
import { fetchSampleLines } from "./sample-lines.ts";

test("the link to Grafana is fully escaped", () => {
  assert.equal(
    grafanaLink("1", { externalUrl: "http://g", datasourceUid: "", pageUrl: "" }),
    "http://g/explore?left=%7B%22queries%22%3A%5B%7B%22expr%22%3A%221%22%2C%22queryType%22%3A%22range%22%7D%5D%7D",
  );
});

test("bidirectional control characters in sample lines are replaced", async () => {
  const result = {
    kind: "streams",
    streams: [{ entries: [{ time: 0n, line: "a\u202eb\u2066" }] }],
  } as unknown as QueryResult;
  assert.equal(
    await fetchSampleLines([{ query: "", start: 0n, end: 1n }], 1, async () => result),
    "a\ufffdb\ufffd",
  );
});
