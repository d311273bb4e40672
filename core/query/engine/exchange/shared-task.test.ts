/** Tests that preparing a task for a worker thread does not copy unused buffer capacity. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { blockToRows, rowsToBlock } from "../../../../fixtures/chunk/rows.ts";
import { parseLogQuery } from "../../../logql/syntax/parse.ts";
import { HeadBlock } from "../../../storage/chunk/head.ts";
import { SymbolTable } from "../../../storage/chunk/symbol-table.ts";
import { toSharedTask } from "./shared-task.ts";
import type { FilterTask } from "./tasks.ts";

test("a task carries a head block's rows but not its unused capacity", () => {
  // A head block of format 4, with room for 300,000 bytes of text.
  const head = new HeadBlock(4, new SymbolTable(), { textSize: 300_000, rows: 10 });
  head.append(rowsToBlock([[5n, "one line"]]), 0);
  const times = { minTime: 5n, maxTime: 5n };
  const blocks = [{ ...times, rows: 1, bytes: head.size, content: head.block() }];
  const span = { ...times, data: { kind: "held", blocks } } as const;
  const task: FilterTask = {
    kind: "filter",
    literals: [],
    log: parseLogQuery('{app="x"} |= "line"'),
    from: 0n,
    through: 9n,
    lineBytes: head.size,
    streams: [{ stream: { labels: [["app", "x"]], fingerprint: 1n }, spans: [span] }],
  };
  const { data } = (toSharedTask(task) as FilterTask).streams[0]!.spans[0]!;
  assert.ok(data.kind === "held");
  const { content } = data.blocks[0]!;
  assert.ok("text" in content);
  assert.deepEqual(blockToRows(content), [[5n, "one line"]]);
  assert.ok(content.text.buffer.byteLength < 100);
});
