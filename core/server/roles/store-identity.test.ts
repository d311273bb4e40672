/** Tests a server whose store, WAL files or clock are not what it had before. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { MemberClock } from "../../sim/member-clock.ts";
import { Random } from "../../sim/random.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { LEASE_PREFIX } from "../../storage/compactor/keys.ts";
import { IDENTITY_PREFIX } from "../../storage/store/identity.ts";
import { listKeys } from "../../storage/store/objects/list-keys.ts";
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
      walWrittenMs: 0,
      indexFolder: new MemoryObjectStore(),
      network: undefined,
    });
    await this.run(this.server.start());
    return this;
  }

  async push(): Promise<void> {
    const line = `line${this.lines.length};`;
    const streams = [{ stream: { app: "x" }, values: [[`${msToNs(this.time.nowMs())}`, line]] }];
    const bytes = utf8(JSON.stringify({ streams }));
    const body = { bytes, contentType: "application/json", contentEncoding: "" };
    await this.run(this.server.distributor!.push(SINGLE_TENANT, body));
    this.lines.push(line);
  }

  flush(): Promise<void> {
    return this.run(this.ingester.lifecycle.flusher.flush());
  }

  /** Rejects if the result has a warning. */
  query(): Promise<string[]> {
    const throughMs = this.time.nowMs();
    const range = { fromMs: throughMs - HOUR_MS, throughMs, stepMs: HOUR_MS };
    const query = { kind: "forward", tenant: SINGLE_TENANT, query: '{app="x"}', ...range } as const;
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
  for (const chunk of machine.ingester.ingester.instances().chunks()) chunk.closed = true;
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

const WAL_LOSSES: Record<string, (disk: SimDisk) => unknown> = {
  "the last segment": (disk) => disk.remove("00000001"),
  "the content of the last segment": (disk) => disk.corrupt("00000001", () => new Uint8Array()),
  "the checkpoint": (disk) => disk.remove("checkpoint.000000"),
  "the files of the checkpoint": (disk) =>
    disk.rename("checkpoint.000000/00000000", "checkpoint.000000/moved"),
  "the content of the checkpoint": (disk) =>
    disk.corrupt("checkpoint.000000/00000000", () => new Uint8Array()),
  "all its files": (disk) => disk.remove("checkpoint.000000").then(() => disk.remove("00000001")),
};

for (const [lost, lose] of Object.entries(WAL_LOSSES)) {
  test(`a WAL that has lost ${lost} counts as damaged until the next checkpoint`, async () => {
    const machine = await startUsed();
    const isDamaged = async () =>
      (await machine.start()).metrics.get("loki_ingester_wal_corruptions_total")! > 0;
    assert.equal(await isDamaged(), false);
    await lose(machine.disk);
    assert.equal(await isDamaged(), true);
    assert.equal(await isDamaged(), true);
    await machine.push();
    await machine.flush();
    assert.equal(await isDamaged(), false);
  });
}

for (const skewMs of [-24 * HOUR_MS, 24 * HOUR_MS]) {
  test(`chunks are flushed and released by elapsed time when the clock jumps by ${skewMs} ms`, async () => {
    const machine = await startUsed();
    const listIndexed = () =>
      Array.from(machine.ingester.ingester.instances().chunks(), ({ indexed }) => indexed);
    machine.clock.skewMs = skewMs;
    await machine.time.advance(45_000);
    assert.deepEqual(listIndexed(), [true, false]);
    await machine.time.advance(60_000);
    assert.deepEqual(listIndexed(), [true]);
  });
}
