/** A schema that began with an index that is not read: what is said of it, and where late lines go. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS, type Schema, type SchemaPeriod } from "../../../model/schema.ts";
import { newScanStats } from "../../../model/stats.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import { describeUnread, unreadPeriods, unreadSource, writtenSchema } from "./unread-periods.ts";

/** The first days of these months of 2024. */
const [JANUARY, FEBRUARY, MARCH] = [0, 1, 2].map((month) => Date.UTC(2024, month)) as [
  number,
  number,
  number,
];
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

test("neighbours are told as one, the first from the beginning of time", () => {
  assert.deepEqual(unreadPeriods(SCHEMA).map(describeUnread), [
    "lines before 2024-03-01 cannot be read yet: their index is boltdb, aws-dynamo",
  ]);
  const between = [{ ...NEW, fromMs: 0, store: "tsdb" }, ...SCHEMA.slice(1)];
  assert.deepEqual(unreadPeriods(between).map(describeUnread), [
    "lines from 2024-02-01 on before 2024-03-01 cannot be read yet: their index is aws-dynamo",
  ]);
  assert.deepEqual(unreadPeriods(SCHEMA.slice(2)), []);
});

test("late lines go where the next period keeps its own, into tables that no Loki opens", () => {
  const late = { ...NEW, store: "tsdb", indexPrefix: "index_late_" };
  assert.deepEqual(writtenSchema(SCHEMA), [
    { ...late, fromMs: JANUARY },
    { ...late, fromMs: FEBRUARY },
    SCHEMA[2],
  ]);
});

test("a period of boltdb-shipper is written as it is, and knows where earlier releases put what came late", () => {
  const [first, , last] = SCHEMA as [SchemaPeriod, SchemaPeriod, SchemaPeriod];
  const shipper = { ...first, store: "boltdb-shipper" };
  const late = { indexPrefix: "index_late_", home: last };
  assert.deepEqual(writtenSchema([shipper, last]), [{ ...shipper, late }, last]);
  assert.deepEqual(writtenSchema([shipper]), [shipper]);
  assert.deepEqual(unreadPeriods([shipper, last]), []);
});

test("only a question that reaches back is told", async () => {
  const source = unreadSource(unreadPeriods(SCHEMA));
  const told = async (fromMs: number, throughMs: number) => {
    const stats = newScanStats();
    const from = msToNs(fromMs);
    const through = msToNs(throughMs);
    const select = { tenant: SINGLE_TENANT, matchers: [], from, through, stats };
    assert.deepEqual(await source.streams(select), []);
    return stats.warnings.length;
  };
  assert.equal(await told(MARCH, MARCH + DAY_MS), 0);
  assert.equal(await told(MARCH - 1, MARCH + DAY_MS), 1);
  assert.equal(await told(0, DAY_MS), 1);
});
