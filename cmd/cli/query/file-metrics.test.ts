import assert from "node:assert/strict";
import { test } from "node:test";
import { createMemoryFile } from "../../../adapters/disk/log-file.ts";
import { utf8 } from "../../../core/lib/bytes/text.ts";
import type { LogFile } from "../../../core/ports/log-file.ts";
import { Random } from "../../../core/sim/random.ts";
import { queryPlainFiles } from "./file-query.ts";
import { openLogs } from "./input-files.ts";
import { buildUserQuery, parseQueryFlags } from "./query-args.ts";

/** A file that is not seekable cannot be sampled, and so takes the plain path. */
async function countByLevel(bytes: Uint8Array, isSeekable: boolean) {
  const about = { name: "app.log", modifiedMs: Date.UTC(2024, 6) } as LogFile;
  const openAt = (offset: number) => createMemoryFile(about, bytes.subarray(offset)).open();
  const file = { ...createMemoryFile(about, bytes), openAt: isSeekable ? openAt : undefined };
  const remarks: string[] = [];
  const onRemark = (text: string) => void remarks.push(text);
  const options = { labels: [], zone: "UTC", numbered: false, onRemark, onReadError: onRemark };
  const files = await openLogs([{ file, path: file.name }], { ...options, found: new Set() });
  const text = 'sum by (detected_level) (count_over_time({filename=~".+"}[10m]))';
  const query = buildUserQuery(parseQueryFlags([text]), {
    text,
    instant: false,
    isFileSearch: true,
  });
  const response = await queryPlainFiles(query, files, options);
  assert.ok(response.kind === "metric");
  return { answer: [response.result, remarks], passes: files.inputs[0]!.clocks.length };
}

test("a metric query on an estimated time span equals one on the scanned span", async () => {
  const random = new Random(1);
  const line = (seconds: number) =>
    JSON.stringify({
      ts: new Date(Date.UTC(2024, 4, 14) + 1000 * seconds),
      level: random.pick(["info", "error"]),
      msg: "x".repeat(random.int(500, 1000)),
    });
  const lines = Array.from({ length: 1500 }, (_, row) => line(5 * row + random.int(0, 5)));
  for (const stray of [[], [line(-9000)], [line(90_000)], ['{"ts":'], ["text", line(90_000)]]) {
    const bytes = utf8(`${lines.toSpliced(20, 0, ...stray).join("\n")}\n`);
    const fast = await countByLevel(bytes, true);
    assert.deepEqual(fast.answer, (await countByLevel(bytes, false)).answer);
    assert.equal(fast.passes === 1, stray.length === 0);
  }
});
