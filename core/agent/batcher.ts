/**
 * Collects log entries into size-bounded push requests. Each entry is encoded as protobuf on
 * arrival and appended to one shared buffer, and each stream remembers which byte ranges of that
 * buffer are its own. Closing a batch gathers those ranges into one compressed request per tenant.
 */

import { rawBytes } from "../lib/bytes/raw-text.ts";
import { utf8 } from "../lib/bytes/text.ts";
import { ByteWriter } from "../lib/bytes/writer.ts";
import { snappyEncodeBlock } from "../lib/compress/snappy.ts";
import type { Entry } from "./entry.ts";
import { EntryWriter, type Lines } from "./entry-writer.ts";
import type { LabelSet } from "./label-set.ts";
import { TENANT_LABEL } from "./stages/tenant.ts";

export interface Batch {
  /** The idempotency key, by which a server recognises a retry. */
  readonly id?: string;
  /** The tenant set by a pipeline stage, or "" to use the client's configured tenant. */
  readonly tenant: string;
  readonly entries: number;
  /** The total size of the lines. */
  readonly lineBytes: number;
  /** A snappy-compressed `logproto.PushRequest`. */
  readonly body: Uint8Array;
}

/**
 * Limits on entries and streams per batch. They are needed because `batchsize` counts only line
 * bytes, not labels or per-entry overhead.
 */
const MAX_ENTRIES = 50_000;
const MAX_STREAMS = 4000;

/** The protobuf tags of a request's streams and of a stream's labels. Both are field 1. */
const STREAM_TAG = 0x0a;
const LABELS_TAG = 0x0a;

interface Stream {
  readonly labels: LabelSet;
  /**
   * The byte ranges of the stream's entries in the writer, as alternating start and end offsets.
   */
  readonly ranges: number[];
  encodedBytes: number;
  entries: number;
  lineBytes: number;
}

export class Batcher {
  readonly #maxBytes: number;
  readonly #writer = new EntryWriter();
  readonly #lineScratch = new ByteWriter(1024);
  readonly #requestScratch = new ByteWriter(1024);
  readonly #streams = new Map<string, Stream>();
  #closedBatches: Batch[] = [];
  #entries = 0;
  /** The total size of the lines in the open batch. */
  bytes = 0;

  /** A batch holds at most this many bytes of lines, or a single larger line. */
  constructor(maxBytes = 1 << 20) {
    this.#maxBytes = maxBytes;
  }

  get hasClosedBatches(): boolean {
    return this.#closedBatches.length > 0;
  }

  /** Returns how many streams the open batch would have if this one were added. */
  countStreamsWith(labels: LabelSet): number {
    return this.#streams.size + (this.#streams.has(labels.text) ? 0 : 1);
  }

  add({ labels, time, line, metadata }: Entry): void {
    this.#lineScratch.reset();
    // Lone surrogates stand for input bytes that were not valid UTF-8, and `rawBytes` restores
    // them.
    if (line.isWellFormed()) this.#lineScratch.text(line);
    else this.#lineScratch.raw(rawBytes(line));
    const text = this.#lineScratch.view();
    if (!this.#fits(0, text.length)) this.#closeBatch();
    const start = this.#writer.size;
    this.#writer.add(time, text, metadata);
    this.#recordEntries(labels, start, 1, text.length);
  }

  /** Copies unprocessed lines into the batch, with timestamps one nanosecond apart from `time`. */
  addLines(labels: LabelSet, lines: Lines, time: bigint): void {
    const { starts, ends, count } = lines;
    // Each pass adds as many lines as fit into the open batch.
    for (let first = 0, end = 0; first < count; first = end) {
      let bytes = 0;
      for (; end < count; end++) {
        const nextBytes = bytes + ends[end]! - starts[end]!;
        if (!this.#fits(end - first, nextBytes)) break;
        bytes = nextBytes;
      }
      if (end > first) {
        const start = this.#writer.size;
        this.#writer.addLines(lines, first, end, time + BigInt(first));
        this.#recordEntries(labels, start, end - first, bytes);
      }
      if (end < count) this.#closeBatch();
    }
  }

  /** Closes the open batch and returns all completed batches. */
  take(): Batch[] {
    this.#closeBatch();
    const batches = this.#closedBatches;
    this.#closedBatches = [];
    return batches;
  }

  /**
   * Whether the open batch has room for one more entry, on top of `entries` that are about to be
   * added. `bytes` is the size of all these new lines.
   */
  #fits(entries: number, bytes: number): boolean {
    const before = this.#entries + entries;
    return before === 0 || (this.bytes + bytes <= this.#maxBytes && before < MAX_ENTRIES);
  }

  /** Assigns the bytes written since the offset `start` to the stream with these labels. */
  #recordEntries(labels: LabelSet, start: number, entries: number, bytes: number): void {
    let stream = this.#streams.get(labels.text);
    if (stream === undefined) {
      stream = { labels, ranges: [start, start], encodedBytes: 0, entries: 0, lineBytes: 0 };
      this.#streams.set(labels.text, stream);
    }
    const { ranges } = stream;
    const end = this.#writer.size;
    // Consecutive entries of a stream share one range.
    if (ranges[ranges.length - 1] === start) ranges[ranges.length - 1] = end;
    else ranges.push(start, end);
    stream.encodedBytes += end - start;
    stream.entries += entries;
    stream.lineBytes += bytes;
    this.#entries += entries;
    this.bytes += bytes;
    if (this.#streams.size >= MAX_STREAMS) this.#closeBatch();
  }

  #closeBatch(): void {
    const tenants = Map.groupBy(
      this.#streams.values(),
      ({ labels }) => labels.get(TENANT_LABEL) ?? "",
    );
    for (const [tenant, streams] of tenants)
      this.#closedBatches.push(this.#encodeBatch(tenant, streams));
    this.#streams.clear();
    this.#writer.reset();
    this.bytes = 0;
    this.#entries = 0;
  }

  #encodeBatch(tenant: string, streams: readonly Stream[]): Batch {
    const request = this.#requestScratch;
    const labelsHeader = new ByteWriter(16);
    request.reset();
    let entries = 0;
    let lineBytes = 0;
    for (const stream of streams) {
      const { ranges } = stream;
      const labels = utf8(stream.labels.without(TENANT_LABEL).text);
      labelsHeader.reset();
      labelsHeader.u8(LABELS_TAG);
      labelsHeader.uvarint(labels.length);
      request.u8(STREAM_TAG);
      request.uvarint(labelsHeader.size + labels.length + stream.encodedBytes);
      request.raw(labelsHeader.view());
      request.raw(labels);
      for (let index = 0; index < ranges.length; index += 2)
        request.slice(this.#writer.bytes, ranges[index]!, ranges[index + 1]!);
      entries += stream.entries;
      lineBytes += stream.lineBytes;
    }
    return { tenant, entries, lineBytes, body: snappyEncodeBlock(request.view()) };
  }
}
