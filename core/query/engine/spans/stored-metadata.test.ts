/**
 * Tests metric queries on a stored chunk's structured metadata, also if a name is stored in another
 * spelling, such as `http.code` for `http_code`.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../../lib/labels/labels.ts";
import {
  createLayoutQuerier,
  EPOCH,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../../server/routes/testing/storage-layouts.ts";
import { Random } from "../../../sim/random.ts";

const METADATA_NAMES = ["id", "id", "code", "http.code", "pod", "__error__"];
const GROUPINGS = [
  "",
  "by (code)",
  "by (code_extracted)",
  "by (http_code)",
  "by (pod_extracted)",
  "without (code)",
];
const STAGES = [
  "",
  "| regexp `=(?P<code>\\d)`",
  "| regexp `=(?P<__error__>x)`",
  "| pattern `<_>=<code>`",
  '| code!="1"',
  "| code > 1",
  '| __metadata__="1"',
  '| __error__!=""',
  "| drop __error__",
  "| json",
  '|~ "=."',
];

test("stored chunks give the results and errors of lines in memory", async () => {
  const random = new Random(2);
  for (const name of METADATA_NAMES) {
    const entries = Array.from({ length: 30 }, (_, second) => ({
      labels: createLabels({ app: "x", pod: "a" }),
      time: EPOCH + BigInt(second) * SECOND,
      line: `status=${random.pick(["1", "2", "x"])}`,
      metadata: random.chance(0.7) ? createLabels({ [name]: `${random.int(0, 3)}` }) : [],
    }));
    const inMemory = await createLayoutQuerier(entries, MEMORY);
    const stored = await createLayoutQuerier(entries, {
      ...MEMORY,
      blockSize: 100,
      flushedTenths: 10,
    });
    for (let round = 0; round < 40; round++) {
      const log = `{app="x"} ${random.pick(STAGES)} ${random.pick(STAGES)}`;
      const query = `sum ${random.pick(GROUPINGS)} (count_over_time(${log} [10s]))`;
      const expected = await runRangeQuery(inMemory, query).catch(String);
      assert.deepEqual(await runRangeQuery(stored, query).catch(String), expected, query);
    }
  }
});
