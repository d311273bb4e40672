/** Tests durability while WAL writes fail and after they recover. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { Unavailable } from "../../model/errors.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { Faults } from "../../sim/faults.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { FORMAT_GUARD } from "../../storage/wal/layout.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLifecycle } from "./lifecycle.ts";
import { DEFAULT_INGESTER } from "./settings.ts";
import { readChunks } from "./testing/testbed.ts";

const DISK_FULL = { op: "write", error: "ENOSPC", writtenFraction: 0.5 } as const;
/** Unlike a full disk, an I/O error does not trigger a flush to free space. */
const IO_ERROR = { ...DISK_FULL, error: "EIO" } as const;

async function startIngester(disk: SimDisk) {
  const ingester = new Ingester({
    settings: { ...DEFAULT_INGESTER, chunkEncoding: "none" },
    schema: SIM_SCHEMA,
    limits: { forTenant: () => DEFAULT_LIMITS },
    codecs: portableCodecs,
    clock: new SimClock(),
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
  });
  await new IngesterLifecycle(
    ingester,
    { put: async () => {}, uploadIndex: async () => {} },
    disk,
  ).start();
  const push = (app: string, time: number, line: string) => {
    const labels = createLabels({ app });
    const text = utf8(line);
    const rows = {
      rows: 1,
      times: BigInt64Array.of(BigInt(time)),
      text,
      starts: Uint32Array.of(0),
      ends: Uint32Array.of(text.length),
    };
    return ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
  };
  return { ingester, push };
}

async function readLines(ingester: Ingester): Promise<string[]> {
  const chunks = await readChunks(ingester);
  return chunks
    .flatMap(({ labelText, rows }) => rows.map(([, line]) => `${labelText} ${line}`))
    .sort();
}

async function setup() {
  const faults = new Faults();
  const disk = new SimDisk({ seed: 1, faults });
  const crashAndReadLines = async () => {
    disk.crash("process");
    faults.clear();
    return await readLines((await startIngester(disk)).ingester);
  };
  return { disk, faults, crashAndReadLines, ...(await startIngester(disk)) };
}

test("a retried line of a new stream survives a crash", async () => {
  const { push, faults, crashAndReadLines } = await setup();
  faults.add(DISK_FULL);
  await assert.rejects(push("x", 1, "one"), Unavailable);
  faults.clear();
  await push("x", 1, "one");
  assert.deepEqual(await crashAndReadLines(), ['{app="x"} one']);
});

test("a retried line of an existing stream survives a crash", async () => {
  const { push, faults, crashAndReadLines } = await setup();
  await push("x", 1, "one");
  faults.add(DISK_FULL);
  await assert.rejects(push("x", 2, "two"), Unavailable);
  faults.clear();
  await push("x", 2, "two");
  assert.deepEqual(await crashAndReadLines(), ['{app="x"} one', '{app="x"} two']);
});

test("a later line of a stream created by a failed push survives a crash", async () => {
  const { push, faults, crashAndReadLines } = await setup();
  faults.add(DISK_FULL);
  await assert.rejects(push("x", 1, "one"), Unavailable);
  faults.clear();
  await push("x", 2, "two");
  assert.ok((await crashAndReadLines()).includes('{app="x"} two'));
});

for (let ticks = 0; ticks < 12; ticks++) {
  test(`lines pushed ${ticks} microtasks after a failing push are durable if they are acknowledged`, async () => {
    const { push, faults, crashAndReadLines } = await setup();
    faults.add({ ...DISK_FULL, nth: 1 });
    const first = push("x", 1, "one");
    for (let tick = 0; tick < ticks; tick++) await Promise.resolve();
    const results = await Promise.allSettled([first, push("x", 1, "one"), push("x", 2, "two")]);
    const lines = await crashAndReadLines();
    const [firstAcked, duplicateAcked, secondAcked] = results.map(
      ({ status }) => status === "fulfilled",
    );
    if (firstAcked || duplicateAcked) assert.ok(lines.includes('{app="x"} one'), "one");
    if (secondAcked) assert.ok(lines.includes('{app="x"} two'), "two");
  });
}

test("a tail gets a line exactly once, after the WAL write", async () => {
  const { ingester, push, faults } = await setup();
  const tailer = ingester.tailers.follow(SINGLE_TENANT, { matchers: [] });
  const takeTailedLines = () => tailer.take().rows.map(({ block }) => fromUtf8(block.text));
  faults.add(DISK_FULL);
  await assert.rejects(push("x", 1, "one"), Unavailable);
  assert.deepEqual(takeTailedLines(), []);
  faults.clear();
  const pushed = push("x", 1, "one");
  assert.deepEqual(takeTailedLines(), []);
  await pushed;
  assert.deepEqual(takeTailedLines(), ["one"]);
});

test("a repetition of the last line is not tailed again", async () => {
  const { ingester, push } = await setup();
  const tailer = ingester.tailers.follow(SINGLE_TENANT, { matchers: [] });
  for (const line of ["one", "one", "two", "two"]) await push("x", 1, line);
  await push("x", 2, "two");
  const tailed = tailer.take().rows.map(({ block }) => fromUtf8(block.text));
  assert.deepEqual(tailed, ["one", "two", "two"]);
});

test("a retried line survives a crash, whatever was pushed since its write failed", async () => {
  const others = [
    [2, "one"],
    [2, "three"],
    [1, "late"],
    [3, "newer"],
  ] as const;
  for (const [time, line] of others) {
    const { push, faults, crashAndReadLines } = await setup();
    await push("x", 2, "one");
    faults.add(DISK_FULL);
    await assert.rejects(push("x", 2, "two"), Unavailable);
    faults.clear();
    await push("x", time, line);
    await push("x", 2, "two");
    assert.ok((await crashAndReadLines()).includes('{app="x"} two'), line);
  }
});

test("rejected pushes use no memory while the WAL is failing", async () => {
  const { ingester, push, faults } = await setup();
  await push("x", 1, "one");
  faults.add(IO_ERROR);
  for (let time = 2; time < 20; time++)
    await assert.rejects(push(`x${time % 3}`, time, `line ${time}`), { message: /EIO/ });
  // The first failed push was appended before the failure was known.
  assert.deepEqual(await readLines(ingester), ['{app="x"} one', '{app="x2"} line 2']);
});

test("probing a failing WAL leaves no files behind", async () => {
  const { disk, push, faults, crashAndReadLines } = await setup();
  await push("x", 1, "one");
  faults.add(IO_ERROR);
  for (let time = 2; time < 20; time++) await assert.rejects(push("x", time, "no"), Unavailable);
  assert.deepEqual((await disk.list("")).sort(), ["00000000", FORMAT_GUARD]);
  faults.clear();
  await push("x", 20, "yes");
  assert.deepEqual((await disk.list("")).sort(), ["00000000", "00000001", FORMAT_GUARD]);
  assert.ok((await crashAndReadLines()).includes('{app="x"} yes'));
});
