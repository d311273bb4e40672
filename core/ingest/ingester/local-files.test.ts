/** Tests the files in the WAL directory: damage, a full disk, deleted text, and older formats. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { RECORDED, recordedWal } from "../../../fixtures/wal/recorded.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { configureFastPaths } from "../../model/fast-paths.ts";
import { checkTenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import { SimDisk } from "../../sim/disk.ts";
import { Random } from "../../sim/random.ts";
import { decodeSection } from "../../storage/part/section.ts";
import { LOWER, randomText } from "../../storage/segment/testing/random-text.ts";
import { latestCheckpoint } from "../../storage/wal/checkpoint.ts";
import { FORMAT_GUARD } from "../../storage/wal/layout.ts";
import { writeSyncedFile } from "../../storage/wal/small-files.ts";
import type { Part } from "../recent/part.ts";
import { readChunks, SECOND, START, Testbed } from "./testing/testbed.ts";
import { readWalLines } from "./wal-lines.ts";

const TENANTS = ["a", "b"];
const LOG_ROUND = 3;
/** Each round but the last becomes a part. The stream "once" is only in the first. */
const ENTRIES = [0, 1, 2, LOG_ROUND].flatMap((round) =>
  TENANTS.flatMap((tenant) =>
    ["x", "y", ...(round === 0 ? ["once"] : [])].map((app) => {
      const time = START + BigInt(1 + 100 * round) * SECOND;
      return { round, tenant, app, time, line: `${tenant} ${app} ${round}` };
    }),
  ),
);
type Entry = (typeof ENTRIES)[number];

async function fill(testbed = new Testbed()): Promise<Testbed> {
  await testbed.start();
  for (const [index, { round, tenant, app, time, line }] of ENTRIES.entries()) {
    await testbed.push(tenant, app, [[time, line]]);
    if (ENTRIES[index + 1]?.round === round + 1) await testbed.index();
  }
  return testbed;
}

/** Asserts that no line is invented or repeated, and that each missing one is allowed and reported. */
async function assertLines(testbed: Testbed, mayBeLost = (_: Entry) => false): Promise<void> {
  for (const tenant of TENANTS) {
    const lines = (await testbed.query(tenant)) as string[];
    const own = ENTRIES.filter((entry) => entry.tenant === tenant);
    const found = own.filter(({ line }) => lines.includes(line));
    assert.deepEqual(lines, found.map(({ line }) => line).sort());
    for (const entry of own.filter((entry) => !found.includes(entry))) {
      assert.ok(mayBeLost(entry), `${entry.line} is lost`);
      const { fromMs = 0, throughMs = 0, tenants = [] } = testbed.lifecycle.losses!.current ?? {};
      const isInRange = nsToMs(entry.time) >= fromMs && nsToMs(entry.time) <= throughMs;
      assert.ok(isInRange && tenants.includes(tenant), `the loss of ${entry.line} is not reported`);
    }
  }
}

const flip = (disk: SimDisk, path: string, offset: number) =>
  disk.corrupt(path, (bytes) => bytes.with(offset, bytes.at(offset)! ^ 1));
const inFirstPart = ({ round }: Entry) => round === 0;
const getTables = ({ directory }: Part) => directory.tenants.get("a")!;

const DAMAGE: Record<
  string,
  [(disk: SimDisk, part: Part) => unknown, ((entry: Entry) => boolean)?]
> = {
  "a segment": [(disk) => flip(disk, "00000003", 20), ({ round }) => round === LOG_ROUND],
  "the manifest": [(disk) => flip(disk, "checkpoint.000002/00000000", 9)],
  "a missing checkpoint": [(disk) => disk.remove("checkpoint.000002")],
  "a frame": [
    (disk, { path }) => flip(disk, path, 9),
    (entry) => inFirstPart(entry) && entry.tenant === "a",
  ],
  "the shares": [(disk, part) => flip(disk, part.path, getTables(part).shares.start), inFirstPart],
  "the declarations": [
    (disk, part) => flip(disk, part.path, getTables(part).declarations.start),
    inFirstPart,
  ],
  "the directory": [(disk, { path }) => flip(disk, path, -15), inFirstPart],
  "a shortened part": [
    (disk, { path }) => disk.corrupt(path, (bytes) => bytes.slice(0, 20)),
    inFirstPart,
  ],
  "a missing part": [(disk, { path }) => disk.remove(path), inFirstPart],
  "an index": [(disk, { path }) => disk.corrupt(`${path}.index`, (bytes) => bytes.fill(7))],
  "a missing index": [(disk, { path }) => disk.remove(`${path}.index`)],
};

/** What meets the damage first. */
const DISCOVERIES: Record<string, (testbed: Testbed) => Promise<unknown>> = {
  "a start": (testbed) => testbed.restart("process"),
  "a flush": (testbed) => testbed.lifecycle.flusher.flush(),
  "a late line": (testbed) =>
    testbed.push("b", "x", [[START + SECOND, "b x 0"]]).then(() => testbed.index()),
  async "a query"(testbed) {
    for (const tenant of TENANTS)
      await testbed
        .query(tenant, '{app=~".+"} |= " "')
        .catch(({ message }) => assert.match(message, /is damaged/));
  },
  async "a delete request"({ lifecycle }) {
    await lifecycle.flushSelected(({ stream }) => stream.labelText.includes("y"));
    await lifecycle.purgeStoredLines(TENANTS.map((tenant) => checkTenant(tenant)));
  },
};

for (const [kind, [damage, mayBeLost]] of Object.entries(DAMAGE)) {
  for (const [discovery, discover] of Object.entries(DISCOVERIES)) {
    test(`damage to ${kind}, met by ${discovery}, costs only that file's lines and stalls nothing`, async () => {
      // Without a checkpoint, a start finds what the running ingester had no need to read.
      for (const isKilled of [false, true]) {
        const testbed = await fill();
        await damage(testbed.disk, testbed.ingester.lines.parts[0]!);
        await discover(testbed);
        await testbed.wait(6);
        if (isKilled) await testbed.restart("process");
        await testbed.lifecycle.flusher.flush();
        await assertLines(testbed, mayBeLost);
        await testbed.lifecycle.acceptLoss();
        await testbed.restart();
        assert.equal(testbed.lifecycle.losses!.current, undefined);
        assert.deepEqual(await testbed.disk.list("parts"), []);
      }
    });
  }
}

test("a chunk whose only rows were in a damaged frame does not return after a start", async () => {
  const testbed = await new Testbed().start();
  await testbed.push("a", "x", [[START, "x".repeat(70_000)]]);
  await testbed.push("a", "y", [[START, "kept"]]);
  await testbed.ingester.seal();
  flip(testbed.disk, testbed.ingester.lines.parts[0]!.path, 9);
  await assert.rejects(testbed.query("a"), /is damaged/);
  await testbed.wait(6);
  await testbed.restart();
  await testbed.lifecycle.flusher.flush();
  assert.deepEqual(await testbed.query("a"), ["kept"]);
});

test("rows whose stream was named only in two lost parts are reported as lost", async () => {
  const testbed = await fill();
  for (const { path } of testbed.ingester.lines.parts.slice(0, 2)) {
    await testbed.disk.remove(path);
    await assert.rejects(testbed.query("a"), /is damaged/);
    await testbed.wait(6);
  }
  await testbed.lifecycle.acceptLoss();
  await testbed.restart();
  await assertLines(testbed, () => true);
});

for (const leftover of ["parts/00000000.0", "00000000"]) {
  test(`${leftover} of an earlier process, found without a manifest, moves no line to another stream`, async () => {
    const testbed = await new Testbed().start();
    await testbed.push("a", "old", [[START, "old"]]);
    const before = testbed.disk.copy();
    await testbed.ingester.seal();
    const source = leftover.startsWith("parts/") ? testbed.disk : before;
    const bytes = await source.read(leftover, 0, await source.size(leftover));
    await testbed.lifecycle.flusher.flush();
    await testbed.restart("process");
    const lines = ["new 1", "new 2", "new 3"];
    for (const [index, line] of lines.entries()) {
      await testbed.push("a", "new", [[START + BigInt(1 + index) * SECOND, line]]);
      if (index < 2) await testbed.ingester.seal();
    }
    // A removal may fail, and a power failure may undo it.
    await writeSyncedFile(testbed.disk, leftover.replace("00.0", "09.0"), bytes);
    const checkpoint = (await latestCheckpoint(testbed.disk))!;
    flip(testbed.disk, `${checkpoint.name}/00000000`, 9);
    await testbed.restart("process");
    await testbed.lifecycle.acceptLoss();
    await testbed.lifecycle.flusher.flush();
    assert.deepEqual(await testbed.query("a", '{app="new"}'), lines);
    assert.deepEqual(await testbed.query("a", '{app="old"}'), ["old"]);
  });
}

test("a start restores a stream whose label has U+FFFD, as OTLP and escapes allow", async () => {
  const testbed = await new Testbed().start();
  await testbed.push("a", "\ufffd", [[START, "in a part"]]);
  await testbed.ingester.seal();
  await testbed.push("a", "\ufffd\ufffd", [[START, "in the log"]]);
  await testbed.restart("process");
  assert.deepEqual(await testbed.query("a"), ["in a part", "in the log"]);
});

test("a failed read is no loss, and is repeated", async () => {
  const testbed = await fill();
  testbed.disk.faults.add({ op: "read", path: "parts/*" });
  await assert.rejects(testbed.query("a"), /EIO/);
  await assert.rejects(testbed.lifecycle.flusher.flush(), /EIO/);
  await testbed.wait(6);
  testbed.disk.faults.clear();
  await assertLines(testbed);
  await testbed.restart();
  await assertLines(testbed);
  assert.equal(testbed.lifecycle.losses!.current, undefined);
});

for (const [discovery, discover] of Object.entries(DISCOVERIES)) {
  test(`a part that stays unreadable, met by ${discovery}, is given up after a minute`, async () => {
    const testbed = await fill();
    const fault = { op: "read", path: testbed.ingester.lines.parts[0]!.path };
    testbed.disk.faults.add(fault);
    const discovered =
      discovery === "a start" ? testbed.restart("process", [fault]) : discover(testbed);
    // Until then the error may pass, and what needs the part fails.
    discovered.catch(() => {});
    await testbed.wait(70);
    await testbed.lifecycle.flusher.flush();
    await assertLines(testbed, inFirstPart);
    assert.notEqual(testbed.lifecycle.losses!.current, undefined);
  });
}

const UNREADABLE_FILES: Record<string, ((entry: Entry) => boolean) | undefined> = {
  "00000003": ({ round }) => round === LOG_ROUND,
  "00000003.acked": undefined,
  "checkpoint.000002/00000000": undefined,
};

for (const [path, mayBeLost] of Object.entries(UNREADABLE_FILES)) {
  test(`a start gives up ${path} if it stays unreadable, and keeps all other lines`, async () => {
    const testbed = await fill();
    const started = testbed.restart("process", [{ op: "read", path }]);
    started.catch(() => {});
    await testbed.wait(70);
    await started;
    await assertLines(testbed, mayBeLost);
    await testbed.restart();
    await assertLines(testbed, mayBeLost);
  });
}

test("a start loses nothing of a segment that it can read at a later attempt", async () => {
  const testbed = await fill();
  const started = testbed.restart("process", [{ op: "read", path: "00000003" }]);
  started.catch(() => {});
  await testbed.wait(30);
  testbed.disk.faults.clear();
  await testbed.wait(10);
  await started;
  await assertLines(testbed);
  assert.equal(testbed.lifecycle.losses!.current, undefined);
});

test("a part is not given up while the disk takes no writes, or for another error", async () => {
  const read = { op: "read", path: "parts/*" };
  for (const faults of [[read, { op: "sync" }], [{ ...read, error: "EACCES" }]]) {
    const testbed = await fill();
    for (const fault of faults) testbed.disk.faults.add(fault);
    for (let round = 0; round < 2; round++) {
      await assert.rejects(testbed.query("a"), /EIO|EACCES/);
      await testbed.wait(70);
    }
    testbed.disk.faults.clear();
    await assertLines(testbed);
  }
});

test("a line that cannot be compared with an unreadable part stalls nothing, and counts once", async () => {
  const testbed = await fill();
  await testbed.push("c", "x", [[START + SECOND, "other"]]);
  await testbed.index();
  for (const { path } of testbed.ingester.lines.parts.slice(0, -1))
    testbed.disk.faults.add({ op: "read", path });
  const again = ENTRIES.filter(({ tenant }) => tenant === "a");
  for (const { app, time, line } of again) await testbed.push("a", app, [[time, line]]);
  assert.deepEqual(await testbed.query("c"), ["other"]);
  await testbed.lifecycle.flushSelected(({ stream }) => stream.tenant === "c");
  testbed.disk.faults.clear();
  for (const step of [() => testbed.index(), () => testbed.lifecycle.flusher.flush()]) {
    await step();
    assert.equal(await testbed.query("a", 'count_over_time({app=~".+"} [1h])'), again.length);
    await assertLines(testbed);
  }
});

const COUNT_QUERY = 'count_over_time({app=~".+"} [1h])';

test("a start takes over the indexes of the parts, and removes those that it cannot use", async () => {
  const testbed = await fill();
  const [cut, unreadable, intact] = testbed.ingester.lines.parts.map(({ path }) => `${path}.index`);
  testbed.disk.corrupt(cut!, (bytes) => bytes.slice(0, -1));
  await testbed.restart("process", [{ op: "read", path: unreadable! }]);
  const names = await testbed.disk.list("parts");
  assert.deepEqual(
    names.filter((name) => name.endsWith(".index")).map((name) => `parts/${name}`),
    [intact],
  );
  assert.equal(await testbed.query("a", COUNT_QUERY), ENTRIES.length / 2);
  assert.equal(testbed.indexedLines, 2);
});

test("a chunk that an index lacks is read as text, if it returns after a crash", async () => {
  const testbed = await new Testbed().start();
  for (const app of ["stored", "kept"]) await testbed.push("a", app, [[START + SECOND, app]]);
  await testbed.ingester.seal();
  const { chunks } = testbed.ingester.lines;
  for (const { key, stream } of chunks.values())
    if (stream.labelText.includes("stored")) chunks.delete(key);
  testbed.ingester.indexer!.noteQuery(checkTenant("a"));
  await testbed.ingester.indexer!.update();
  await testbed.restart("process");
  assert.ok(testbed.ingester.lines.parts[0]!.index !== undefined);
  assert.equal(await testbed.query("a", COUNT_QUERY), 2);
});

test("a part never gets the index that an earlier one of its name has left", async () => {
  const testbed = await fill();
  const index = (await testbed.readFiles()).get("parts/00000000.0.index")!;
  await writeSyncedFile(testbed.disk, "parts/00000003.0.index", index);
  await testbed.ingester.seal();
  await testbed.restart("process");
  assert.equal(testbed.ingester.lines.parts[3]!.index, undefined);
  assert.equal(await testbed.query("a", COUNT_QUERY), ENTRIES.length / 2);
});

test("a part that a start makes from the log and cannot write gets no earlier index", async (t) => {
  const testbed = await fill();
  const index = (await testbed.readFiles()).get("parts/00000000.0.index")!;
  await writeSyncedFile(testbed.disk, "parts/00000004.0.index", index);
  configureFastPaths("parts.bufferBytes=1");
  t.after(() => configureFastPaths(""));
  await testbed.restart("process", [{ op: "write", path: "parts/*" }]);
  const part = testbed.ingester.lines.parts[4]!;
  assert.ok(part.isInMemory);
  assert.equal(part.index, undefined);
  await assertLines(testbed);
});

test("an ingester starts on a full disk, answers queries, and frees the disk by a flush", async () => {
  const testbed = await fill(new Testbed(new SimDisk({ capacity: 1 << 20 })));
  const fillDisk = async () => (await testbed.disk.append("other")).write(new Uint8Array(1 << 20));
  for (const name of await testbed.disk.list("parts"))
    if (name.endsWith(".index")) await testbed.disk.remove(`parts/${name}`);
  await assert.rejects(fillDisk(), /ENOSPC/);
  await testbed.restart("process");
  await assertLines(testbed);
  await assert.rejects(testbed.push("c", "x", [[START, "line"]]), /ENOSPC/);
  await testbed.wait(20);
  assert.deepEqual(await testbed.disk.list("parts"), []);
  await testbed.disk.remove("other");
  await testbed.push("c", "x", [[START, "line"]]);
  await testbed.restart();
  await assertLines(testbed);
  assert.deepEqual(await testbed.query("c"), ["line"]);
  assert.equal(testbed.lifecycle.losses!.current, undefined);
});

for (const variant of ["at once", "after a kill", "after chunk_retain_period"]) {
  test(`deleted text leaves the log, the parts and their indexes ${variant}`, async () => {
    const chunkRetainPeriodMs = variant.includes("retain") ? 20_000 : 0;
    const testbed = await new Testbed(undefined, { chunkRetainPeriodMs }).start();
    const secret = randomText(new Random(1), LOWER, 12);
    for (let round = 1n; round <= 3n; round++) {
      await testbed.push("a", "deleted", [[START + round, `key=${secret}`]]);
      await testbed.push("a", "kept", [[START + round, "line ".repeat(100)]]);
      if (round < 3n) await testbed.index();
    }
    const findSecret = async () => {
      const files = await testbed.readFiles();
      const hasSecret = (bytes: Uint8Array) => fromUtf8(bytes).includes(secret);
      for (const { path, directory } of testbed.ingester.lines.parts)
        files.set(path, decodeSection(files.get(path)!.subarray(0, directory.frames.offsets[1])));
      return [...files].filter(([, bytes]) => hasSecret(bytes)).map(([path]) => path);
    };
    const oldPaths = testbed.ingester.lines.parts.flatMap(({ path }) => [path, `${path}.index`]);
    assert.ok((await findSecret()).length >= 3);
    await testbed.lifecycle.flushSelected(({ stream }) => stream.labelText.includes("deleted"));
    await testbed.lifecycle.purgeStoredLines([checkTenant("a")]);
    if (variant.includes("kill")) await testbed.restart();
    await testbed.wait(45);
    assert.deepEqual(await findSecret(), []);
    // An index may hold the text compressed.
    assert.deepEqual(
      [...(await testbed.readFiles()).keys()].filter((path) => oldPaths.includes(path)),
      [],
    );
    assert.equal(await testbed.query("a", 'count_over_time({app="kept"} [1h])'), 3);
  });
}

test("a purge that begins while a part is rewritten is not forgotten", async () => {
  const testbed = await new Testbed().start();
  const { disk } = testbed;
  const { parts, lines } = testbed.ingester;
  await testbed.push("a", "first", [[START, "first"]]);
  await testbed.push("a", "second", [[START, "second"]]);
  await testbed.push("a", "kept", [[START, "line ".repeat(100)]]);
  const releaseAndPurge = (app: string) => {
    for (const { key, stream } of lines.chunks.values())
      if (stream.labelText.includes(app)) lines.chunks.delete(key);
    parts.purge(checkTenant("a"));
  };
  await testbed.ingester.seal();
  releaseAndPurge("first");
  // The second chunk leaves after its rows were copied, and before the copy replaces the part.
  const append = disk.append.bind(disk);
  disk.append = (path) => {
    disk.append = append;
    releaseAndPurge("second");
    return append(path);
  };
  for (const expected of [2, 1]) {
    await parts.tidy();
    assert.equal((await lines.parts[0]!.readShares()).length, expected);
  }
});

test("a stopped ingester still reads its retained chunks from the parts", async () => {
  const testbed = await fill(new Testbed(new SimDisk(), { chunkRetainPeriodMs: 60_000 }));
  await testbed.lifecycle.stop({ flush: true });
  const chunks = await readChunks(testbed.ingester);
  assert.ok(chunks.length > 0);
  for (const { chunk, rows } of chunks) assert.equal(rows.length, chunk.rows);
});

test("the guard file exists from the first acknowledged line until a stop has stored everything", async () => {
  const testbed = await new Testbed().start();
  const isGuarded = async () => (await testbed.disk.list("")).includes(FORMAT_GUARD);
  assert.equal(await isGuarded(), false);
  await testbed.push("a", "x", [[START, "line"]]);
  await testbed.restart();
  assert.equal(await isGuarded(), true);
  await testbed.lifecycle.stop({ flush: false });
  await testbed.start();
  testbed.objects.faults.add({ op: "put" });
  await assert.rejects(testbed.lifecycle.stop({ flush: true }));
  assert.equal(await isGuarded(), true);
  testbed.objects.faults.clear();
  await testbed.start();
  await testbed.lifecycle.stop({ flush: true });
  assert.equal(await isGuarded(), false);
  await testbed.ingester.parts.removeUnlistedFiles();
  assert.deepEqual(await testbed.disk.list("parts"), []);
  const { records } = await readWalLines(testbed.disk, () => {}, { codecs: portableCodecs });
  assert.equal(records, 0);
});

for (const name of RECORDED) {
  test(`Loki's WAL "${name}" opens whole, wherever a kill ends its first read`, async (t) => {
    configureFastPaths("parts.bufferBytes=20000");
    t.after(() => configureFastPaths(""));
    const recorded = await recordedWal(name);
    const expected = new Set<string>();
    const visit = (lines: Iterable<{ time: bigint; line: string }>) => {
      for (const { time, line } of lines) expected.add(`${time} ${line}`);
    };
    await readWalLines(recorded, visit, { codecs: portableCodecs });
    assert.ok(expected.size >= 900);
    for (const op of ["write", "sync", "rename", "remove"]) {
      for (let nth = 1, isKilled = true; isKilled; nth++) {
        const testbed = new Testbed(recorded.copy());
        const { disk } = testbed;
        disk.faults.add({ op, nth, stop: true, writtenFraction: 0.5 });
        await testbed.start().catch(({ message }) => assert.match(message, /EIO|stopped/));
        isKilled = await disk.list("").then(
          () => false,
          () => true,
        );
        await testbed.restart();
        const rows = (await readChunks(testbed.ingester)).flatMap(({ rows }) => rows);
        assert.deepEqual(
          rows.map(([time, line]) => `${time} ${line}`).sort(),
          [...expected].sort(),
          `${op} ${nth}`,
        );
        assert.equal(testbed.lifecycle.wasWalDamaged, false, `${op} ${nth}`);
        assert.ok((await disk.list("")).includes(FORMAT_GUARD));
      }
    }
  });
}
