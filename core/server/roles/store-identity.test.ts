/** Tests a server whose store, WAL files or clock are not what it had before. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT, type Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { MemberClock } from "../../sim/member-clock.ts";
import { Random } from "../../sim/random.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { LEASE_PREFIX } from "../../storage/compactor/keys.ts";
import { BucketDeleteRequests } from "../../storage/deletes/bucket-request-store.ts";
import { IDENTITY_PREFIX } from "../../storage/store/identity.ts";
import { listKeys } from "../../storage/store/objects/list-keys.ts";
import { latestCheckpoint } from "../../storage/wal/checkpoint.ts";
import { IDENTITY_FILE } from "../../storage/wal/identity-file.ts";
import { queryLines } from "./testing/line-queries.ts";
import { CODECS } from "./testing/padding-codecs.ts";
import { AMPLE_BUDGET_BYTES, SimServer } from "./testing/sim-server.ts";

declare function setImmediate(callback: () => void): void;

const HOUR_MS = 3_600_000;
const MISMATCH = /POST \/ingester\/confirm_store/;
const random = new Random(1);

class Machine {
  readonly time = new SimClock(undefined, () => new Promise((done) => setImmediate(done)));
  readonly disk = new SimDisk({ seed: 1 });
  readonly lines: string[] = [];
  readonly metrics = new Map<string, number>();
  store = new MemoryObjectStore();
  clock = new MemberClock(this.time);
  server!: SimServer;
  hasCompactor = false;
  hasDeletes = false;
  walWrittenMs = 0;
  beforePut = (_key: string) => {};

  get ingester() {
    return this.server.ingester!;
  }

  async run<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    void Promise.allSettled([work]).then(() => (isDone = true));
    for (let step = 0; !isDone; step++) {
      assert.ok(step < 1000, "the work does not end");
      await this.time.advance(10);
    }
    return await work;
  }

  /** Kills the server, if one runs, and starts another. */
  async start(): Promise<this> {
    this.clock.terminate();
    this.disk.crash("process");
    this.clock = new MemberClock(this.time);
    const record = (name: string, value: number) => void this.metrics.set(name, value);
    this.server = new SimServer({
      name: "single",
      roles: [
        "distributor",
        "ingester",
        "querier",
        ...(this.hasCompactor ? ["compactor" as const] : []),
      ],
      config: {
        "storage_config.index_segments": false,
        "compactor.retention_enabled": this.hasDeletes,
        "compactor.compaction_interval": msToNs(30_000),
      },
      ingester: { chunkIdlePeriodMs: 60_000, chunkRetainPeriodMs: 60_000 },
      limits: { forTenant: () => ({ ...DEFAULT_LIMITS, maxEntriesLimitPerQuery: 0 }) },
      budgetBytes: AMPLE_BUDGET_BYTES,
      clock: this.clock,
      random,
      codecs: CODECS,
      logger: NOOP_LOGGER,
      meter: { ...NOOP_METER, count: record, gauge: record },
      objects: {
        get: (...request) => this.store.get(...request),
        list: (...request) => this.store.list(...request),
        folders: (...request) => this.store.folders(...request),
        delete: (...request) => this.store.delete(...request),
        put: (key, ...rest) => {
          this.beforePut(key);
          return this.store.put(key, ...rest);
        },
      },
      measureDisk: async () => undefined,
      walDisk: this.disk,
      walWrittenMs: this.walWrittenMs,
      indexFolder: new MemoryObjectStore(),
      network: undefined,
    });
    await this.run(this.server.start());
    return this;
  }

  async push(timeMs = this.time.nowMs(), app = "x"): Promise<void> {
    const line = `line${this.lines.length};`;
    const streams = [{ stream: { app }, values: [[`${msToNs(timeMs)}`, line]] }];
    const bytes = utf8(JSON.stringify({ streams }));
    const body = { bytes, contentType: "application/json", contentEncoding: "" };
    await this.run(this.server.distributor!.push(SINGLE_TENANT, body));
    this.lines.push(line);
    this.walWrittenMs = this.clock.nowMs();
  }

  flush(): Promise<void> {
    return this.run(this.ingester.lifecycle.flusher.flush());
  }

  /** Rejects if the result has a warning. */
  query({
    throughMs = this.time.nowMs(),
    fromMs = throughMs - HOUR_MS,
    tenant = SINGLE_TENANT,
  }: {
    throughMs?: number;
    fromMs?: number;
    tenant?: Tenant;
  } = {}): Promise<string[]> {
    const range = { fromMs, throughMs, stepMs: 1000 };
    const query = { kind: "forward", tenant, query: '{app="x"}', ...range } as const;
    return this.run(queryLines(this.server.querier!, query));
  }

  /** Makes the store run `action` before each read of its identity. */
  beforeCheck(action: () => Promise<void>): void {
    const get = this.store.get.bind(this.store);
    this.store.get = async (key, ...rest) => {
      if (key.startsWith(IDENTITY_PREFIX)) await action();
      return await get(key, ...rest);
    };
  }

  /** Whether the compactor writes to the store within several of its intervals. */
  async compacts(): Promise<boolean> {
    let hasWritten = false;
    this.beforePut = (key) => void (hasWritten ||= key.startsWith(LEASE_PREFIX));
    await this.time.advance(120_000);
    return hasWritten;
  }

  async assertStoresAll(): Promise<void> {
    await this.flush();
    await this.start();
    assert.deepEqual(await this.query(), this.lines);
  }
}

/** Returns a server with one line in the store and one in the WAL. */
async function startUsed(): Promise<Machine> {
  const machine = await new Machine().start();
  await machine.push();
  await machine.flush();
  await machine.push();
  return machine;
}

for (const kind of ["is slow", "fails"]) {
  test(`a query of another store warns if the check of its identity ${kind}`, async () => {
    const machine = await startUsed();
    machine.store = new MemoryObjectStore();
    machine.store.get = async () => {
      if (kind === "fails") throw new Error("connection reset");
      await machine.time.sleep(2500);
      return undefined;
    };
    await machine.start();
    await assert.rejects(machine.query(), /stored lines may be missing/);
  });
}

test("a query waits for a slow check of the identity, and starts no second one", async () => {
  const machine = await startUsed();
  let checks = 0;
  machine.beforeCheck(() => {
    checks++;
    return machine.time.sleep(2500);
  });
  assert.deepEqual(await machine.query(), machine.lines);
  assert.equal(checks, 1);
});

async function startCompacting(): Promise<Machine> {
  const machine = await startUsed();
  await machine.flush();
  machine.hasCompactor = true;
  return await machine.start();
}

test("the compactor waits for a slow check of its own store", async () => {
  const machine = await startCompacting();
  machine.beforeCheck(() => machine.time.sleep(2500));
  assert.equal(await machine.compacts(), true);
});

for (const kind of ["is slow", "hangs", "fails from the start"]) {
  test(`the compactor leaves another store alone if the check of its identity ${kind}`, async () => {
    const machine = await startCompacting();
    // Just before the first pass, so that no other check notices the change.
    await machine.time.advance(29_000);
    machine.store = (await startUsed()).store;
    machine.beforeCheck(async () => {
      if (kind === "fails from the start") throw new Error("connection reset");
      await machine.time.sleep(kind === "hangs" ? HOUR_MS : 15_000);
    });
    if (kind === "fails from the start") await machine.start();
    assert.equal(await machine.compacts(), false);
  });
}

test("the compactor stops without waiting for a check of the identity", async () => {
  const machine = await startCompacting();
  machine.beforeCheck(() => machine.time.sleep(HOUR_MS));
  await machine.time.advance(31_000);
  const startMs = machine.time.nowMs();
  await machine.run(machine.server.compactor!.stop());
  assert.ok(machine.time.nowMs() - startMs < 1000);
});

for (const kind of ["empty", "another server's"]) {
  test(`a server keeps its lines and warns while its store is ${kind}`, async () => {
    const machine = await startUsed();
    const volume = machine.store;
    machine.store = kind === "empty" ? new MemoryObjectStore() : (await startUsed()).store;
    const keys = await listKeys(machine.store, "");
    await machine.start();
    await machine.push();
    await assert.rejects(machine.query(), MISMATCH);
    await assert.rejects(machine.flush(), MISMATCH);
    assert.equal(await machine.run(machine.ingester.flushForDeletes([])), false);
    await machine.time.advance(400_000);
    assert.equal(machine.metrics.get("lokits_ingester_store_mismatch"), 1);
    assert.deepEqual(await listKeys(machine.store, ""), keys);
    await machine.start();
    await assert.rejects(machine.query(), MISMATCH);
    machine.store = volume;
    assert.deepEqual(await machine.query(), machine.lines);
    assert.equal(machine.metrics.get("lokits_ingester_store_mismatch"), 0);
    await machine.assertStoresAll();
  });
}

for (const [upload, prefix] of [
  ["a chunk", `${SINGLE_TENANT}/`],
  ["the index", "index/"],
] as const) {
  test(`no line is lost if the store is unmounted just before ${upload} is uploaded`, async () => {
    const machine = await startUsed();
    const volume = machine.store;
    machine.beforePut = (key) => {
      if (key.startsWith(prefix)) machine.store = new MemoryObjectStore();
    };
    await assert.rejects(machine.flush(), MISMATCH);
    machine.beforePut = () => {};
    machine.store = volume;
    await machine.assertStoresAll();
  });
}

test("no line is lost if the store is back before the index is uploaded", async () => {
  const machine = await startUsed();
  const volume = machine.store;
  for (const chunk of machine.ingester.ingester.lines.chunks.values()) chunk.closed = true;
  machine.store = new MemoryObjectStore();
  await machine.run(machine.ingester.lifecycle.flusher.sweep());
  assert.equal((await listKeys(machine.store, `${SINGLE_TENANT}/`)).length, 1);
  machine.store = volume;
  await machine.assertStoresAll();
});

test("a confirmation covers one move, and none that comes later", async () => {
  const machine = await startUsed();
  await machine.run(machine.ingester.storeBinding.confirm());
  machine.store = new MemoryObjectStore();
  await assert.rejects(machine.query(), MISMATCH);
  await machine.run(machine.ingester.storeBinding.confirm());
  machine.lines.shift();
  await machine.assertStoresAll();
  machine.store = new MemoryObjectStore();
  await assert.rejects(machine.query(), MISMATCH);
});

test("a copy of the store needs no confirmation, also in a store with an ID of its own", async () => {
  const machine = await startUsed();
  const { store: copy } = await new Machine().start();
  for (const key of await listKeys(machine.store, ""))
    await copy.put(key, (await machine.store.get(key))!);
  machine.store = copy;
  await machine.start();
  await machine.assertStoresAll();
});

test("a store without an ID is served with a read-only key", async () => {
  const machine = await startUsed();
  await machine.disk.remove(IDENTITY_FILE);
  for (const key of await listKeys(machine.store, IDENTITY_PREFIX)) await machine.store.delete(key);
  machine.store.faults.add({ op: "put", error: "EACCES" });
  for (let start = 0; start < 2; start++) {
    await machine.start();
    assert.deepEqual(await machine.query(), machine.lines);
  }
  assert.deepEqual(await listKeys(machine.store, IDENTITY_PREFIX), []);
});

const SEGMENT = "00000001";
const LOSS = /may be lost, because the WAL of this server was damaged.*accept-loss --addr/;

/** Changes one bit, counted in bytes from the end. */
const flipAt = (fromEnd: number) => (bytes: Uint8Array) =>
  bytes.map((byte, index) => (index === bytes.length - fromEnd ? byte ^ 1 : byte));

const WAL_LOSSES: Record<string, (disk: SimDisk) => unknown> = {
  "the last segment": (disk) => disk.remove(SEGMENT),
  "the content of the last segment": (disk) => disk.corrupt(SEGMENT, () => new Uint8Array()),
  "a bit": (disk) => disk.corrupt(SEGMENT, flipAt(3)),
  "its end": (disk) => disk.corrupt(SEGMENT, (bytes) => bytes.slice(0, -2)),
  "its content to zeros": (disk) => disk.corrupt(SEGMENT, (bytes) => bytes.map(() => 0)),
  "the checkpoint": (disk) => disk.remove("checkpoint.000000"),
  "the files of the checkpoint": (disk) =>
    disk.rename("checkpoint.000000/00000000", "checkpoint.000000/moved"),
  "all its files": (disk) => disk.remove("checkpoint.000000").then(() => disk.remove(SEGMENT)),
};

/** These happen after the unflushed line has moved from the log into a part. */
const PART_LOSSES: Record<
  string,
  (disk: SimDisk, paths: { part: string; manifest: string }) => unknown
> = {
  "the content of the checkpoint": (disk, { manifest }) =>
    disk.corrupt(manifest, () => new Uint8Array()),
  "a part": (disk, { part }) => disk.remove(part),
  "the end of a part": (disk, { part }) => disk.corrupt(part, (bytes) => bytes.slice(0, -1)),
};

for (const [lost, lose] of Object.entries({ ...WAL_LOSSES, ...PART_LOSSES })) {
  test(`queries fail after a WAL has lost ${lost}, until the loss is accepted`, async () => {
    const machine = await startUsed();
    await machine.start();
    assert.deepEqual(await machine.query(), machine.lines);
    const { ingester } = machine.ingester;
    if (lost in PART_LOSSES) await machine.run(ingester.seal());
    const manifest = `${(await latestCheckpoint(machine.disk))!.name}/00000000`;
    await lose(machine.disk, { part: ingester.lines.parts[0]?.path ?? "", manifest });
    for (let start = 0; start < 3; start++) {
      await machine.start();
      await assert.rejects(machine.query(), LOSS);
      assert.equal(machine.metrics.get("lokits_ingester_wal_loss"), 1);
      if (start === 1) await machine.flush();
    }
    const loss = await machine.run(machine.ingester.lifecycle.acceptLoss());
    assert.deepEqual(loss?.tenants, [SINGLE_TENANT]);
    assert.equal(machine.metrics.get("lokits_ingester_wal_loss"), 0);
    const left = await machine.query();
    assert.equal(left[0], machine.lines[0]);
    await machine.start();
    assert.deepEqual(await machine.query(), left);
  });
}

test("every change of one bit and every shortening of a WAL segment fails a query", async () => {
  const size = await (await startUsed()).disk.size(SEGMENT);
  for (let fromEnd = 1; fromEnd <= size; fromEnd++) {
    // The last byte is a zero, and missing bytes count as zeros.
    const shorten = (bytes: Uint8Array) => bytes.slice(0, -fromEnd - 1);
    for (const change of [flipAt(fromEnd), shorten]) {
      const machine = await startUsed();
      machine.disk.corrupt(SEGMENT, change);
      await assert.rejects((await machine.start()).query(), LOSS, `${fromEnd} from the end`);
    }
  }
});

test("a WAL's loss leaves other time ranges and tenants alone, also after a restart", async () => {
  const machine = await new Machine().start();
  const storedMs = machine.time.nowMs();
  await machine.push();
  await machine.flush();
  await machine.time.advance(200_000);
  await machine.push();
  machine.disk.corrupt(SEGMENT, flipAt(3));
  await machine.start();
  const startedMs = machine.time.nowMs();
  await machine.time.advance(2000);
  await machine.push();
  await machine.start();
  await assert.rejects(machine.query(), LOSS);
  assert.deepEqual(await machine.query({ fromMs: startedMs + 1000 }), ["line2;"]);
  assert.deepEqual(await machine.query({ throughMs: storedMs + 1000 }), ["line0;"]);
  assert.deepEqual(await machine.query({ tenant: "other" as Tenant }), []);
});

for (const offsetMs of [-5 * HOUR_MS, 300_000]) {
  test(`a WAL's loss covers a line that was ${offsetMs} ms from the present`, async () => {
    const machine = await startUsed();
    await machine.flush();
    const timeMs = machine.time.nowMs() + offsetMs;
    await machine.push(timeMs, "y");
    machine.disk.corrupt("00000002", flipAt(3));
    await machine.start();
    await assert.rejects(machine.query({ fromMs: timeMs, throughMs: timeMs + 1 }), LOSS);
  });
}

const INTERRUPTED_WRITES: Record<string, (written: Uint8Array) => Uint8Array> = {
  "is cut off": (written) => written.slice(0, 12),
  "has wrong bytes": flipAt(3),
};

for (const [kind, tear] of Object.entries(INTERRUPTED_WRITES)) {
  test(`an unacknowledged write that ${kind} is no loss`, async () => {
    const machine = await startUsed();
    machine.disk.corrupt(SEGMENT, (bytes) => Uint8Array.of(...bytes, ...tear(bytes)));
    for (let start = 0; start < 2; start++) {
      await machine.start();
      await machine.push();
      assert.deepEqual(await machine.query(), machine.lines);
    }
  });
}

test("damage of a WAL whose lines are all stored is no loss", async () => {
  const machine = await startUsed();
  await machine.run(machine.server.stop());
  for (const name of await machine.disk.list(""))
    if (name !== IDENTITY_FILE) await machine.disk.remove(name);
  assert.deepEqual(await (await machine.start()).query(), machine.lines);
});

test("the loss of a WAL without an identity file covers all tenants and earlier times", async () => {
  const machine = await startUsed();
  await machine.disk.remove(IDENTITY_FILE);
  await machine.disk.remove(`${SEGMENT}.acked`);
  machine.disk.corrupt(SEGMENT, flipAt(3));
  await machine.start();
  const throughMs = machine.time.nowMs() - 100 * HOUR_MS;
  await assert.rejects(machine.query({ throughMs, tenant: "other" as Tenant }), LOSS);
});

/** Returns a server that honours delete requests, with a line in its WAL. */
async function startDeleting(): Promise<Machine> {
  const machine = await Object.assign(new Machine(), { hasDeletes: true }).start();
  await machine.push();
  return machine;
}

/** Processes a request for the last hour, as a `lokits compact` that cannot ask the server would. */
async function deleteElsewhere({ store: objects, time: clock }: Machine): Promise<void> {
  const requests = new BucketDeleteRequests({ objects, clock, logger: NOOP_LOGGER });
  const nowMs = clock.nowMs();
  const range = { startMs: nowMs - HOUR_MS, endMs: nowMs, createdMs: nowMs };
  const request = { tenant: SINGLE_TENANT, id: "0000abcd", part: 0, query: '{app="x"}', ...range };
  await requests.add([{ ...request, status: "received" }]);
  const counts = { linesMatched: 0, linesRemoved: 0, chunksRemoved: 0, chunksRewritten: 0 };
  await requests.process(SINGLE_TENANT, request.id, 0, { processedMs: nowMs, ...counts });
}

/** Lets the store refuse the server while `during` runs. */
async function inOutage(machine: Machine, during: () => Promise<unknown>): Promise<void> {
  const { store } = machine;
  machine.store = new MemoryObjectStore();
  machine.store.faults.add({ op: "*" });
  await during();
  machine.store = store;
}

const MISSED_DELETES: Record<string, (machine: Machine) => Promise<unknown>> = {
  "an outage and a later push, with two restarts": async (machine) => {
    await deleteElsewhere(machine);
    await inOutage(machine, async () => {
      for (let start = 0; start < 2; start++) {
        await machine.time.advance(5000);
        await machine.push(undefined, "other");
        await machine.start();
      }
    });
    await machine.time.advance(15_000);
  },
  "an outage that a flush and a kill end": async (machine) => {
    await deleteElsewhere(machine);
    await inOutage(machine, () => machine.time.advance(50_000));
    await machine.flush();
    await machine.start();
  },
  "a clock that was ahead at the last push": async (machine) => {
    machine.walWrittenMs += 24 * HOUR_MS;
    await deleteElsewhere(machine);
    await machine.start();
  },
};

for (const [cause, miss] of Object.entries(MISSED_DELETES)) {
  test(`deleted lines do not return after ${cause}`, async () => {
    const machine = await startDeleting();
    const throughMs = machine.time.nowMs();
    await machine.time.advance(1000);
    await miss(machine);
    // A processed request hides its lines for an hour anyway.
    machine.clock.skewMs = 3 * HOUR_MS;
    assert.deepEqual(await machine.query({ throughMs }), []);
  });
}

test("a request is repeated once more after its lines are flushed", async () => {
  const machine = await startDeleting();
  await deleteElsewhere(machine);
  const keys: string[] = [];
  machine.beforePut = (key) => keys.push(key);
  await machine.start();
  await machine.time.advance(5000);
  const indexed = keys.findIndex((key) => key.startsWith("index/"));
  assert.ok(indexed >= 0 && keys.slice(indexed).some((key) => key.includes("delete")), `${keys}`);
});

test("lines that are pushed again after a request was processed survive a restart", async () => {
  const machine = await startDeleting();
  await machine.flush();
  const timeMs = machine.time.nowMs();
  await deleteElsewhere(machine);
  await machine.time.advance(6 * 60_000);
  await machine.push(timeMs);
  await machine.start();
  await machine.time.advance(15_000);
  assert.equal((await machine.run(machine.server.requests.list())).length, 1);
});

for (const skewMs of [-24 * HOUR_MS, 24 * HOUR_MS]) {
  test(`chunks are flushed and released by elapsed time when the clock jumps by ${skewMs} ms`, async () => {
    const machine = await startUsed();
    const listIndexed = () =>
      Array.from(machine.ingester.ingester.lines.chunks.values(), ({ indexed }) => indexed);
    machine.clock.skewMs = skewMs;
    await machine.time.advance(45_000);
    assert.deepEqual(listIndexed(), [true, false]);
    await machine.time.advance(60_000);
    assert.deepEqual(listIndexed(), [true]);
  });
}
