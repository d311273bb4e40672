/**
 * Tests how writes and queries handle schema periods whose index type lokits cannot read, such as
 * DynamoDB. "Late" lines are those pushed now with a timestamp in such a period. They are indexed
 * in separate `late_` tables, in the store of a supported period (their `home`).
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS, type Schema, type SchemaPeriod } from "../../../model/schema.ts";
import { newScanStats } from "../../../model/stats.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import {
  createUnsupportedSource,
  describeUnsupportedPeriod,
  findUnsupportedPeriods,
  schemaForWrites,
} from "./unsupported-periods.ts";

const JANUARY = Date.parse("2024-01-01");
const FEBRUARY = Date.parse("2024-02-01");
const MARCH = Date.parse("2024-03-01");
const OLD = {
  schema: "v11",
  objectStore: "gcs",
  indexPrefix: "old_",
  tableMs: 7 * DAY_MS,
} as const;
const NEW = { schema: "v13", objectStore: "s3", indexPrefix: "index_", tableMs: DAY_MS } as const;
const SCHEMA: Schema = [
  { ...OLD, fromMs: JANUARY, store: "boltdb" },
  { ...OLD, fromMs: FEBRUARY, store: "aws-dynamo" },
  { ...NEW, fromMs: MARCH, store: "tsdb" },
];

test("adjacent unsupported periods are merged, and the first has no start", () => {
  assert.deepEqual(findUnsupportedPeriods(SCHEMA).map(describeUnsupportedPeriod), [
    "lines before 2024-03-01 cannot be read yet: their index is boltdb, aws-dynamo",
  ]);
  const between = [{ ...NEW, fromMs: 0, store: "tsdb" }, ...SCHEMA.slice(1)];
  assert.deepEqual(findUnsupportedPeriods(between).map(describeUnsupportedPeriod), [
    "lines from 2024-02-01 on before 2024-03-01 cannot be read yet: their index is aws-dynamo",
  ]);
  assert.deepEqual(findUnsupportedPeriods(SCHEMA.slice(2)), []);
});

test("late lines go to the next period's store, in tables that Loki ignores", () => {
  const late = { ...NEW, store: "tsdb", indexPrefix: "index_late_" };
  assert.deepEqual(schemaForWrites(SCHEMA), [
    { ...late, fromMs: JANUARY },
    { ...late, fromMs: FEBRUARY },
    SCHEMA[2],
  ]);
});

test("a boltdb-shipper period is written directly and keeps the late tables of earlier releases", () => {
  const [first, , last] = SCHEMA as [SchemaPeriod, SchemaPeriod, SchemaPeriod];
  const shipper = { ...first, store: "boltdb-shipper" };
  const late = { indexPrefix: "index_late_", home: last };
  assert.deepEqual(schemaForWrites([shipper, last]), [{ ...shipper, late }, last]);
  assert.deepEqual(schemaForWrites([shipper]), [shipper]);
  assert.deepEqual(findUnsupportedPeriods([shipper, last]), []);
});

test("only a query that overlaps an unsupported period gets a warning", async () => {
  const source = createUnsupportedSource(findUnsupportedPeriods(SCHEMA));
  const countWarnings = async (fromMs: number, throughMs: number) => {
    const stats = newScanStats();
    const from = msToNs(fromMs);
    const through = msToNs(throughMs);
    const select = { tenant: SINGLE_TENANT, matchers: [], from, through, stats };
    assert.deepEqual(await source.streams(select), []);
    return stats.warnings.length;
  };
  assert.equal(await countWarnings(MARCH, MARCH + DAY_MS), 0);
  assert.equal(await countWarnings(MARCH - 1, MARCH + DAY_MS), 1);
  assert.equal(await countWarnings(0, DAY_MS), 1);
});
