/**
 * Sinks are the destinations of `lokits ingest`. This file has their interface, and the sink that
 * writes chunks directly to a bucket.
 */

import { createLabels, labelsKey } from "../../../core/lib/labels/labels.ts";
import type { Block, Entry } from "../../../core/model/block.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { getChunkFormat, periodAt } from "../../../core/model/schema.ts";
import { literalTenant, SINGLE_TENANT } from "../../../core/model/tenant.ts";
import { nsToMs } from "../../../core/model/time.ts";
import { stderrLogger } from "../../platform/logger.ts";
import { runtime } from "../../platform/runtime.ts";
import { openWritableBuckets } from "../open-buckets.ts";
import { ChunkWriter, type ChunkWriterDeps } from "./chunk-writer.ts";
import type { DistinctEntries } from "./distinct-entries.ts";
import type { Batch } from "./line-reader.ts";
import { LineSorter } from "./line-sorter.ts";

/** Older chunk formats cannot store structured metadata. */
const FIRST_FORMAT_WITH_METADATA = 4;

export interface Sink {
  /** Resolves when the entries are acknowledged or buffered; `close` writes the buffer. */
  send(batch: Batch): Promise<void>;
  /** Delivers buffered entries while the input is still open. */
  flush?(): Promise<void>;
  close(): Promise<void>;
  /** Salvages what it can after a failure, and returns a message about what was stored. */
  abandon(): Promise<string>;
}

/**
 * Handles destinations that cannot store structured metadata. It warns once, and either drops the
 * metadata or turns it into stream labels.
 */
export class MetadataFallback {
  isUsed = false;
  readonly #keepsAsLabels: boolean;

  /**
   * With `isExport`, the input is a JSON export, whose metadata becomes stream labels. For a plain
   * log, the metadata was derived from the line's text, so it can be dropped without loss.
   */
  constructor({ isExport }: { isExport: boolean }) {
    this.#keepsAsLabels = isExport;
  }

  /** Returns the batch without metadata on the entries that `isNeeded` selects. */
  apply({ streams }: Batch, isNeeded: (entry: Entry) => boolean = () => true): Batch {
    const needsFallback = (entry: Entry) => entry.metadata.length > 0 && isNeeded(entry);
    if (!streams.some(({ entries }) => entries.some(needsFallback))) return { streams };
    if (!this.isUsed)
      console.error(
        `warning: the destination does not store structured metadata, so ${this.#keepsAsLabels ? "it becomes stream labels" : "labels found in the lines are left out"}`,
      );
    this.isUsed = true;
    const regrouped = new Map<string, { labels: Labels; entries: Entry[] }>();
    for (const stream of streams) {
      for (const entry of stream.entries) {
        const isMoved = needsFallback(entry);
        const labels =
          isMoved && this.#keepsAsLabels
            ? // Stream labels come last, so they win over metadata of the same name.
              createLabels(new Map([...entry.metadata, ...stream.labels]))
            : stream.labels;
        const key = labelsKey(labels);
        if (!regrouped.has(key)) regrouped.set(key, { labels, entries: [] });
        regrouped.get(key)!.entries.push(isMoved ? { ...entry, metadata: [] } : entry);
      }
    }
    return { streams: [...regrouped.values()] };
  }
}

/** Sorts entries and writes them to a bucket as chunks. */
export class StoreSink implements Sink {
  readonly #sorter: LineSorter;
  readonly #chunkWriter: ChunkWriter;
  readonly #deps: ChunkWriterDeps;
  readonly #storeAddress: string;
  readonly #fallback: MetadataFallback;

  static async open(options: {
    store: string;
    config: string | undefined;
    tenant: string | undefined;
    isExport?: boolean;
    distinct?: DistinctEntries;
  }): Promise<StoreSink> {
    const logger = stderrLogger("warn");
    const { buckets, schema } = await openWritableBuckets({ ...options, logger });
    const tenant = options.tenant === undefined ? SINGLE_TENANT : literalTenant(options.tenant);
    const { codecs } = runtime;
    return new StoreSink(
      { sink: buckets, schema, codecs, tenant },
      options.store,
      options.isExport,
      options.distinct,
    );
  }

  private constructor(
    deps: ChunkWriterDeps,
    store: string,
    isExport = false,
    distinct?: DistinctEntries,
  ) {
    this.#fallback = new MetadataFallback({ isExport });
    this.#deps = deps;
    this.#chunkWriter = new ChunkWriter(deps);
    this.#sorter = new LineSorter(this.#chunkWriter, { distinct });
    this.#storeAddress = store;
  }

  /** Returns a sink for another tenant of the same bucket. */
  forTenant(tenant: string): StoreSink {
    return new StoreSink({ ...this.#deps, tenant: literalTenant(tenant) }, this.#storeAddress);
  }

  /** Adds rows to a stream. The caller must not modify them afterwards. */
  add(labels: Labels, rows: Block): Promise<void> {
    return this.#sorter.add(labels, rows);
  }

  send(batch: Batch): Promise<void> {
    const cannotStoreMetadata = ({ time }: Entry) =>
      getChunkFormat(periodAt(this.#deps.schema, nsToMs(time))) < FIRST_FORMAT_WITH_METADATA;
    return this.#sorter.send(this.#fallback.apply(batch, cannotStoreMetadata));
  }

  close(): Promise<void> {
    return this.#sorter.close();
  }

  async abandon(): Promise<string> {
    const { chunks, isIndexed } = await this.#chunkWriter.salvage();
    if (chunks === 0) return "no chunk is left without an index";
    if (isIndexed) return `the ${chunks} chunks that were stored before are in the index`;
    return `${chunks} chunks are stored but not indexed: lokits compact rebuild --replace --store ${this.#storeAddress} indexes them`;
  }
}
