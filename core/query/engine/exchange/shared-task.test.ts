/** Tests that preparing a task for a worker thread does not copy unused buffer capacity. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockToRows, rowsToBlock } from "../../../../fixtures/chunk/rows.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { toSharedTask } from "./shared-task.ts";
import type { FilterTask } from "./tasks.ts";

test("a task carries a block's rows but not its unused capacity", () => {
  const content = {
    ...rowsToBlock([[5n, "one line"]]),
    text: new Uint8Array(300_000).subarray(0, 8),
  };
  content.text.set(utf8("one line"));
  content.starts[0] = 0;
  content.ends[0] = 8;
  const times = { minTime: 5n, maxTime: 5n };
  const blocks = [{ ...times, rows: 1, bytes: 8, content }];
  const span = { ...times, data: { kind: "held", blocks } } as const;
  const task: FilterTask = {
    kind: "filter",
    literals: [],
    log: parseLogQuery('{app="x"} |= "line"'),
    from: 0n,
    through: 9n,
    lineBytes: 8,
    streams: [{ stream: { labels: [["app", "x"]], fingerprint: 1n }, spans: [span] }],
  };
  const { data } = (toSharedTask(task) as FilterTask).streams[0]!.spans[0]!;
  assert.ok(data.kind === "held");
  const shared = data.blocks[0]!.content;
  assert.ok("text" in shared);
  assert.deepEqual(blockToRows(shared), [[5n, "one line"]]);
  assert.ok(shared.text.buffer.byteLength < 100);
});
