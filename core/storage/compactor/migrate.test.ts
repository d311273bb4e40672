/**
 * Tests copying a bucket to another one while changing the encoding, schema, tenants or time range.
 * In a report, `linesNamed` counts the lines that the new index references, and `isWhole` means
 * that it references every line written.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  DAY,
  openTestBucket,
  queryAllLines,
  type SmallBucket,
  smallBucket,
  WRITTEN_MS,
} from "../../../fixtures/repair/small-bucket.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { BadRequest } from "../../model/errors.ts";
import { DAY_MS, type Schema, type SchemaVersion } from "../../model/schema.ts";
import { msToNs } from "../../model/time.ts";
import { ENCODINGS } from "../../ports/codecs.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { SimClock } from "../../sim/clock.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import type { Finding } from "../repair/finding.ts";
import { verifyBucket } from "../repair/verify.ts";
import { type MigrateOptions, type MigrateState, migrateBucket } from "./migrate.ts";

const ALL_TIME = { from: -(2n ** 62n), to: 2n ** 62n };

async function runMigration(
  { objects, schema }: Pick<SmallBucket, "objects" | "schema">,
  overrides: Partial<MigrateOptions> & {
    targetVersion?: SchemaVersion;
    targetStore?: MemoryObjectStore;
  } = {},
) {
  const {
    targetVersion,
    targetStore = new MemoryObjectStore({ nowMs: () => WRITTEN_MS }),
    ...rest
  } = overrides;
  const targetSchema: Schema = schema.map((period) => ({
    ...period,
    schema: targetVersion ?? period.schema,
  }));
  const findings: Finding[] = [];
  const report = await migrateBucket({
    objects,
    chunks: openTestBucket(objects, { schema }).chunks,
    indexes: [{ store: objects, prefix: "index/" }],
    codecs: portableCodecs,
    clock: new SimClock(msToNs(WRITTEN_MS)),
    logger: NOOP_LOGGER,
    listDeletes: async () => [],
    target: {
      objects: targetStore,
      chunks: openTestBucket(targetStore, { schema: targetSchema }).chunks,
      indexPrefix: "index/",
      schema: targetSchema,
    },
    ...ALL_TIME,
    onFinding: (finding) => {
      findings.push(finding);
    },
    ...rest,
  });
  return { report, findings, target: targetStore };
}

async function runVerify(store: ObjectStore): Promise<Finding[]> {
  const findings: Finding[] = [];
  await verifyBucket({
    store,
    codecs: portableCodecs,
    clock: new SimClock(msToNs(WRITTEN_MS + DAY_MS)),
    indexPrefix: "index/",
    sample: { share: 1, seed: 1 },
    graceMs: 0,
    onFinding: (finding) => {
      findings.push(finding);
    },
  });
  return findings;
}

async function lines(store: ObjectStore, tenant: string): Promise<string[]> {
  const result = await queryAllLines(openTestBucket(store), tenant);
  assert.deepEqual(result.warnings, []);
  return result.lines;
}

test("migrateBucket() preserves every line when converting between encodings and schemas", async () => {
  const cases = [
    { from: "v13", targetVersion: "v13", encoding: undefined },
    { from: "v13", targetVersion: "v13", encoding: "gzip" },
    { from: "v11", targetVersion: "v12", encoding: undefined },
    { from: "v12", targetVersion: "v13", encoding: "lz4" },
    { from: "v12", targetVersion: "v11", encoding: "none" },
  ] as const;
  for (const { from, targetVersion, encoding } of cases) {
    const source = await smallBucket({ schema: from });
    const context = `${from} to ${targetVersion} ${encoding}`;
    const { report, findings, target } = await runMigration(source, {
      targetVersion,
      encoding: encoding && ENCODINGS[encoding],
    });
    assert.deepEqual(findings, [], context);
    // The fixture has five chunks with 180 lines in total.
    const expected = {
      complete: true,
      isWhole: true,
      damaged: 0,
      chunks: 5,
      unindexed: 0,
      skipped: 0,
    };
    assert.deepEqual(
      report,
      {
        ...expected,
        linesExpected: 180,
        linesIn: 180,
        linesDeleted: 0,
        linesOut: 180,
        linesNamed: 180,
      },
      context,
    );
    for (const tenant of ["team-a", "team-b"])
      assert.deepEqual(await lines(target, tenant), await lines(source.objects, tenant), context);
    assert.deepEqual(await runVerify(target), [], context);
  }
});

test("migrateBucket() copies objects verbatim if no conversion is needed", async () => {
  const source = await smallBucket();
  const { target } = await runMigration(source);
  for (const key of source.chunks)
    assert.deepEqual(await target.get(key), await source.objects.get(key));
});

test("migrateBucket() renames, filters and merges tenants", async () => {
  const source = await smallBucket();
  const teamALines = await lines(source.objects, "team-a");
  const teamBLines = await lines(source.objects, "team-b");
  const renamed = await runMigration(source, { tenants: new Map([["team-a", "ours"]]) });
  assert.deepEqual(await lines(renamed.target, "ours"), teamALines);
  for (const gone of ["team-a", "team-b"]) assert.deepEqual(await lines(renamed.target, gone), []);
  assert.deepEqual(await runVerify(renamed.target), []);
  const merged = await runMigration(source, {
    tenants: new Map([
      ["team-a", "ours"],
      ["team-b", "ours"],
    ]),
  });
  assert.deepEqual(await lines(merged.target, "ours"), [...teamALines, ...teamBLines].sort());
  assert.equal(merged.report.isWhole, true);
});

test("migrateBucket() trims chunks to the time range with nanosecond precision", async () => {
  const source = await smallBucket();
  // A line is printed as `{labels} time text`.
  const parseTime = (line: string) => BigInt(/\} (\d+) /.exec(line)![1]!);
  const all = await lines(source.objects, "team-a");
  const times = all.map(parseTime).sort((x, y) => (x < y ? -1 : 1));
  // The pairs are positions among the 120 timestamps of team-a. Its chunks start at positions 0, 40
  // and 70.
  for (const [first, end] of [
    [10, 11],
    [35, 75],
    [0, 60],
    [100, 119],
  ] as const) {
    const from = times[first]!;
    const to = times[end]!;
    const { target, report } = await runMigration(source, {
      from,
      to,
      tenants: new Map([["team-a", "team-a"]]),
    });
    const expected = all.filter((line) => parseTime(line) >= from && parseTime(line) < to);
    assert.deepEqual(await lines(target, "team-a"), expected, `${first} to ${end}`);
    assert.deepEqual([report.linesOut, report.isWhole], [expected.length, true]);
    assert.deepEqual(await runVerify(target), []);
  }
});

test("migrateBucket() refuses to lose structured metadata", async () => {
  await assert.rejects(
    runMigration(await smallBucket({ schema: "v13" }), { targetVersion: "v12" }),
    (error) => {
      return (
        error instanceof BadRequest &&
        /structured metadata, which only schema v13/.test(error.message)
      );
    },
  );
});

test("migrateBucket() reports what is missing or damaged, and copies the rest", async () => {
  const source = await smallBucket({ encoding: "none" });
  const { objects, chunks } = source;
  const before = await lines(objects, "team-a");
  const bytes = (await objects.get(chunks[0]!))!;
  // Corrupt one block by changing a digit in one of its uncompressed log lines.
  const digitOffset = new TextDecoder("latin1").decode(bytes).indexOf(" n=12 ") + " n=".length;
  bytes[digitOffset]! ^= 1;
  await objects.put(chunks[0]!, bytes);
  await objects.delete(chunks[1]!);
  const { findings, report, target } = await runMigration(source);
  assert.deepEqual(findings.map(({ kind, key }) => [kind, key]).sort(), [
    ["damaged", chunks[0]],
    ["missing", chunks[1]],
  ]);
  assert.equal(report.damaged, 2);
  const after = await lines(target, "team-a");
  assert.ok(after.length > 0 && after.length < before.length);
  assert.ok(after.every((line) => before.includes(line)));
  assert.deepEqual(await runVerify(target), []);
});

test("migrateBucket() resumes after a failure at any write without losing or duplicating lines", async () => {
  const source = await smallBucket();
  let kills = 0;
  for (let nth = 1; ; nth++) {
    const targetStore = new MemoryObjectStore({ nowMs: () => WRITTEN_MS });
    targetStore.faults.add({ op: "put", nth });
    let state: MigrateState | undefined;
    const options = {
      targetStore,
      encoding: ENCODINGS.gzip,
      onState: (reached: MigrateState) => {
        state = JSON.parse(JSON.stringify(reached));
      },
    };
    const killed = await runMigration(source, options).then(
      () => false,
      () => true,
    );
    targetStore.faults.clear();
    if (killed) {
      kills++;
      const { report } = await runMigration(source, { ...options, state });
      assert.deepEqual([report.linesIn, report.linesOut, report.isWhole], [180, 180, true]);
    }
    for (const tenant of ["team-a", "team-b"])
      assert.deepEqual(
        await lines(targetStore, tenant),
        await lines(source.objects, tenant),
        `put ${nth}`,
      );
    assert.deepEqual(await runVerify(targetStore), []);
    if (!killed) break;
  }
  // There are nine writes: five chunks, and an index file for each of two tenants on two days.
  assert.equal(kills, 9);
});

test("migrateBucket() is idempotent", async () => {
  const source = await smallBucket();
  const options = { encoding: ENCODINGS.gzip, targetVersion: "v13" } as const;
  const { target: targetStore } = await runMigration(source, options);
  const keysIn = async () => (await Array.fromAsync(targetStore.list(""))).map(({ key }) => key);
  const before = await keysIn();
  const { report } = await runMigration(source, { ...options, targetStore });
  assert.deepEqual(await keysIn(), before);
  assert.deepEqual([report.linesNamed, report.isWhole], [180, true]);
});

test("migrateBucket() never overwrites a different index file", async () => {
  const source = await smallBucket();
  const renamed = new Map([["team-a", "ours"]]);
  const { target: targetStore } = await runMigration(source, {
    tenants: renamed,
    encoding: ENCODINGS.gzip,
  });
  const [first] = await Array.fromAsync(targetStore.list("index/"));
  // Replace an index file with nine arbitrary bytes, which must survive the second run.
  await targetStore.put(first!.key, new Uint8Array(9));
  await runMigration(source, { tenants: renamed, encoding: ENCODINGS.gzip, targetStore });
  assert.equal((await targetStore.get(first!.key))?.length, 9);
  const lines = (await queryAllLines(openTestBucket(targetStore), "ours")).lines;
  assert.equal(
    lines.length,
    (await queryAllLines(openTestBucket(source.objects), "team-a")).lines.length,
  );
});

test("migrateBucket() stops on abort and resumes from its saved state", async () => {
  const source = await smallBucket();
  const targetStore = new MemoryObjectStore();
  const controller = new AbortController();
  let state: MigrateState | undefined;
  const first = await runMigration(source, {
    targetStore,
    signal: controller.signal,
    onState: (reached) => {
      state = reached;
      controller.abort();
    },
  });
  assert.equal(first.report.complete, false);
  assert.deepEqual(state!.done, [`index_${DAY}/team-a`]);
  const second = await runMigration(source, { targetStore, state });
  assert.deepEqual([second.report.linesOut, second.report.isWhole], [180, true]);
});
