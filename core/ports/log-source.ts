/**
 * The read interface of every source of log lines: ingesters, the store, remote members and files. A
 * source returns spans, whose bounds are known before their bytes are fetched, so a reader can sort
 * them, prefetch and stop early. core/query/engine/scan/ordered-scan.ts orders and deduplicates their
 * blocks.
 */
import type { Block, StreamId } from "../model/block.ts";
import type { ChunkRef } from "../model/chunk-ref.ts";
import type { DeleteRequest } from "../model/delete-request.ts";
import type { Digests } from "../model/digests.ts";
import type { Matcher } from "../model/matcher.ts";
import type { ReadLease } from "../model/read-lease.ts";
import type { ScanStats } from "../model/stats.ts";
import type { Tenant } from "../model/tenant.ts";
import type { ChunkIndex, ChunkKey } from "./chunk-index.ts";
import type { Encoding } from "./codecs.ts";

export interface Select {
  readonly tenant: Tenant;
  /** All must hold; none means every stream. */
  readonly matchers: readonly Matcher[];
  /** Unix nanoseconds, inclusive. */
  readonly from: bigint;
  /** Exclusive. */
  readonly through: bigint;
  /** Counts what the query touched; every source adds its own. */
  readonly stats?: ScanStats;
  readonly signal?: AbortSignal;
  /** For volumes: a chunk that is partly out of range counts in whole KiB, as in Loki. */
  readonly wholeKb?: boolean;
  /** Only chunks in uploaded index files; ingesters count the rest. */
  readonly uploadedOnly?: boolean;
  /** A source may leave out a line unless it contains one literal of each list. */
  readonly literals?: readonly (readonly string[])[];
  /** The pipeline as a plan message: another process may leave out the rows that it drops. */
  readonly encodedPipeline?: (() => Uint8Array) | undefined;
  /** A source may omit the streams that this rejects. */
  readonly wants?: (stream: StreamId) => boolean;
  /** The same filter as text, for another process: store/index/shard.ts parses it. */
  readonly shards?: readonly string[];
  /**
   * Spans may have `pushdown`. The caller must retry without it after ReaderLost, and abort the signal
   * when done.
   */
  readonly allowsPushdown?: boolean;
  /** Streams are read one after another, not interleaved by time. */
  readonly byStream?: boolean;
  /** Blocks are invalid once this lease has ended. Without one they stay valid. */
  readonly loan?: ReadLease;
}

export interface LogSource {
  /** The matching streams that may have entries in the range, with their spans, in any order. */
  streams(select: Select): Promise<StreamSpans[]>;
  /** Sorted label names of matching series (matchers may be empty). Bounds are inclusive here. */
  labelNames(select: Select): Promise<string[]>;
  /** Sorted values of one label. */
  labelValues(select: Select, name: string): Promise<string[]>;
  /** The matching series, each once. */
  series(select: Select): Promise<StreamId[]>;
  /** The size of the matching streams in the range, estimated from the index. */
  volume(select: Select): Promise<StreamVolume[]>;
}

export interface StreamSpans {
  readonly stream: StreamId;
  readonly spans: readonly Span[];
}

/** A section of a stream with known bounds. Its kind says where the lines are. */
export type Span = StoredSpan | MemorySpan | RemoteSpan;

interface BaseSpan {
  /** No entry is before this, Unix nanoseconds. May be earlier than the first entry. */
  readonly minTime: bigint;
  /** No entry is after this, Unix nanoseconds, inclusive. */
  readonly maxTime: bigint;
  /** The estimated memory that `open` takes, which bounds prefetching. */
  readonly bytes: number;
  /** Roughly how many bytes of lines there are to read. `bytes` when left out. */
  readonly lineBytes?: number | undefined;
  /** Fetches the span and lists its blocks. Damage adds a query warning and gives no blocks. */
  open(): Promise<readonly BlockHandle[]>;
}

/** A chunk in the object store. */
export interface StoredSpan extends BaseSpan {
  readonly kind: "stored";
  /** The chunk's key, and the index that may cover it. */
  readonly chunk: ChunkKey & { readonly index?: ChunkIndex | undefined };
  /** Pending deletes hide some of its rows, which the index still has. */
  readonly hasDeletes: boolean;
  /** The actual memory that it takes once it is open. */
  heldBytes(): number;
  open(selection?: RowSelection): Promise<readonly BlockHandle[]>;
  /**
   * Fetches the chunk as plain data for another thread, where core/storage/store/open-span.ts opens
   * it. Resolves to undefined, after adding a query warning, if the chunk is unreadable.
   */
  data(selection?: RowSelection): Promise<SpanData | undefined>;
}

/** Lines in this process: an ingester's chunk, or the data that was handed to a task. */
export interface MemorySpan extends BaseSpan {
  readonly kind: "memory";
  /** The stored chunk with the same lines, once it has been flushed. */
  readonly storedAs?: ChunkRef | undefined;
  /** Still being appended to: blocks that share a timestamp may hold duplicates. */
  readonly isFilling?: boolean | undefined;
  /** The blocks as plain data. Without it, they are decoded before they go to another thread. */
  readonly data?: (() => Promise<SpanData | undefined>) | undefined;
}

/** Lines from the memory of an ingester in another process. */
export interface RemoteSpan extends BaseSpan {
  readonly kind: "remote";
  /** The stored chunk with the same lines, once it has been flushed. */
  readonly storedAs?: ChunkRef | undefined;
  /**
   * Spans of one slice are fetched together and retained until the last is opened. Best read in
   * ascending order.
   */
  readonly slice?: number | undefined;
  /** Digests for detecting duplicate spans; undefined if unavailable. */
  readonly digests?: (() => Promise<Digests | undefined>) | undefined;
  /** The process that can aggregate these lines in place, and its number for their stream. */
  readonly pushdown?: { readonly reader: RemoteReader; readonly stream: number } | undefined;
}

/** A copy with some members replaced. Stored spans are class instances, which a spread would strip. */
export function deriveStoredSpan(span: StoredSpan, changes: Partial<StoredSpan>): StoredSpan {
  return {
    kind: "stored",
    minTime: span.minTime,
    maxTime: span.maxTime,
    bytes: span.bytes,
    lineBytes: span.lineBytes,
    chunk: span.chunk,
    hasDeletes: span.hasDeletes,
    heldBytes: span.heldBytes.bind(span),
    open: span.open.bind(span),
    data: span.data.bind(span),
    ...changes,
  };
}

/** The chunks of the stored spans among these. */
export function storedChunks(spans: readonly Span[]): StoredSpan["chunk"][] {
  return spans.filter((span) => span.kind === "stored").map(({ chunk }) => chunk);
}

/** Whether the span may still be appended to, so that its blocks may share duplicates. */
export function isFilling(span: Span): boolean {
  return span.kind === "remote" || (span.kind === "memory" && span.isFilling === true);
}

/** A snapshot of another process's lines, taken when it listed their spans. Failures are ReaderLost. */
export interface RemoteReader {
  /** Partially aggregates these windows. core/query/engine/exchange/pushdown.ts encodes the plan and decodes the result. */
  collect(work: Uint8Array, windows: readonly StreamWindow[]): Promise<Uint8Array>;
  /** A span of all lines in the window; `bytes` is their estimated size. */
  windowSpan(window: StreamWindow, bytes: number): RemoteSpan;
}

/** Unix nanoseconds, both inclusive. */
export interface StreamWindow {
  readonly stream: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

/** For each block of a stored chunk, the rows to read, ascending. */
export type RowSelection = readonly (readonly number[] | "all")[];

/** The content of a span, in a form that `structuredClone` accepts. */
export type SpanData = (
  | {
      readonly kind: "chunk";
      readonly name: string;
      readonly chunk: Uint8Array;
      readonly selection?: RowSelection | undefined;
    }
  | { readonly kind: "held"; readonly blocks: readonly InMemoryBlock[] }
) & {
  /** Pending deletes that may hide some of its lines. */
  readonly deletes?: readonly DeleteRequest[];
};

/** An in-memory block, decoded or compressed. */
export interface InMemoryBlock {
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly rows: number;
  readonly bytes: number;
  readonly content: Block | CompressedRows;
  /** Replaces the symbols of `content` in a block from another thread. */
  readonly symbols?: SharedSymbols;
}

/** Symbols in a chunk's uncompressed encoding. */
export interface SharedSymbols {
  readonly count: number;
  readonly bytes: Uint8Array;
}

export interface CompressedRows {
  readonly packed: Uint8Array;
  readonly format: number;
  readonly encoding: Encoding;
  readonly symbols: readonly string[];
}

/** A block with exact bounds, decoded on demand. */
export interface BlockHandle {
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly rows: number;
  /** Decoded bytes, roughly. */
  readonly bytes: number;
  /** Decodes the block, which may have rows outside the requested range. Throws Corrupt on damage. */
  read(): Block | Promise<Block>;
  /** What `read` decodes, where that is in memory. */
  readonly content?: () => Block | CompressedRows;
}

export interface StreamVolume {
  readonly stream: StreamId;
  readonly chunks: number;
  /** A fractional estimate if chunks are partly out of range. */
  readonly entries: number;
  /** Uncompressed bytes. */
  readonly bytes: number;
}
