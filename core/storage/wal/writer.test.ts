/**
 * Tests the WAL writer's group commit, failure handling and resulting files, on a simulated disk
 * and clock.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { Bug, LimitExceeded, Unavailable } from "../../model/errors.ts";
import type { WalDisk, WalFile } from "../../ports/wal-disk.ts";
import { SimClock, settle } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { type Fault, Faults } from "../../sim/faults.ts";
import { FRAGMENT_HEADER_SIZE, MAX_RECORD_SIZE, PAGE_SIZE, parseSegmentNames } from "./layout.ts";
import { readSegment } from "./segment-reader.ts";
import { type WalOptions, WalWriter } from "./writer.ts";

/** A disk with 1 ms writes and 10 ms syncs that records its operations. */
class SlowDisk implements WalDisk {
  readonly #disk: WalDisk;
  readonly #clock: SimClock;
  readonly operations: string[] = [];

  constructor(disk: WalDisk, clock: SimClock) {
    this.#disk = disk;
    this.#clock = clock;
  }

  async append(path: string): Promise<WalFile> {
    const file = await this.#disk.append(path);
    return {
      write: async (bytes) => {
        await this.#clock.sleep(1);
        this.operations.push(`write ${path}`);
        await file.write(bytes);
      },
      sync: async () => {
        await this.#clock.sleep(10);
        this.operations.push(`sync ${path}`);
        await file.sync();
      },
      close: () => file.close(),
    };
  }

  list = (folder: string) => this.#disk.list(folder);
  size = (path: string) => this.#disk.size(path);
  space = () => this.#disk.space();
  read = (path: string, offset: number, size: number) => this.#disk.read(path, offset, size);
  rename = (source: string, target: string) => this.#disk.rename(source, target);
  remove = (path: string) => this.#disk.remove(path);
}

/**
 * Opens a WAL on a simulated disk. A fault fails the `nth` call of `op`, or every call without
 * `nth`. Its `writtenFraction` is the part of a failed write that reaches the disk.
 */
async function openWal(options: Partial<WalOptions> = {}, ...faults: Fault[]) {
  const clock = new SimClock();
  const disk = new SimDisk({ faults: new Faults(faults) });
  const logMessages: string[] = [];
  const wal = await WalWriter.open(disk, {
    sync: "commit",
    clock,
    logger: { log: (level, message) => void logMessages.push(`${level} ${message}`) },
    ...options,
  });
  return { clock, disk, wal, logMessages };
}

/** The texts of all records, by segment. */
async function readContents(disk: WalDisk): Promise<Record<string, string[]>> {
  const content: Record<string, string[]> = {};
  for (const { name } of parseSegmentNames(await disk.list(""))) {
    const texts: string[] = [];
    content[name] = texts;
    const size = await disk.size(name);
    const source = {
      size,
      read: (offset: number, count: number) => disk.read(name, offset, count),
    };
    await readSegment(source, {
      record: ({ bytes }) => void texts.push(fromUtf8(bytes)),
      damage: ({ kind }) => void texts.push(`(${kind})`),
    });
  }
  return content;
}

test("log() creates a segment, whose last page is padded only on close", async () => {
  const { wal, disk } = await openWal();
  await wal.log(utf8("one"));
  await wal.log([utf8("two"), utf8("three")]);
  assert.deepEqual(await readContents(disk), { "00000000": ["one", "two", "three"] });
  assert.equal(await disk.size("00000000"), 3 * FRAGMENT_HEADER_SIZE + "onetwothree".length);
  await wal.close();
  assert.equal(await disk.size("00000000"), PAGE_SIZE);
});

test("open() writes nothing and continues after the last segment or checkpoint", async () => {
  const { disk, clock } = await openWal();
  for (const path of ["00000002", "checkpoint.000007/00000000", "checkpoint.000008.tmp/00000000"]) {
    await disk.append(path);
  }
  const wal = await WalWriter.open(disk, { sync: "commit", clock });
  assert.deepEqual((await disk.list("")).sort(), ["00000002", "checkpoint.000007"]);
  await wal.log(utf8("one"));
  assert.deepEqual((await readContents(disk))["00000008"], ["one"]);
});

test("records logged during a commit share the next one", async () => {
  const { disk, clock } = await openWal();
  const slow = new SlowDisk(disk, clock);
  const wal = await WalWriter.open(slow, { sync: "commit", clock });
  const done: string[] = [];
  const log = (text: string) => void wal.log(utf8(text)).then(() => done.push(text));
  // A commit takes 11 ms: 1 for the write and 10 for the sync.
  log("a");
  await clock.advance(5);
  for (const text of ["b", "c", "d"]) log(text);
  await clock.advance(5);
  assert.deepEqual(done, []);
  await clock.advance(1);
  assert.deepEqual(done, ["a"]);
  log("e");
  await clock.advance(11);
  assert.deepEqual(done, ["a", "b", "c", "d"]);
  await clock.advance(11);
  assert.deepEqual(done, ["a", "b", "c", "d", "e"]);
  assert.deepEqual(slow.operations, Array(3).fill(["write 00000000", "sync 00000000"]).flat());
  assert.deepEqual(await readContents(disk), { "00000000": ["a", "b", "c", "d", "e"] });
});

test("with sync set to commit, a record survives power loss once log() resolves", async () => {
  const { wal, disk } = await openWal();
  await wal.log(utf8("one"));
  disk.crash("power");
  assert.deepEqual(await readContents(disk), { "00000000": ["one"] });
});

test("with sync set to interval, records are synced together periodically", async () => {
  const { disk, clock } = await openWal();
  const slow = new SlowDisk(disk, clock);
  const wal = await WalWriter.open(slow, { sync: "interval", syncIntervalMs: 100, clock });
  const logged = Promise.all([wal.log(utf8("a")), wal.log(utf8("b"))]);
  await clock.advance(1);
  await logged;
  assert.deepEqual(slow.operations, ["write 00000000"]);
  // Wait for the 100 ms interval and the 10 ms sync.
  await clock.advance(110);
  assert.deepEqual(slow.operations, ["write 00000000", "sync 00000000"]);
  await clock.advance(1000);
  assert.deepEqual(slow.operations.length, 2);
  const closed = wal.close();
  await clock.advance(1000);
  await closed;
  assert.equal(clock.sleepers, 0);
});

test("with sync set to never, only finished segments are synced", async () => {
  const { disk, clock } = await openWal();
  const slow = new SlowDisk(disk, clock);
  const wal = await WalWriter.open(slow, { sync: "never", clock });
  const rolled = wal.log(utf8("a")).then(() => wal.roll());
  await clock.advance(1000);
  assert.equal(await rolled, 0);
  // The second write pads the last page of the segment.
  assert.deepEqual(slow.operations, ["write 00000000", "write 00000000", "sync 00000000"]);
});

test("a record never crosses a segment", async () => {
  const { wal, disk } = await openWal({ segmentSize: 2 * PAGE_SIZE });
  const sizes = [30_000, 30_000, 200_000, 10];
  // The records are filled with ASCII letters, so their text lengths equal their sizes.
  await Promise.all(sizes.map((size, index) => wal.log(new Uint8Array(size).fill(65 + index))));
  await wal.close();
  const content = await readContents(disk);
  assert.deepEqual(
    Object.values(content).map((texts) => texts.map((text) => text.length)),
    [[30_000, 30_000], [200_000], [10]],
  );
});

test("roll() returns the index of the segment it finished, even if that is empty", async () => {
  const { wal, disk } = await openWal();
  await wal.log(utf8("one"));
  assert.equal(await wal.roll(), 0);
  await wal.log(utf8("two"));
  assert.equal(await wal.roll(), 1);
  assert.equal(await wal.roll(), 2);
  assert.deepEqual(await readContents(disk), {
    "00000000": ["one"],
    "00000001": ["two"],
    "00000002": [],
    "00000003": [],
  });
});

test("truncate() removes what a checkpoint covers and no more", async () => {
  const { wal, disk } = await openWal();
  for (const text of ["one", "two", "three"]) {
    await wal.log(utf8(text));
    await wal.roll();
  }
  for (const name of ["checkpoint.000000", "checkpoint.000001", "checkpoint.000000.tmp"]) {
    await disk.append(`${name}/00000000`);
  }
  await wal.truncate(1);
  assert.deepEqual((await disk.list("")).sort(), ["00000002", "00000003", "checkpoint.000001"]);
  // Segment 3 is still open.
  await assert.rejects(wal.truncate(3), Bug);
});

test("a failed write rejects its batch, and the next write starts a new segment", async () => {
  const { wal, disk, logMessages } = await openWal(
    {},
    { op: "write", nth: 2, writtenFraction: 0.5 },
  );
  await wal.log(utf8("one"));
  const failed = await Promise.allSettled([wal.log(utf8("two")), wal.log(utf8("three"))]);
  for (const result of failed) {
    assert.ok(result.status === "rejected" && result.reason instanceof Unavailable);
  }
  await wal.log(utf8("four"));
  // "two" was rejected, but lay within the half of the write that reached the disk.
  assert.deepEqual(await readContents(disk), {
    "00000000": ["one", "two", "(torn)"],
    "00000001": ["four"],
  });
  assert.deepEqual(logMessages, ["error wal cannot be written", "info wal can be written again"]);
});

test("a failed sync rejects its batch, and the next write starts a new segment", async () => {
  const { wal, disk } = await openWal({}, { op: "sync", nth: 2 });
  await wal.log(utf8("one"));
  await assert.rejects(wal.log(utf8("two")), Unavailable);
  await wal.log(utf8("three"));
  disk.crash("power");
  const content = await readContents(disk);
  assert.equal(content["00000000"]![0], "one");
  assert.deepEqual(content["00000001"], ["three"]);
});

test("a full disk rejects every log() without accumulating failed segments", async () => {
  const { wal, disk, logMessages } = await openWal();
  await wal.log(utf8("one"));
  disk.faults.add({ op: "write", error: "ENOSPC", writtenFraction: 0.3 });
  for (let tries = 0; tries < 5; tries++) {
    await assert.rejects(wal.log(utf8("two")), { name: "Unavailable", message: /^ENOSPC/ });
  }
  disk.faults.add({ op: "append", error: "ENOSPC" });
  await assert.rejects(wal.log(utf8("two")), Unavailable);
  await assert.rejects(wal.roll(), Unavailable);
  disk.faults.clear();
  await wal.log(utf8("three"));
  assert.deepEqual(await readContents(disk), {
    "00000000": ["one", "(torn)"],
    "00000001": ["three"],
  });
  // One message reports the outage, and one the recovery.
  assert.equal(logMessages.length, 2);
});

test("a failed segment that cannot be removed keeps its index", async () => {
  const { wal, disk } = await openWal(
    {},
    { op: "write", nth: 1, writtenFraction: 0.5 },
    { op: "remove" },
  );
  await assert.rejects(wal.log(utf8("one")), Unavailable);
  await wal.log(utf8("two"));
  assert.deepEqual(await readContents(disk), { "00000000": ["(torn)"], "00000001": ["two"] });
});

test("failing to finish a full segment does not fail the next batch", async () => {
  const { wal, disk } = await openWal(
    { segmentSize: PAGE_SIZE },
    // The second write is the padding that finishes the first segment.
    { op: "write", nth: 2, error: "ENOSPC" },
  );
  await wal.log(new Uint8Array(20_000).fill(65));
  await wal.log(new Uint8Array(20_000).fill(66));
  assert.deepEqual(Object.keys(await readContents(disk)), ["00000000", "00000001"]);
});

test("close() waits for pending records and rejects later ones", async () => {
  const { wal, disk } = await openWal({ segmentSize: PAGE_SIZE });
  const logged = Array.from({ length: 10 }, () => wal.log(new Uint8Array(30_000).fill(65)));
  await wal.close();
  await Promise.all(logged);
  await assert.rejects(wal.log(utf8("late")), /wal is stopped/);
  await assert.rejects(wal.roll(), /wal is stopped/);
  await wal.close();
  assert.equal(Object.keys(await readContents(disk)).length, 10);
});

test("continuous logging does not starve roll()", async () => {
  const { disk, clock } = await openWal();
  const wal = await WalWriter.open(new SlowDisk(disk, clock), { sync: "commit", clock });
  let running = true;
  const writer = async () => {
    while (running) await wal.log(utf8("line"));
  };
  const writers = [writer(), writer(), writer()];
  await clock.advance(50);
  let rolled: number | undefined;
  void wal.roll().then((index) => {
    rolled = index;
  });
  await clock.advance(50);
  assert.equal(rolled, 0);
  running = false;
  await clock.advance(100);
  await Promise.all(writers);
  await settle();
});

test("an oversized record is rejected before any write", async () => {
  const { wal, disk } = await openWal();
  const large = new Uint8Array(MAX_RECORD_SIZE + 1);
  await assert.rejects(wal.log(large), LimitExceeded);
  assert.deepEqual(await disk.list(""), []);
});

/**
 * Runs clients that start 5 ms apart, and that each log a record `pauseMs` after their last one was
 * acknowledged. Returns the latencies of the first client. A write with its sync takes 11 ms.
 */
async function measureLatencies(recordsByClient: number[], { pauseMs = 1, recordBytes = 10 } = {}) {
  const clock = new SimClock(0n, 100);
  const wal = await WalWriter.open(new SlowDisk(new SimDisk(), clock), { sync: "commit", clock });
  const clients = recordsByClient.map(async (records, client) => {
    const latenciesMs: number[] = [];
    await clock.sleep(5 * client);
    while (latenciesMs.length < records) {
      const startMs = clock.ticksMs();
      await wal.log(new Uint8Array(recordBytes));
      latenciesMs.push(clock.ticksMs() - startMs);
      await clock.sleep(pauseMs);
    }
    return latenciesMs;
  });
  await clock.advance(10_000);
  return await clients[0]!;
}

test("busy clients come to share writes, and a client that has stopped is awaited only once", async () => {
  const latenciesMs = await measureLatencies([10, 6]);
  // At first the clients take turns. Later the first one waits 2 ms in vain for the second.
  assert.deepEqual(latenciesMs, [11, 21, 21, 11, 11, 11, 11, 13, 11, 11]);
});

test("a lone client, occasional records and large records are written without a delay", async () => {
  assert.deepEqual(new Set(await measureLatencies([10])), new Set([11]));
  assert.deepEqual(new Set(await measureLatencies([10, 10], { pauseMs: 100 })), new Set([11]));
  const largeRecords = await measureLatencies([10, 10], { recordBytes: 40_000 });
  assert.deepEqual(new Set(largeRecords.slice(1)), new Set([21]));
});

/** Counts the syncs and the pushes of 20 seconds, in which `send` runs the clients. */
async function countSyncs(
  send: (push: () => Promise<void>, pause: (ms: number) => Promise<boolean>) => void,
) {
  const clock = new SimClock(0n, 100);
  const disk = new SimDisk();
  const counts = { syncs: 0, pushes: 0, slowestMs: 0 };
  const append = disk.append.bind(disk);
  disk.append = async (...args) => {
    const file = await append(...args);
    const sync = async () => {
      counts.syncs++;
      await clock.sleep(1);
      await file.sync();
    };
    return { write: (bytes) => file.write(bytes), sync, close: () => file.close() };
  };
  const wal = await WalWriter.open(disk, { sync: "commit", clock });
  const push = async () => {
    const startMs = clock.ticksMs();
    await wal.gather(100);
    await wal.log(new Uint8Array(100));
    counts.pushes++;
    counts.slowestMs = Math.max(counts.slowestMs, clock.ticksMs() - startMs);
  };
  send(push, (ms) => clock.sleep(ms).then(() => clock.ticksMs() < 20_000));
  await clock.advance(21_000);
  return counts;
}

test("agents that send on their own schedule share syncs, also after a stall", async () => {
  const { syncs, pushes, slowestMs } = await countSyncs(async (push, pause) => {
    // Of every 400 pushes, 150 arrive at once.
    const getPauseMs = (sent: number) => (sent % 400 >= 250 ? 0 : 1 + ((sent * 7) % 13));
    for (let sent = 0; getPauseMs(sent) === 0 || (await pause(getPauseMs(sent))); sent++)
      void push();
  });
  assert.ok(syncs < pushes / 6, `${syncs} syncs for ${pushes} pushes`);
  assert.ok(slowestMs <= 42, `a push took ${slowestMs} ms`);
});

test("clients that wait for each acknowledgement are not held back by the gathering", async () => {
  for (const [clients, pauseMs] of [
    [1, 1],
    [8, 1],
    [8, 10],
  ] as const) {
    const { pushes } = await countSyncs((push, pause) => {
      for (let client = 0; client < clients; client++)
        void (async () => {
          while (await pause(pauseMs)) await push();
        })();
    });
    const unhindered = (clients * 20_000) / (pauseMs + 1);
    assert.ok(pushes > 0.97 * unhindered, `${clients} clients: ${pushes} of ${unhindered}`);
  }
});

test("roll() cuts the log exactly at its call, while earlier and later records wait", async () => {
  for (let delayMs = 0; delayMs < 14; delayMs++) {
    const clock = new SimClock();
    const disk = new SimDisk();
    const wal = await WalWriter.open(new SlowDisk(disk, clock), { sync: "commit", clock });
    const calls: Promise<unknown>[] = [];
    const expected: string[][] = [[], [], []];
    for (const [segment, texts] of expected.entries()) {
      for (const name of ["a", "b"]) {
        await clock.advance(name === "b" ? delayMs : 0);
        texts.push(`${segment}${name}`);
        calls.push(wal.log(utf8(texts.at(-1)!)));
      }
      calls.push(wal.roll().then((index) => assert.equal(index, segment)));
    }
    await clock.advance(1000);
    await Promise.all(calls);
    for (const [segment, texts] of expected.entries()) {
      const path = `0000000${segment}`;
      const found: string[] = [];
      await readSegment(
        { size: await disk.size(path), read: (offset, size) => disk.read(path, offset, size) },
        {
          record: ({ bytes }) => void found.push(fromUtf8(bytes)),
          damage: () => assert.fail(),
          progress() {},
        },
      );
      assert.deepEqual(found, texts, `${delayMs} ms`);
    }
  }
});
