/**
 * Tests that `field_counts` is answered from the index, without reading lines. This includes fields
 * such as unique IDs, whose values the index does not store. The counts must match the lines that
 * the log query returns.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { FieldCounts } from "../../ports/counts.ts";
import {
  createCloningWorkers,
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { Random } from "../../sim/random.ts";
import type { Querier } from "./querier.ts";
import type { TestEntry } from "./scan/memory-scanner.ts";

const LINES = 1200;
const TASK_BYTES = 1 << 20;

/** Generates JSON and logfmt lines with IDs that are always set, sometimes empty, or missing. */
function generateEntries(random: Random): TestEntry[] {
  const uniqueId = () => `id-${random.bytes(16).join("x")}`;
  return Array.from({ length: LINES }, (_, index) => {
    const level = random.pick(["info", "warn", ""]);
    // In JSON, a string with an invalid escape parses as empty.
    const escaped = `${uniqueId()}${random.pick(["\\q", "\\u0041"])}`;
    const optional = random.pick([uniqueId(), uniqueId(), ""]);
    const line = random.pick([
      `{"id":"${uniqueId()}","optional":"${optional}","escaped":"${escaped}","level":"${level}"}`,
      `id=${uniqueId()} optional=${optional} level=${level} pod=other`,
    ]);
    return {
      labels: createLabels({ app: "x", pod: `${index % 3}` }),
      metadata: createLabels(random.chance(0.5) ? { trace: uniqueId() } : {}),
      time: EPOCH + (BigInt(index + 1) * SECOND) / 100n,
      line,
    };
  });
}

async function countFromLines(querier: Querier, query: string): Promise<Record<string, number>> {
  const result = await runRangeQuery(querier, query, { limit: LINES });
  assert.ok(result.kind === "streams" && result.streams.length > 0);
  const counts: Record<string, number> = {};
  for (const { labels, entries } of result.streams) {
    for (const [name, value] of labels)
      if (value !== "" && !name.startsWith("__"))
        counts[name] = (counts[name] ?? 0) + entries.length;
  }
  return counts;
}

test("field counts equal those of the lines, without reading any text", async () => {
  let textTasks = 0;
  const entries = generateEntries(new Random(1));
  const querier = await createLayoutQuerier(entries, INDEXED_LAYOUT, TASK_BYTES, (clock) => {
    const workers = createCloningWorkers(clock);
    return {
      ...workers,
      run(task, signal) {
        // A metric task is started only to read text that the index cannot describe.
        if (task.kind === "metric") textTasks++;
        return workers.run(task, signal);
      },
    };
  });
  for (const stages of [
    "",
    "| json | logfmt",
    '| json | level="warn" | pod!="1"',
    '| json renamed="optional", missing="none" | drop pod',
    "| logfmt | label_format severity=level | keep severity, trace, optional",
  ]) {
    const query = `{app="x"} ${stages}`;
    const request = {
      kind: "field_counts",
      query,
      start: EPOCH,
      end: EPOCH + 60n * SECOND,
    } as const;
    const options = { warn: assert.fail, signal: new AbortController().signal };
    const { fields } = (await querier.count([SINGLE_TENANT], request, options)) as FieldCounts;
    const counts = Object.fromEntries(fields.map(({ name, lines }) => [name, lines]));
    assert.deepEqual(counts, await countFromLines(querier, query), query);
    assert.equal(textTasks, 0, query);
  }
});
