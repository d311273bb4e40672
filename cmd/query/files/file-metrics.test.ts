/**
 * Tests the fast path of metric queries on files. It estimates a file's time span from samples
 * instead of scanning the file first, and must give the same result even if the samples miss an
 * outlying timestamp.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { createMemoryFile } from "../../../adapters/disk/log-file.ts";
import { utf8 } from "../../../core/lib/bytes/text.ts";
import type { LogFile } from "../../../core/ports/log-file.ts";
import { Random } from "../../../core/sim/random.ts";
import { buildUserQuery, QUERY_ARGS } from "../../cli/query/query-args.ts";
import { parseFlags } from "../../terminal/flags.ts";
import { queryInputFiles } from "./file-query.ts";
import { openResolvedFiles } from "./input-files.ts";

/**
 * Counts lines by level, and the passes over the file, each of which has its own timestamper. A
 * file that is not seekable cannot be sampled, which forces the full scan.
 */
async function countByLevel(bytes: Uint8Array, { isSeekable }: { isSeekable: boolean }) {
  const fileInfo = { name: "app.log", modifiedMs: Date.UTC(2024, 6) } as LogFile;
  const openAt = (offset: number) => createMemoryFile(fileInfo, bytes.subarray(offset)).open();
  const file = { ...createMemoryFile(fileInfo, bytes), openAt: isSeekable ? openAt : undefined };
  const notes: string[] = [];
  const onNote = (text: string) => void notes.push(text);
  const options = { labels: [], zone: "UTC", numbered: false, onNote, onReadError: onNote };
  const files = await openResolvedFiles([{ file, path: file.name }], {
    ...options,
    foundInFolders: new Set(),
  });
  const text = 'sum by (detected_level) (count_over_time({filename=~".+"}[10m]))';
  const query = buildUserQuery(parseFlags([text], QUERY_ARGS), {
    text,
    instant: false,
    isFileSearch: true,
  });
  const response = await queryInputFiles(query, files, options);
  assert.ok(response.kind === "metric");
  return { output: [response.result, notes], passes: files.inputs[0]!.timestampers.length };
}

test("a metric query gives the same result whether the file's time span is estimated or scanned", async () => {
  const random = new Random(1);
  const line = (seconds: number) =>
    JSON.stringify({
      ts: new Date(Date.UTC(2024, 4, 14) + 1000 * seconds),
      level: random.pick(["info", "error"]),
      msg: "x".repeat(random.int(500, 1000)),
    });
  // The lines are about five seconds apart and cover 7,500 seconds.
  const lines = Array.from({ length: 1500 }, (_, row) => line(5 * row + random.int(0, 5)));
  // The cases are no outlier, an early line, a late line, broken JSON, and untimed text before a
  // late line.
  for (const outlierLines of [
    [],
    [line(-9000)],
    [line(90_000)],
    ['{"ts":'],
    ["text", line(90_000)],
  ]) {
    const bytes = utf8(`${lines.toSpliced(20, 0, ...outlierLines).join("\n")}\n`);
    const estimated = await countByLevel(bytes, { isSeekable: true });
    assert.deepEqual(estimated.output, (await countByLevel(bytes, { isSeekable: false })).output);
    // A single pass suffices only if there is no outlier.
    assert.equal(estimated.passes === 1, outlierLines.length === 0);
  }
});
