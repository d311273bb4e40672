/** Where `ingest` puts entries: a server's push API, or chunks of a bucket written here and now. */

import type { Block } from "../../core/model/block.ts";
import type { Labels } from "../../core/model/labels.ts";
import { literalTenant, SINGLE_TENANT } from "../../core/model/tenant.ts";
import { Client } from "../client/client.ts";
import type { Flags } from "../common/flags.ts";
import { runtime } from "../wire/runtime.ts";
import { writableBuckets } from "../wire/storage/bucket.ts";
import { stderrJournal } from "../wire/telemetry/journal.ts";
import { ChunkWriter, type ChunkWriterParts } from "./chunks.ts";
import type { Batch } from "./lines.ts";
import { LineSorter } from "./sort.ts";

export interface Sink {
  /** Resolves when the entries are acknowledged, or held by whoever `close` makes write them. */
  send(batch: Batch): Promise<void>;
  close(): Promise<void>;
  /** After a failure saves what can be saved, and says what became of the lines that were taken. */
  abandon(): Promise<string>;
}

export class ServerSink implements Sink {
  readonly #client: Client;

  constructor(flags: Flags) {
    this.#client = new Client(flags);
  }

  async send({ streams }: Batch): Promise<void> {
    const body = {
      streams: streams.map(({ labels, entries }) => ({
        stream: Object.fromEntries(labels),
        values: entries.map(({ time, line }) => [String(time), line]),
      })),
    };
    const headers = { "Content-Type": "application/json" };
    await this.#client.send("/loki/api/v1/push", {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    });
  }

  async close(): Promise<void> {}

  async abandon(): Promise<string> {
    return "what the server took before is stored";
  }
}

export class StoreSink implements Sink {
  readonly #sorter: LineSorter;
  readonly #chunks: ChunkWriter;
  readonly #parts: ChunkWriterParts;
  readonly #store: string;

  static async open(place: {
    store: string;
    config: string | undefined;
    tenant: string | undefined;
  }): Promise<StoreSink> {
    const journal = stderrJournal("warn");
    const { buckets, schema } = await writableBuckets({ ...place, journal });
    const tenant = place.tenant === undefined ? SINGLE_TENANT : literalTenant(place.tenant);
    const { codecs } = runtime;
    return new StoreSink({ sink: buckets, schema, codecs, tenant }, place.store);
  }

  private constructor(parts: ChunkWriterParts, store: string) {
    this.#parts = parts;
    this.#chunks = new ChunkWriter(parts);
    this.#sorter = new LineSorter(this.#chunks);
    this.#store = store;
  }

  /** For another tenant of the same bucket. */
  of(tenant: string): StoreSink {
    return new StoreSink({ ...this.#parts, tenant: literalTenant(tenant) }, this.#store);
  }

  /** The rows are the sink's from now on. */
  add(labels: Labels, rows: Block): Promise<void> {
    return this.#sorter.add(labels, rows);
  }

  send(batch: Batch): Promise<void> {
    return this.#sorter.send(batch);
  }

  close(): Promise<void> {
    return this.#sorter.close();
  }

  async abandon(): Promise<string> {
    const { chunks, isIndexed } = await this.#chunks.salvage();
    if (chunks === 0) return "no chunk is left without an index";
    if (isIndexed) return `the ${chunks} chunks that were stored before are in the index`;
    return `${chunks} chunks are stored that no index names: lokits compact rebuild --replace --store ${this.#store} takes them up`;
  }
}
