/** Pushes entries to a server, each stream in time order: a server rejects lines far behind the newest of their stream. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Block, Entry, StreamId } from "../../../core/model/block.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { Client } from "../../client/client.ts";
import type { DistinctEntries } from "../../stores/import/distinct.ts";
import type { Batch } from "../../stores/import/line-reader.ts";
import { entryAt } from "../../stores/import/rows.ts";
import { MetadataFallback, type Sink } from "../../stores/import/sinks.ts";
import { LineSorter, type SortedWriter } from "../../stores/import/sort.ts";
import type { Flags } from "../../terminal/flags.ts";
import { Progress } from "../../terminal/progress.ts";

/** With its JSON escapes a request usually stays below the 1 MiB that proxies allow by default. */
const REQUEST_BYTES = 600 << 10;
const ENTRY_BYTES = 32;
/** A rate-limited request is repeated for a minute. */
const RATE_TRIES = 120;
const RATE_WAIT_MS = 500;

export class ServerSink implements Sink {
  readonly #writer: PushWriter;
  readonly #distinct: DistinctEntries;
  #sorter: LineSorter | undefined;

  constructor(flags: Flags, distinct: DistinctEntries) {
    this.#distinct = distinct;
    this.#writer = new PushWriter(flags);
  }

  async send(batch: Batch): Promise<void> {
    this.#sorter ??= new LineSorter(this.#writer, { isStrict: true, distinct: this.#distinct });
    await this.#sorter.send(batch);
  }

  async flush(): Promise<void> {
    const sorter = this.#sorter;
    this.#sorter = undefined;
    await sorter?.close();
  }

  close(): Promise<void> {
    return this.flush();
  }

  async abandon(): Promise<string> {
    return this.#writer.report();
  }
}

class PushWriter implements SortedWriter {
  readonly #client: Client;
  readonly #progress: Progress;
  readonly #fallback: MetadataFallback;
  readonly #rateTries: number;
  readonly #pending = new Map<Labels, Entry[]>();
  #bytes = 0;
  #lines = 0;
  #acknowledged = 0;
  #lastError = "";

  constructor(flags: Flags) {
    this.#fallback = new MetadataFallback({ isExport: flags.on("from-json") });
    this.#client = new Client(flags);
    this.#progress = new Progress("send", { quiet: flags.on("quiet") });
    this.#rateTries = flags.text("retries") === undefined ? RATE_TRIES : 0;
  }

  async write({ labels }: StreamId, block: Block): Promise<void> {
    for (let row = 0; row < block.rows; row++) {
      const entry = entryAt(block, row);
      if (!this.#pending.has(labels)) {
        this.#pending.set(labels, []);
        this.#bytes += labelBytes(labels);
      }
      this.#pending.get(labels)!.push(entry);
      this.#lines++;
      this.#bytes +=
        ENTRY_BYTES + block.ends[row]! - block.starts[row]! + labelBytes(entry.metadata);
      if (this.#bytes >= REQUEST_BYTES) await this.flush();
    }
  }

  async flush(): Promise<void> {
    if (this.#lines === 0) return;
    const batch = {
      streams: Array.from(this.#pending, ([labels, entries]) => ({ labels, entries })),
    };
    try {
      await this.#push(this.#fallback.isUsed ? this.#fallback.apply(batch) : batch);
    } catch (error) {
      if (this.#fallback.isUsed || !/structured metadata.*disallowed/s.test(this.#lastError))
        throw error;
      await this.#push(this.#fallback.apply(batch));
    }
    this.#progress.add({ bytes: this.#bytes, lines: this.#lines, total: 0 });
    this.#acknowledged += this.#lines;
    this.#pending.clear();
    this.#bytes = 0;
    this.#lines = 0;
  }

  async close(): Promise<void> {
    await this.flush();
    this.#progress.done();
  }

  report(): string {
    const failed = this.#lines === 0 ? "" : ` and may have stored part of the next ${this.#lines}`;
    const remedy = /too far behind|out of order|too old/.test(this.#lastError)
      ? ". Lines older than their stream need another --label; --store takes lines of any age"
      : "";
    return `the server acknowledged ${this.#acknowledged}${failed}${remedy}`;
  }

  async #push({ streams }: Batch): Promise<void> {
    const body = JSON.stringify({
      streams: streams.map(({ labels, entries }) => ({
        stream: Object.fromEntries(labels),
        values: entries.map(({ time, line, metadata }) =>
          metadata.length === 0
            ? [String(time), line]
            : [String(time), line, Object.fromEntries(metadata)],
        ),
      })),
    });
    const request = { method: "POST", headers: { "Content-Type": "application/json" }, body };
    for (let tries = 0; ; tries++) {
      try {
        await this.#client.send("/loki/api/v1/push", request);
        return;
      } catch (error) {
        this.#lastError = String(error);
        if (tries >= this.#rateTries || !/rate limit exceeded/i.test(this.#lastError)) throw error;
        await sleep(RATE_WAIT_MS);
      }
    }
  }
}

function labelBytes(labels: Labels): number {
  return labels.reduce((size, [name, value]) => size + name.length + value.length + 6, 0);
}
