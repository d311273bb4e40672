/**
 * The one reading interface: whoever holds log lines — the ingester, the store, both, a member on
 * another machine, files in a CI job — answers with spans of streams. A span knows its bounds before
 * its bytes are fetched, so a reader can put spans in order, stop early and fetch ahead.
 * core/query/scan/ordered-scan.ts turns the spans of several sources into blocks in time order without repeats.
 */
import type { Block, StreamId } from "../model/block.ts";
import type { ChunkRef } from "../model/chunk-ref.ts";
import type { DeleteRequest } from "../model/delete-request.ts";
import type { Digests } from "../model/digests.ts";
import type { Loan } from "../model/loan.ts";
import type { Matcher } from "../model/matcher.ts";
import type { ScanStats } from "../model/stats.ts";
import type { Tenant } from "../model/tenant.ts";
import type { ChunkIndex, ChunkKey } from "./chunk-index.ts";
import type { Encoding } from "./codecs.ts";

export interface Select {
  readonly tenant: Tenant;
  /** All must hold; none means every stream. */
  readonly matchers: readonly Matcher[];
  /** First nanosecond wanted. */
  readonly from: bigint;
  /** First nanosecond not wanted any more. */
  readonly through: bigint;
  /** Counts what the query touched; every source adds its own. */
  readonly stats?: ScanStats;
  readonly signal?: AbortSignal;
  /** For volumes: of a chunk that lies partly outside whole KiB count, as Loki reckons it. */
  readonly wholeKb?: boolean;
  /** Only what index files name by now: the rest is counted by whoever has it in memory. */
  readonly uploadedOnly?: boolean;
  /** A source may leave out a line unless it contains one literal of each list. */
  readonly literals?: readonly (readonly string[])[];
  /** The pipeline as a plan message: another process may leave out the rows that it drops. */
  readonly encodedPipeline?: (() => Uint8Array) | undefined;
  /** Other streams are of no use: a source may leave them out. */
  readonly wants?: (stream: StreamId) => boolean;
  /** The same as text, for another process: store/index/shard.ts reads it. */
  readonly shards?: readonly string[];
  /** Spans may be `remote`. Who says so starts over without it after ReaderLost, and aborts the signal in the end. */
  readonly allowsPushdown?: boolean;
  /** Streams are read one after the other, not side by side in the order of time. */
  readonly byStream?: boolean;
  /** Blocks are void when it has ended. Without one they stay for good. */
  readonly loan?: Loan;
}

export interface LogSource {
  /** The streams that match and may have entries in the time asked for, each with its spans, in any order. */
  streams(select: Select): Promise<StreamSpans[]>;
  /** Sorted label names of matching series (matchers may be empty). Bounds are inclusive here. */
  labelNames(select: Select): Promise<string[]>;
  /** Sorted values of one label. */
  labelValues(select: Select, name: string): Promise<string[]>;
  /** The matching series, each once. */
  series(select: Select): Promise<StreamId[]>;
  /** What the matching streams weigh in that time, from the index alone. */
  volume(select: Select): Promise<StreamVolume[]>;
}

export interface StreamSpans {
  readonly stream: StreamId;
  readonly spans: readonly Span[];
}

/** A piece of a stream with known bounds: a stored chunk, a chunk in memory. */
export interface Span {
  /** No entry is before this, Unix nanoseconds. May be earlier than the first entry. */
  readonly minTime: bigint;
  /** No entry is after this, Unix nanoseconds, inclusive. */
  readonly maxTime: bigint;
  /** Roughly what `open` will hold in memory, bytes: for bounding what is fetched ahead. */
  readonly bytes: number;
  /** Roughly how many bytes of lines there are to read. `bytes` when left out. */
  readonly lineBytes?: number | undefined;
  /** What it does hold, once it is open; where that is known. */
  readonly held?: (() => number) | undefined;
  /** The stored chunk that it is, and the index that may cover it. */
  readonly stored?: (ChunkKey & { readonly index?: ChunkIndex | undefined }) | undefined;
  /** Pending deletes hide some of its rows, which the index still has. */
  readonly hasDeletes?: boolean | undefined;
  /** Of a chunk in memory: the stored one that has the same lines. */
  readonly storedAs?: ChunkRef | undefined;
  /** Spans of one slice are fetched together and held until the last is opened. Slices are best read by their numbers. */
  readonly slice?: number | undefined;
  /** Lines still come in: blocks that have a moment in common may have an entry in common too. */
  readonly isFilling?: boolean | undefined;
  /** Fetches what is needed to tell the blocks apart. Damage is reported to the query's warnings and gives no blocks. */
  open(selection?: RowSelection): Promise<readonly BlockHandle[]>;
  /**
   * Fetches the same as plain data, for whoever reads it on another thread: core/store/open-span.ts opens it.
   * Undefined when there is nothing left of it but a warning. Sources whose lines cost nothing to read have none.
   */
  readonly data?: ((selection?: RowSelection) => Promise<SpanData | undefined>) | undefined;
  /** What tells whether other spans have the same entries. Undefined when that is not at hand. */
  readonly digests?: (() => Promise<Digests | undefined>) | undefined;
  /** Who has the lines, and reads them for a metric query without sending them; by which number it knows their stream. */
  readonly remote?: { readonly reader: RemoteReader; readonly stream: number } | undefined;
}

/** A copy with some members replaced. A span may be a class instance, which a spread would strip. */
export function deriveSpan(span: Span, changes: Partial<Span>): Span {
  const copy: Required<Span> = {
    minTime: span.minTime,
    maxTime: span.maxTime,
    bytes: span.bytes,
    lineBytes: span.lineBytes,
    stored: span.stored,
    storedAs: span.storedAs,
    hasDeletes: span.hasDeletes,
    slice: span.slice,
    isFilling: span.isFilling,
    remote: span.remote,
    held: span.held?.bind(span),
    open: span.open.bind(span),
    data: span.data?.bind(span),
    digests: span.digests?.bind(span),
  };
  return Object.assign(copy, changes);
}

/** Another process, with its lines as they were when it named their spans. Where it fails, that is ReaderLost. */
export interface RemoteReader {
  /** What its lines in these windows come to. Work and result are plain data, as query/exchange/pushdown.ts encodes it. */
  collect(work: Uint8Array, windows: readonly StreamWindow[]): Promise<Uint8Array>;
  /** All its lines in a window, which have about so many bytes. */
  spanOf(window: StreamWindow, bytes: number): Span;
}

/** Unix nanoseconds, both inclusive. */
export interface StreamWindow {
  readonly stream: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

/** For each block of a stored chunk, the rows to read, ascending. */
export type RowSelection = readonly (readonly number[] | "all")[];

/** What a span holds: values that `structuredClone` takes. */
export type SpanData = (
  | {
      readonly kind: "chunk";
      readonly name: string;
      readonly chunk: Uint8Array;
      readonly selection?: RowSelection | undefined;
    }
  | { readonly kind: "held"; readonly blocks: readonly HeldBlock[] }
) & {
  /** Requests that may take lines of it. */
  readonly deletes?: readonly DeleteRequest[];
};

/** A block in memory: its rows, or the bytes that they are packed in. */
export interface HeldBlock {
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly rows: number;
  readonly bytes: number;
  readonly content: Block | PackedRows;
  /** Where it has come from another thread: in place of the symbols of its content. */
  readonly symbols?: SharedSymbols;
}

/** So many symbols, as a chunk stores them before compression. */
export interface SharedSymbols {
  readonly count: number;
  readonly bytes: Uint8Array;
}

export interface PackedRows {
  readonly packed: Uint8Array;
  readonly format: number;
  readonly encoding: Encoding;
  readonly symbols: readonly string[];
}

/** A block whose bounds are known exactly and whose rows are decoded when asked for. */
export interface BlockHandle {
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly rows: number;
  /** Decoded bytes, roughly. */
  readonly bytes: number;
  /** Decodes the block. Rows outside the time asked for may be among them. Throws Corrupt on damage. */
  read(): Block | Promise<Block>;
  /** What `read` decodes, where that is in memory. */
  readonly content?: () => Block | PackedRows;
}

export interface StreamVolume {
  readonly stream: StreamId;
  readonly chunks: number;
  /** Estimates, and no whole numbers, where chunks lie partly outside. */
  readonly entries: number;
  /** Uncompressed bytes. */
  readonly bytes: number;
}
