/**
 * A test environment for the compactor: an in-memory bucket, a simulated clock and inspection
 * helpers.
 */

import { crc32c } from "../../../lib/bytes/crc32c.ts";
import { ByteWriter } from "../../../lib/bytes/writer.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { createLabels, labelValue, printLabels } from "../../../lib/labels/labels.ts";
import { blockOf } from "../../../logql/stages/testing/blocks.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import type { DeleteRequest } from "../../../model/delete-request.ts";
import type { Labels } from "../../../model/labels.ts";
import type { Limits } from "../../../model/limits.ts";
import { DAY_MS, type Schema } from "../../../model/schema.ts";
import type { Tenant } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import { type Codecs, ENCODINGS } from "../../../ports/codecs.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { SimClock } from "../../../sim/clock.ts";
import { Random } from "../../../sim/random.ts";
import { SimScratchDisk } from "../../../sim/scratch-disk.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { encodeChunk } from "../../chunk/builder.ts";
import { readBlock, readTable } from "../../chunk/decode.ts";
import { type ChunkName, parseChunkKey } from "../../chunk/keys.ts";
import { encodeObject, openObject } from "../../chunk/object.ts";
import { BucketDeleteRequests } from "../../deletes/bucket-request-store.ts";
import { Bucket, type SegmentSettings } from "../../store/bucket.ts";
import { isGzip, openIndexFile } from "../../store/index/stored-index.ts";
import { TENANT_LABEL } from "../../tsdb/table.ts";
import { MARKS_PREFIX, parseKeyTimestamp } from "../keys.ts";
import { decodeMarks, formatChunkName } from "../marks.ts";
import type { PassOptions } from "../pass.ts";
import type { RetentionSettings } from "../retention.ts";

/** An arbitrary day: 2023-10-28T00:00:00Z. */
export const DAY_0 = 19_658 * DAY_MS;
export const HOUR_MS = 3_600_000;
const BLOCK_ROWS = 4000;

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

/** Compression is skipped for speed, because crash tests write thousands of objects. */
const CODECS: Codecs = {
  compress: (_, bytes) => bytes.slice(),
  decompress: (_, bytes) => bytes,
  gzip: () => {
    const all = new ByteWriter();
    return { write: async (piece) => all.raw(piece), finish: async () => all.take() };
  },
};

export interface Line {
  readonly timeMs: number;
  readonly line: string;
  readonly metadata?: Labels;
}

export class CompactorTestEnv {
  readonly clock: SimClock;
  readonly objects: MemoryObjectStore;
  readonly requests: BucketDeleteRequests;
  readonly #limits = new Map<string, Partial<Limits>>();
  #uploads = 0;

  constructor(options: { nowMs: number; objects?: MemoryObjectStore }) {
    this.clock = new SimClock(msToNs(options.nowMs));
    this.objects = options.objects ?? new MemoryObjectStore({ nowMs: () => this.clock.nowMs() });
    this.requests = new BucketDeleteRequests({
      objects: this.objects,
      clock: this.clock,
      logger: NOOP_LOGGER,
    });
  }

  setLimits(tenant: string, limits: Partial<Limits>): this {
    this.#limits.set(tenant, limits);
    return this;
  }

  /** Stores chunks of one stream each and an index file that names them, as an ingester does. */
  async storeChunks(
    chunks: readonly { tenant: string; labels: Record<string, string>; lines: readonly Line[] }[],
    bucket = this.openBucket(`up-${this.#uploads++}`),
  ): Promise<void> {
    for (const { tenant, labels, lines } of chunks) {
      const set = createLabels(labels);
      const entries = lines.map(({ timeMs, ...rest }) => ({ time: msToNs(timeMs), ...rest }));
      const blocks = Array.from({ length: Math.ceil(entries.length / BLOCK_ROWS) }, (_, block) =>
        blockOf(entries.slice(block * BLOCK_ROWS, (block + 1) * BLOCK_ROWS)),
      );
      const chunk = await encodeChunk(blocks, {
        format: 4,
        encoding: ENCODINGS.none,
        codecs: CODECS,
      });
      const fromMs = lines[0]!.timeMs;
      const throughMs = lines.at(-1)!.timeMs;
      const stream = { tenant: tenant as Tenant, labels: set, fingerprint: fingerprint(set) };
      const object = encodeObject({ ...stream, fromMs, throughMs, chunk });
      const bytes = lines.reduce((sum, { line }) => sum + line.length, 0);
      const ref = {
        fromMs,
        throughMs,
        checksum: crc32c(object),
        kb: Math.round(bytes / 1024),
        entries: lines.length,
      };
      await bucket.put({ ...stream, ref, object });
    }
    await bucket.uploadIndex();
  }

  /** Adds a delete request created at the current time. */
  async requestDelete(
    request: Pick<DeleteRequest, "id" | "query" | "startMs" | "endMs"> & { tenant: string },
  ): Promise<void> {
    await this.requests.add([
      {
        ...request,
        tenant: request.tenant as Tenant,
        part: 0,
        createdMs: this.clock.nowMs(),
        status: "received",
      },
    ]);
  }

  /** Returns the options for a pass over this bucket. `store` may be a wrapper around it. */
  passOptions(
    settings: Partial<RetentionSettings> = {},
    { store = this.objects, ...overrides }: Partial<PassOptions> & { store?: ObjectStore } = {},
  ): PassOptions {
    const chunks = this.openBucket("compactor").chunks.withStore(store);
    return {
      locations: [
        {
          store,
          prefix: "index/",
          objects: store,
          chunks,
          readsTable: (name) => name.startsWith("index_"),
        },
      ],
      schema: SCHEMA,
      codecs: CODECS,
      clock: this.clock,
      logger: NOOP_LOGGER,
      meter: NOOP_METER,
      random: new Random(7),
      scratchDisk: new SimScratchDisk(64),
      tenantLimits: {
        forTenant: (tenant) => ({ ...DEFAULT_LIMITS, ...this.#limits.get(tenant) }),
        overridden: () => this.#limits.keys() as Iterable<Tenant>,
      },
      tableSelection: { skipLatestTables: 0, maxTables: 0, parallelism: 1 },
      retention: {
        enabled: true,
        sizeBytes: 0,
        confirmed: false,
        tableTimeoutMs: 0,
        ...settings,
      },
      deletes: {
        requests: this.requests,
        settings: { cancelPeriodMs: 24 * HOUR_MS, batchSize: 70 },
      },
      sweepSettings: { delayMs: 0, workers: 4 },
      ...overrides,
    };
  }

  /**
   * Returns each distinct indexed line as `tenant {labels} time line`. Throws if a chunk is
   * missing.
   */
  async indexedLines(): Promise<string[]> {
    const lines = new Set<string>();
    for (const { name, key } of await this.indexedChunks()) {
      const bytes = await this.objects.get(key);
      if (bytes === undefined) throw new Error(`an index names ${key}, which is not there`);
      const { labels, chunk } = openObject(bytes);
      const table = readTable(chunk);
      for (const meta of table.blocks) {
        const block = readBlock(chunk, table, meta, [], CODECS);
        for (let row = 0; row < block.rows; row++) {
          const text = new TextDecoder().decode(
            block.text.subarray(block.starts[row], block.ends[row]),
          );
          const timeMs = Number(block.times[row]! / 1_000_000n);
          lines.add(`${name.tenant} ${printLabels(labels)} ${timeMs} ${text}`);
        }
      }
    }
    return [...lines].sort();
  }

  /** Returns a log source with its own index cache, like that of a separate server. */
  openSource(): Bucket["source"] {
    return this.openBucket("querier").source;
  }

  /** Returns each distinct chunk that the index references. */
  async indexedChunks(): Promise<{ name: ChunkName; key: string }[]> {
    const found = new Map<string, ChunkName>();
    for await (const { key } of this.objects.list("index/")) {
      const stored = (await this.objects.get(key))!;
      const reader = await openIndexFile({ key }, stored, isGzip(stored) ? portableCodecs : CODECS);
      // A tenant's file is `index/<table>/<tenant>/<file>`. A multi-tenant file has no tenant
      // folder, so `fileName` is undefined and a label names the tenant.
      const [, , folder, fileName] = key.split("/");
      for (const { labels, fingerprint, chunks } of reader.wholeSeries()) {
        const tenant = fileName === undefined ? labelValue(labels, TENANT_LABEL) : folder!;
        for (const ref of chunks)
          found.set(formatChunkName({ tenant, fingerprint, ...ref }), {
            tenant,
            fingerprint,
            ...ref,
          });
      }
    }
    return [...found].map(([key, name]) => ({ key, name }));
  }

  /**
   * Returns the leaked chunks, which are neither indexed nor marked for deletion. Marks written
   * before `markedBeforeMs` are ignored.
   */
  async leakedChunks(options: { markedBeforeMs?: number } = {}): Promise<string[]> {
    const referenced = new Set((await this.indexedChunks()).map(({ key }) => key));
    for await (const { key } of this.objects.list(MARKS_PREFIX)) {
      if (parseKeyTimestamp(MARKS_PREFIX, key)! < (options.markedBeforeMs ?? 0)) continue;
      for (const name of decodeMarks((await this.objects.get(key))!))
        referenced.add(formatChunkName(name));
    }
    return (await this.chunkKeys()).filter((key) => !referenced.has(key));
  }

  async chunkKeys(): Promise<string[]> {
    const keys: string[] = [];
    for await (const { key } of this.objects.list("")) {
      if (parseChunkKey(key) !== undefined) keys.push(key);
    }
    return keys;
  }

  openBucket(uploader: string, segments: SegmentSettings = {}): Bucket {
    return new Bucket({
      objects: this.objects,
      codecs: CODECS,
      clock: this.clock,
      logger: NOOP_LOGGER,
      limits: { forTenant: () => DEFAULT_LIMITS },
      schema: SCHEMA,
      form: "plain",
      indexPrefix: "index/",
      uploader,
      segments,
    });
  }
}
