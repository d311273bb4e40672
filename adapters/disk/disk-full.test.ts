/**
 * Tests on a full tmpfs: no acknowledged write is lost, no partial file remains, and writes resume
 * when space is freed.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { Ingester } from "../../core/ingest/ingester/ingester.ts";
import { IngesterLifecycle } from "../../core/ingest/ingester/lifecycle.ts";
import { DEFAULT_INGESTER } from "../../core/ingest/ingester/settings.ts";
import { IngesterSource } from "../../core/ingest/ingester/source.ts";
import { utf8 } from "../../core/lib/bytes/text.ts";
import { portableCodecs } from "../../core/lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../core/lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../core/model/default-limits.ts";
import { Unavailable } from "../../core/model/errors.ts";
import { DAY_MS, type Schema } from "../../core/model/schema.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import type { Logger } from "../../core/ports/logger.ts";
import { NOOP_METER } from "../../core/ports/meter.ts";
import type { WalFile } from "../../core/ports/wal-disk.ts";
import { SimClock } from "../../core/sim/clock.ts";
import { Random } from "../../core/sim/random.ts";
import { Bucket } from "../../core/storage/store/bucket.ts";
import { LocalWalDisk } from "./log-disk.ts";
import { DiskObjectStore } from "./object-store.ts";

const DISK_BYTES = 2 << 20;
const START = 1_700_000_000_000_000_000n;
const random = new Random(11);

/** The mount point of a 2 MiB tmpfs, or the reason why mounting failed. */
const mounted = mount();
const skipWithoutTmpfs = mounted.root === undefined ? { skip: mounted.reason } : {};

function mount(): { root?: string; reason: string } {
  const root = mkdtempSync(join(tmpdir(), "lokits-full-"));
  try {
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${DISK_BYTES}`, "tmpfs", root], {
      stdio: "pipe",
    });
    return { root, reason: "" };
  } catch (error) {
    rmSync(root, { recursive: true });
    return { reason: `a tmpfs cannot be mounted: ${String(error).split("\n")[0]}` };
  }
}

after(() => {
  if (mounted.root === undefined) return;
  // Unmount lazily, because WAL files may still be open after a simulated crash.
  execFileSync("umount", ["-l", mounted.root]);
  rmSync(mounted.root, { recursive: true });
});

/** An empty data directory on the tmpfs, plus a ballast file that uses up free space on demand. */
class SmallDisk {
  readonly folder: string;
  readonly #ballast: string;

  constructor() {
    const root = mounted.root!;
    for (const name of readdirSync(root)) rmSync(join(root, name), { recursive: true });
    this.folder = join(root, "data");
    this.#ballast = join(root, "ballast");
    mkdirSync(this.folder);
  }

  get freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.folder);
    return Number(bavail) * Number(bsize);
  }

  /** Fills the disk until `left` bytes remain. */
  fill(left = 0): void {
    rmSync(this.#ballast, { force: true });
    writeFileSync(this.#ballast, new Uint8Array(this.freeBytes - left));
  }

  free(): void {
    rmSync(this.#ballast);
  }

  files(): string[] {
    const all = readdirSync(this.folder, { recursive: true, withFileTypes: true });
    return all.filter((item) => item.isFile()).map(({ name }) => name);
  }
}

function isDiskFullError(error: unknown): boolean {
  return error instanceof Unavailable && error.message.includes("ENOSPC");
}

test(
  "a put on a full disk fails, keeps the old object and leaves no partial file",
  skipWithoutTmpfs,
  async () => {
    const disk = new SmallDisk();
    const store = new DiskObjectStore(disk.folder);
    const old = random.bytes(1000);
    await store.put("chunks/a", old);
    for (const left of [0, 4096, 100_000]) {
      disk.fill(left);
      await assert.rejects(store.put("chunks/a", random.bytes(200_000)), isDiskFullError);
      await assert.rejects(store.put("chunks/b", random.bytes(200_000)), isDiskFullError);
      await assert.rejects(
        store.put("chunks/c", random.bytes(200_000), { ifAbsent: true }),
        isDiskFullError,
      );
      assert.deepEqual(await store.get("chunks/a"), old);
      assert.equal(await store.get("chunks/b"), undefined);
      assert.deepEqual(disk.files(), ["a"]);
      // The failed puts use no space. A tmpfs counts free space in whole pages of 4096 bytes.
      assert.equal(disk.freeBytes, left - (left % 4096));
    }
    disk.free();
    assert.equal(await store.put("chunks/b", random.bytes(200_000)), true);
    assert.deepEqual(disk.files().sort(), ["a", "b"]);
  },
);

test("objects can be read and removed on a full disk", skipWithoutTmpfs, async () => {
  const disk = new SmallDisk();
  const store = new DiskObjectStore(disk.folder);
  const bytes = random.bytes(100_000);
  await store.put("a/1", bytes);
  await store.put("a/2", bytes);
  disk.fill();
  assert.deepEqual(await store.get("a/1"), bytes);
  assert.equal((await Array.fromAsync(store.list("a/"))).length, 2);
  await store.delete("a/1");
  assert.equal(await store.put("a/3", bytes), true);
});

const SCHEMA: Schema = [
  {
    fromMs: 0,
    schema: "v13",
    store: "tsdb",
    objectStore: "filesystem",
    indexPrefix: "index_",
    tableMs: DAY_MS,
  },
];
const limits = {
  forTenant: () => ({
    ...DEFAULT_LIMITS,
    ingestionRateBytes: 1e9,
    ingestionBurstBytes: 1e9,
    perStreamRateLimit: 1e9,
    perStreamRateLimitBurst: 1e9,
  }),
};

/** An ingester with its WAL and its bucket on the small disk. */
class IngesterProcess {
  readonly ingester: Ingester;
  readonly lifecycle: IngesterLifecycle;
  readonly acknowledged: string[];
  readonly #clock = new SimClock(START);
  readonly #openFiles: WalFile[] = [];
  readonly #failedToFreeSpace = Promise.withResolvers<void>();

  constructor(disk: SmallDisk, acknowledged: string[] = []) {
    const logger: Logger = {
      log: (_level, message) => {
        if (message === "failed to free disk space for the WAL") this.#failedToFreeSpace.resolve();
      },
    };
    const deps = { codecs: portableCodecs, clock: this.#clock, limits, logger };
    const objects = new DiskObjectStore(join(disk.folder, "bucket"));
    const bucket = new Bucket({
      ...deps,
      objects,
      schema: SCHEMA,
      form: "filesystem",
      indexPrefix: "index/",
      uploader: "u",
    });
    this.acknowledged = acknowledged;
    const settings = { ...DEFAULT_INGESTER, chunkTargetSize: 1 << 30 };
    this.ingester = new Ingester({ ...deps, settings, schema: SCHEMA, meter: NOOP_METER });
    const wal = new LocalWalDisk(join(disk.folder, "wal"));
    // Record every file that the WAL opens, so that `crash` can close it.
    const { append } = wal;
    wal.append = async (path) => {
      const file = await append.call(wal, path);
      this.#openFiles.push(file);
      return file;
    };
    this.lifecycle = new IngesterLifecycle(this.ingester, bucket, wal);
  }

  /**
   * The first rejected push starts a flush in the background, which would outlive `crash` and use
   * any space that the test frees. No other flush follows, because the clock stands still.
   */
  waitForFailedFlush(): Promise<void> {
    return this.#failedToFreeSpace.promise;
  }

  /** Simulates a crash by only closing the open files. */
  async crash(): Promise<void> {
    for (const file of this.#openFiles) await file.close().catch(() => {});
  }

  // Pushes one line with 20,000 random letters and digits, and records it once it is acknowledged.
  async push(number: number): Promise<void> {
    const line = `${number} ${[...random.bytes(20_000)].map((byte) => (byte % 36).toString(36)).join("")}`;
    const labels = createLabels({ app: "a" });
    const rows = {
      rows: 1,
      times: BigInt64Array.of(START + BigInt(number)),
      text: utf8(line),
      starts: Uint32Array.of(0),
      ends: Uint32Array.of(line.length),
    };
    await this.ingester.push(SINGLE_TENANT, [{ labels, labelText: printLabels(labels), rows }]);
    this.acknowledged.push(line);
  }

  /** Pushes numbered lines until the disk is full, and returns the next unused number. */
  async pushUntilFull(from: number): Promise<number> {
    for (let number = from; ; number++) {
      try {
        await this.push(number);
      } catch (error) {
        assert.ok(isDiskFullError(error), String(error));
        return number + 1;
      }
      assert.ok(number < from + 1000, "the disk never fills");
    }
  }

  /** Returns all lines that the ingester holds in memory. */
  async lines(): Promise<Set<string>> {
    const found = new Set<string>();
    const source = new IngesterSource(this.ingester);
    const select = { tenant: SINGLE_TENANT, matchers: [], from: START, through: START + 10n ** 9n };
    for (const { spans } of await source.streams(select)) {
      for (const span of spans) {
        for (const handle of await span.open()) {
          const { rows, text, starts, ends } = await handle.read();
          for (let row = 0; row < rows; row++) {
            found.add(new TextDecoder().decode(text.subarray(starts[row], ends[row])));
          }
        }
      }
    }
    return found;
  }

  async assertNoLoss(): Promise<void> {
    const found = await this.lines();
    const lost = this.acknowledged.filter((line) => !found.has(line));
    assert.equal(lost.length, 0, `${lost.length} of ${this.acknowledged.length} lines lost`);
  }
}

test(
  "a full WAL disk rejects pushes and loses no acknowledged line",
  skipWithoutTmpfs,
  async () => {
    const disk = new SmallDisk();
    const first = new IngesterProcess(disk);
    await first.lifecycle.start();
    disk.fill(500_000);
    let next = await first.pushUntilFull(0);
    // The 500 kB of free space must have held at least ten lines of 20 kB.
    assert.ok(next > 10);
    await assert.rejects(first.push(next++), isDiskFullError);
    await first.waitForFailedFlush();
    // After a crash, the next process starts on the full disk and serves reads.
    await first.crash();
    disk.fill();
    const second = new IngesterProcess(disk, first.acknowledged);
    await second.lifecycle.start();
    assert.equal(second.lifecycle.phase.name, "running");
    await second.assertNoLoss();
    await assert.rejects(second.push(next++), isDiskFullError);
    await second.waitForFailedFlush();
    await second.assertNoLoss();
    // Once space is freed, pushes resume without a restart.
    disk.free();
    await second.push(next++);
    await second.push(next++);
    await second.crash();
    const third = new IngesterProcess(disk, second.acknowledged);
    await third.lifecycle.start();
    await third.assertNoLoss();
    await third.lifecycle.stop({ flush: false });
  },
);

test(
  "a full disk under the bucket keeps lines in memory until they can be stored",
  skipWithoutTmpfs,
  async () => {
    const disk = new SmallDisk();
    const process = new IngesterProcess(disk);
    await process.lifecycle.start();
    for (let number = 0; number < 20; number++) await process.push(number);
    disk.fill();
    await assert.rejects(process.lifecycle.flusher.sweep({ force: true }), isDiskFullError);
    await process.assertNoLoss();
    assert.deepEqual(
      disk.files().filter((name) => name.endsWith(".partial")),
      [],
    );
    disk.free();
    await process.lifecycle.flusher.sweep({ force: true });
    assert.ok(disk.files().some((name) => name.endsWith(".tsdb.gz")));
    await process.lifecycle.stop({ flush: true });
  },
);
