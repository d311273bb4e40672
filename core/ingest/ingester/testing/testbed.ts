/** An ingester with a WAL, an identity file, an index of its parts and a store, all simulated. */

import assert from "node:assert/strict";
import { CODECS } from "../../../../fixtures/machine.ts";
import { pushStream, type RowTuple, toRowTuples } from "../../../../fixtures/push/rows.ts";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { checkTenant } from "../../../model/tenant.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import { Querier } from "../../../query/engine/querier.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SimDisk } from "../../../sim/disk.ts";
import type { Fault } from "../../../sim/faults.ts";
import { SIM_SCHEMA } from "../../../sim/schema.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import type { OffloadIndexing } from "../../../storage/part/part-index.ts";
import { Bucket } from "../../../storage/store/bucket.ts";
import { decodeEncodedBlock } from "../../../storage/store/open-span.ts";
import { IdentityFile } from "../../../storage/wal/identity-file.ts";
import { Ingester } from "../ingester.ts";
import { IngesterLifecycle } from "../lifecycle.ts";
import { DEFAULT_INGESTER, type IngesterSettings } from "../settings.ts";
import { IngesterSource } from "../source.ts";

export const START = new SimClock().now();
export const SECOND = 1_000_000_000n;
const LIMITS = { ...DEFAULT_LIMITS, maxEntriesLimitPerQuery: 0, allowStructuredMetadata: true };

export class Testbed {
  readonly objects = new MemoryObjectStore();
  readonly disk: SimDisk;
  clock = new SimClock(START + 3600n * SECOND);
  ingester!: Ingester;
  lifecycle!: IngesterLifecycle;
  /** The number of lines that queries have taken from indexes. */
  indexedLines = 0;
  /** The number of lines that they have decompressed from stored chunks. */
  storedLines = 0;
  offloadIndexing: OffloadIndexing | undefined;
  #querier!: Querier;
  readonly #settings: IngesterSettings;

  constructor(disk = new SimDisk(), settings: Partial<IngesterSettings> = {}) {
    this.disk = disk;
    this.#settings = { ...DEFAULT_INGESTER, chunkEncoding: "snappy", ...settings };
  }

  async start(): Promise<this> {
    const { clock, disk, objects } = this;
    const limits = { forTenant: () => LIMITS };
    const deps = { schema: SIM_SCHEMA, limits, codecs: CODECS, clock, logger: NOOP_LOGGER };
    const location = { objects, form: "plain", indexPrefix: "index/" } as const;
    const bucket = new Bucket({ ...deps, ...location, uploader: `u-${clock.now()}` });
    const identity = new IdentityFile(disk, NOOP_LOGGER);
    await identity.load();
    const indexMemory = new MemoryBudget().holder("live_segments");
    this.ingester = new Ingester({
      ...deps,
      settings: this.#settings,
      meter: NOOP_METER,
      indexMemory,
      offloadIndexing: this.offloadIndexing,
    });
    this.lifecycle = new IngesterLifecycle(this.ingester, bucket, disk, identity);
    const sources = [new IngesterSource(this.ingester), bucket.source];
    this.#querier = new Querier({ sources, limits, clock });
    await this.lifecycle.start();
    await this.wait(0);
    return this;
  }

  /** With a new clock, the timers of the old ingester never fire. */
  async restart(failure: "process" | "power" = "power", faults: Fault[] = []): Promise<void> {
    await this.wait(0);
    this.disk.faults.clear();
    this.disk.crash(failure);
    for (const fault of faults) this.disk.faults.add(fault);
    this.clock = new SimClock(this.clock.now() + SECOND);
    await this.start();
  }

  /** Lets the background work end after each second. */
  async wait(seconds: number): Promise<void> {
    for (let second = 0; second <= seconds; second++) {
      if (second > 0) await this.clock.advance(1000);
      await new Promise((resolve) => setTimeout(resolve));
    }
  }

  push(tenant: string, app: string, rows: readonly RowTuple[]): Promise<void> {
    return this.ingester.push(checkTenant(tenant), [pushStream({ app }, rows)]);
  }

  /** Makes a part of the buffer, and indexes all parts. */
  async index(): Promise<void> {
    const { ingester } = this;
    await ingester.seal();
    for (const tenant of ingester.tenants()) ingester.indexer!.noteQuery(tenant);
    await ingester.indexer!.update();
  }

  /** Returns the sorted lines of a log query, or the sum of a metric query over windows of an hour. */
  async query(tenant: string, query = '{app=~".+"}'): Promise<string[] | number> {
    const range = { start: START, end: START + 3600n * SECOND, stepMs: 3_600_000, interval: 0n };
    const request = { kind: "range", query, ...range, limit: 1e5, direction: "forward" } as const;
    const controller = new AbortController();
    const { result, warnings, stats } = await this.#querier
      .prepare([checkTenant(tenant)], request)
      .run(controller.signal)
      .finally(() => controller.abort());
    assert.deepEqual(warnings, []);
    this.indexedLines += stats.scan.indexedLines;
    this.storedLines += stats.scan.decompressedLines;
    if (result.kind === "matrix")
      return result.series.flatMap(({ values }) => [...values]).reduce((a, b) => a + b, 0);
    assert.ok(result.kind === "streams");
    return result.streams.flatMap(({ entries }) => entries.map(({ line }) => line)).sort();
  }

  async readFiles(folder = ""): Promise<Map<string, Uint8Array>> {
    const files = new Map<string, Uint8Array>();
    for (const name of await this.disk.list(folder)) {
      const path = folder + (folder && "/") + name;
      const size = await this.disk.size(path);
      if (size > 0) files.set(path, await this.disk.read(path, 0, size));
      else for (const file of await this.readFiles(path)) files.set(...file);
    }
    return files;
  }
}

/** Returns each chunk of an ingester with its rows, in the order of the streams. */
export async function readChunks(ingester: Ingester) {
  const found = [];
  for (const instance of ingester.instances()) {
    for (const { labels, labelText, chunks } of instance.streams()) {
      for (const chunk of chunks) {
        const [blocks] = await ingester.lines.readChunks([chunk], new Pacer(new SimClock()));
        const decoded = blocks!.map(decodeEncodedBlock);
        const rows = decoded.flatMap((rows) => toRowTuples({ labels, labelText, rows }));
        found.push({ chunk, labelText, rows });
      }
    }
  }
  return found;
}
