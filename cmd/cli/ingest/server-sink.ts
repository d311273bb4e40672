/**
 * The destination of `lokits ingest` when it pushes to a server. Each stream is sorted by time
 * first, because a server rejects lines that are much older than the newest line of their stream.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Block, Entry, StreamId } from "../../../core/model/block.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { Client, ResponseError } from "../../client/client.ts";
import { parseClientOptions } from "../../client/client-flags.ts";
import { entryAt } from "../../stores/import/blocks.ts";
import type { DistinctEntries } from "../../stores/import/distinct-entries.ts";
import type { Batch } from "../../stores/import/line-reader.ts";
import { LineSorter, type SortedWriter } from "../../stores/import/line-sorter.ts";
import { MetadataFallback, type Sink } from "../../stores/import/sinks.ts";
import type { Flags } from "../../terminal/flags.ts";
import { Progress } from "../../terminal/progress.ts";

/**
 * The target size of a push. It leaves room for JSON escaping below the 1 MiB body limit that
 * proxies have by default.
 */
const TARGET_REQUEST_BYTES = 600 << 10;
/** The estimated JSON overhead of one entry: its timestamp and punctuation. */
const ENTRY_OVERHEAD_BYTES = 32;
/** A rate-limited push is retried for about one minute in total. */
const RATE_LIMIT_RETRIES = 120;
const RATE_LIMIT_WAIT_MS = 500;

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
    // A sorter writes its lines when it is closed. The next send() creates a new one.
    const sorter = this.#sorter;
    this.#sorter = undefined;
    await sorter?.close();
  }

  close(): Promise<void> {
    return this.flush();
  }

  /** Called when the import fails. Returns a description of what the server has stored. */
  async abandon(): Promise<string> {
    return this.#writer.describeStoredLines();
  }
}

/**
 * Batches sorted entries into push requests. If the server rejects structured metadata, the batch
 * is converted by the metadata fallback and sent again.
 */
class PushWriter implements SortedWriter {
  readonly #client: Client;
  readonly #progress: Progress;
  readonly #metadataFallback: MetadataFallback;
  readonly #rateLimitRetries: number;
  readonly #pending = new Map<Labels, Entry[]>();
  #pendingBytes = 0;
  #pendingLines = 0;
  #acknowledgedLines = 0;
  #lastError = "";
  #isDenied = false;

  constructor(flags: Flags) {
    this.#metadataFallback = new MetadataFallback({ isExport: flags.isEnabled("from-json") });
    this.#client = new Client(parseClientOptions(flags));
    this.#progress = new Progress("send", { quiet: flags.isEnabled("quiet") });
    // An explicit --retries leaves all retrying to the client.
    this.#rateLimitRetries = flags.text("retries") === undefined ? RATE_LIMIT_RETRIES : 0;
  }

  async write({ labels }: StreamId, block: Block): Promise<void> {
    for (let row = 0; row < block.rows; row++) {
      const entry = entryAt(block, row);
      if (!this.#pending.has(labels)) {
        this.#pending.set(labels, []);
        this.#pendingBytes += estimateJsonBytes(labels);
      }
      this.#pending.get(labels)!.push(entry);
      this.#pendingLines++;
      this.#pendingBytes +=
        ENTRY_OVERHEAD_BYTES +
        block.ends[row]! -
        block.starts[row]! +
        estimateJsonBytes(entry.metadata);
      if (this.#pendingBytes >= TARGET_REQUEST_BYTES) await this.flush();
    }
  }

  async flush(): Promise<void> {
    if (this.#pendingLines === 0) return;
    const batch = {
      streams: Array.from(this.#pending, ([labels, entries]) => ({ labels, entries })),
    };
    try {
      await this.#push(this.#metadataFallback.isUsed ? this.#metadataFallback.apply(batch) : batch);
    } catch (error) {
      if (
        this.#metadataFallback.isUsed ||
        !/structured metadata.*disallowed/s.test(this.#lastError)
      )
        throw error;
      await this.#push(this.#metadataFallback.apply(batch));
    }
    this.#progress.add({ bytes: this.#pendingBytes, items: this.#pendingLines, totalBytes: 0 });
    this.#acknowledgedLines += this.#pendingLines;
    this.#pending.clear();
    this.#pendingBytes = 0;
    this.#pendingLines = 0;
  }

  async close(): Promise<void> {
    await this.flush();
    this.#progress.done();
  }

  /** Describes how many lines the server stored, for the error message of a failed run. */
  describeStoredLines(): string {
    const failed =
      this.#pendingLines === 0 || this.#isDenied
        ? ""
        : ` and may have stored part of the next ${this.#pendingLines}`;
    const hint = /too far behind|out of order|too old/.test(this.#lastError)
      ? ". Lines older than their stream need another --label; --store takes lines of any age"
      : "";
    return `the server acknowledged ${this.#acknowledgedLines}${failed}${hint}`;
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
        this.#isDenied = error instanceof ResponseError && [401, 403].includes(error.status);
        if (tries >= this.#rateLimitRetries || !/rate limit exceeded/i.test(this.#lastError))
          throw error;
        await sleep(RATE_LIMIT_WAIT_MS);
      }
    }
  }
}

/** Estimates the JSON size of labels. Each pair adds six bytes of quotes and separators. */
function estimateJsonBytes(labels: Labels): number {
  return labels.reduce((size, [name, value]) => size + name.length + value.length + 6, 0);
}
