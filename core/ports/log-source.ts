/**
 * The read interface of every source of log lines: ingesters, the store, remote members and files.
 * A source returns spans, which are sections of a stream (usually chunks) whose time bounds are
 * known before their bytes are fetched. A reader can therefore sort them, prefetch and stop early.
 * core/query/engine/spans/ordered-scan.ts orders and deduplicates their blocks.
 */
import type { Block, StreamId } from "../model/block.ts";
import type { ChunkRef } from "../model/chunk-ref.ts";
import type { DeleteRequest } from "../model/delete-request.ts";
import type { Digest, Digests } from "../model/digests.ts";
import type { Matcher } from "../model/matcher.ts";
import type { ScanStats } from "../model/stats.ts";
import type { Tenant } from "../model/tenant.ts";
import type {
  ChunkIndex,
  ChunkKey,
  IndexAccess,
  IndexedChunk,
  IndexedRows,
  RowGroup,
  RowSearch,
  RowSet,
} from "./chunk-index.ts";

/** A request to a source: which streams and time range to read, and the query's resources. */
export interface Select {
  readonly tenant: Tenant;
  /** A stream must satisfy all matchers. An empty list selects every stream. */
  readonly matchers: readonly Matcher[];
  /** The inclusive start of the time range, in Unix nanoseconds. */
  readonly from: bigint;
  /** The exclusive end of the time range. */
  readonly through: bigint;
  /** The query's statistics, which each source adds to. */
  readonly stats?: ScanStats;
  readonly signal?: AbortSignal;
  /** A query's reservation for the result, closed when it is done with it. `reserve` may throw. */
  readonly memory?: { reserve(bytes: number): void; release(bytes: number): void };
  /** For volumes: a chunk that is partly out of range counts in whole KiB, as in Loki. */
  readonly wholeKb?: boolean;
  /**
   * For volumes: the caller sums them by these labels, so a source may return such sums in place of
   * streams. If the list is empty, it may return the streams without labels, each with their hash as
   * its fingerprint. A wrapper that looks at the streams must remove it.
   */
  readonly sumsBy?: readonly string[] | undefined;
  /** Only chunks in uploaded index files; ingesters count the rest. */
  readonly uploadedOnly?: boolean;
  /**
   * A stream filter. A source may omit the streams for which it returns false, and must not count
   * them in `stats`.
   */
  readonly wants?: (stream: StreamId) => boolean;
  /** The stream filter as shard names, such as `3_of_16`, for sending to another process. */
  readonly shards?: readonly string[];
  /** For `streams`: a source may omit those of other passes. */
  readonly pass?: StreamPass | undefined;
}

/** One of `count` disjoint parts of the streams; see core/lib/labels/stream-pass.ts. */
export interface StreamPass {
  readonly index: number;
  readonly count: number;
  /** With more streams in the pass, a source may throw TooManyStreams. 0 is no limit. */
  readonly maxStreams: number;
  /**
   * Set on a scan's first try. If one source refuses it, the others list their streams again, so
   * they should refuse it too even if they could list more.
   */
  readonly isTentative?: boolean;
}

/**
 * What a source may assume about its reader, in order to do less. A result is correct without any
 * of them. They are separate from `Select` so that a wrapper drops them unless it passes them on.
 * A wrapper that changes labels or lines must pass on, by name, only those that still hold.
 */
export interface ReadHints {
  /**
   * The query needs only lines that contain at least one literal from every list, so a source may
   * omit the rest. `[["a", "b"], ["c"]]` means (a or b) and c.
   */
  readonly literals?: readonly (readonly string[])[] | undefined;
  /** Returns the query's encoded pipeline. A remote source may omit the rows that it would drop. */
  readonly encodedPipeline?: (() => Uint8Array) | undefined;
  /** A source may omit the chunks in whose indexed rows this finds no match. */
  readonly groupFilter?: GroupFilter | undefined;
  /**
   * Allows remote spans to offer `pushdown`. After a ReaderLost error the caller must retry without
   * this hint, and it must abort the signal when done.
   */
  readonly allowsPushdown?: boolean | undefined;
  /** The caller needs only the bounds and identities of the spans, and aborts the signal when done. */
  readonly listsOnly?: boolean | undefined;
  /** The caller will look up all stored chunks in the index segments. */
  readonly locatesChunks?: boolean | undefined;
  /** Allows stored spans that stand for several chunks, and have `split`. */
  readonly allowsRuns?: boolean | undefined;
  /** Streams are read one after another, not by time. The caller aborts the signal when done. */
  readonly byStream?: boolean | undefined;
  /**
   * The scan reads lines in this direction, and probably stops after `limit` that pass its pipeline.
   * A remote source may send those at once. The caller must abort the signal when done.
   */
  readonly page?:
    | { readonly direction: "forward" | "backward"; readonly limit: number }
    | undefined;
  /**
   * Lets a remote source leave streams out of its list. It passes them here, with the array that it
   * is about to return. A wrapper never sees them, so the caller may use them only if it receives that
   * very array. Otherwise, and after a ReaderLost error, it must retry without this hint, which a
   * wrapper that hides anything should therefore remove. It requires `page` or `allowsPushdown`.
   */
  readonly onUnlisted?:
    | ((unlisted: readonly UnlistedStreams[], list: readonly StreamSpans[]) => void)
    | undefined;
}

/** Returns the hints that a wrapper which hides streams or lines should pass on. */
export function requireFullList({ onUnlisted: _onUnlisted, ...hints }: ReadHints = {}): ReadHints {
  return hints;
}

/**
 * Lines of one ingester, in streams of which the querier knows no labels. No listed span has any of
 * them. With a page, they come after the first `limit` lines that are listed.
 */
export interface UnlistedStreams extends Pick<BaseSpan, "minTime" | "maxTime"> {
  /** The streams that the list has no other span of. */
  readonly count: number;
  /** 0 with a page. */
  readonly lineBytes: number;
  /** Like `RemoteReader.collect`, for all of the lines. */
  collect(work: Uint8Array): Promise<Uint8Array>;
}

/**
 * Creates a search that returns the rows of a row group that may match. It needs the label names of
 * all selected streams, because the index cannot decide a filter on a stream label.
 */
export type GroupFilter = (
  streamLabelNames: ReadonlySet<string>,
) => (group: RowSearch) => Promise<RowSet | "unreadable">;

export interface LogSource {
  /**
   * The matching streams that may have entries in the range, with their spans, in any order. A
   * stream may be listed more than once. A reader reaches rows only through these spans, and takes
   * their labels only from this result, so what a wrapper leaves out is hidden from every query.
   */
  streams(select: Select, hints?: ReadHints): Promise<StreamSpans[]>;
  /**
   * Returns the sorted label names of the matching streams. For this method, `select.through` is
   * inclusive.
   */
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
  /** The approximate size of the span's lines. It defaults to `bytes`. */
  readonly lineBytes?: number | undefined;
  /** Fetches the span and lists its blocks. Damage adds a query warning and gives no blocks. */
  open(): Promise<readonly BlockHandle[]>;
}

export type SpanBounds = Pick<BaseSpan, "minTime" | "maxTime">;

/** A chunk in the object store. */
export interface StoredSpan extends BaseSpan {
  readonly kind: "stored";
  /** The chunk's key, and the index that may cover it. */
  readonly chunk: ChunkKey & { readonly index?: ChunkIndex | undefined };
  /** The span's rows in an index segment, if the source has looked them up. */
  readonly located?: IndexedChunk | undefined;
  /**
   * Set if the span is a run: consecutive chunks that are scanned in the index as one. Returns them,
   * each `located`. A run can be read like a chunk, but its chunks are read much more efficiently.
   */
  split?(): readonly StoredSpan[];
  /** Returns its chunks, by which another process can read it. A span that was changed has none. */
  listRefs?(): readonly ChunkRef[];
  /** Whether pending delete requests hide rows that the index still contains. */
  readonly hasDeletes: boolean;
  /** Returns the memory that the span uses once it is open. */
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
  /**
   * Whether the chunk is still being appended to. Its blocks may then contain duplicates at shared
   * timestamps.
   */
  readonly isFilling?: boolean | undefined;
  /** Set if the index has narrowed the span to a small fraction of its rows. */
  readonly isSparse?: boolean | undefined;
  /** It may leave out the rows outside `needed`, which spares reading a frame of every part. */
  open(needed?: SpanBounds): Promise<readonly BlockHandle[]>;
  /** The blocks as plain data. Without it, they are decoded before they go to another thread. */
  readonly data?: ((needed?: SpanBounds) => Promise<SpanData | undefined>) | undefined;
  /** Set for an ingester's chunk. `open` and `data` return all rows, whether indexed or not. */
  readonly indexed?: MemoryIndex | undefined;
  /** Set if the span has all lines of an ingester's chunk. The same chunk has the same object. */
  readonly history?: ChunkHistory | undefined;
  /** The number of that chunk's rows when the span was listed. */
  readonly rows?: number | undefined;
  /** `history.lateAppends` when the span was listed. */
  readonly lateAppends?: number | undefined;
}

/** What has happened to an ingester's chunk since a query first listed it, besides newer lines. */
export interface ChunkHistory {
  /** How often a line was added in or before the millisecond of its stream's newest line. */
  lateAppends: number;
  /** The most milliseconds by which such a line was older. */
  maxLateMs: number;
  /** Set once exactly its lines have been uploaded. */
  storedAs: ChunkRef | undefined;
}

/**
 * Finds the rows of an ingester's chunk in the indexes of its parts, as of the time when the span was
 * listed. Each row is either in exactly one run of a group, or only text.
 */
export interface MemoryIndex {
  /** All spans of a listing share this array. The groups have the rows of other chunks too. */
  readonly groups: readonly IndexedGroup[];
  /** Identifies the chunk's runs in the groups. */
  readonly key: number;
  /** Only the groups of these parts, both inclusive, count. The chunk's runs in others are text. */
  readonly firstPart: number;
  readonly lastPart: number;
  /** Returns a span of some of the rows, or undefined if it would have none. */
  select(selection: MemorySelection): MemorySpan | undefined;
}

/** A row group of an ingester's part. Its rows are sorted by the keys of their chunks. */
export interface IndexedGroup extends Readonly<MsBounds>, Pick<IndexedRows, "minTime" | "maxTime"> {
  readonly group: RowGroup;
  readonly part: number;
  readonly firstKey: number;
  readonly lastKey: number;
  /** The frames of the part that it covers, both inclusive. */
  readonly firstFrame: number;
  readonly lastFrame: number;
  /** Where the stored form of `listRuns` is, in the file that begins with the group's segment. */
  readonly runTable: { readonly offset: number; readonly size: number; readonly runs: number };
  /** Rejects like the methods of the group. */
  listRuns(access: IndexAccess): Promise<RunTable>;
}

/** Run i has the rows from `firstRows[i]` up to `firstRows[i + 1]`, in time order. */
export interface RunTable {
  readonly keys: Float64Array;
  readonly firstRows: Uint32Array;
  readonly frames: Uint32Array;
}

/** A run of an ingester's part. It has the time bounds of its whole span or group. */
export interface PartRun extends IndexedRows {
  readonly part: number;
  readonly frame: number;
}

export interface SelectedRun {
  readonly run: PartRun;
  /** They ascend, and are counted from the start of the run. */
  readonly rows: ArrayLike<number> | "all";
}

export interface MemorySelection {
  /** The span returns their rows in the order of their parts and frames. */
  readonly runs: readonly SelectedRun[];
  /** The bounds of those rows, if they are known. */
  readonly bounds?: MsBounds | undefined;
  /** Also selects the rows in this inclusive range that are only text. */
  readonly textRange?: { readonly low: bigint; readonly high: bigint } | undefined;
  /** The groups whose rows count as text, because their index has failed. */
  readonly textGroups?: readonly IndexedGroup[] | undefined;
}

/** The first and last timestamp of some rows, both rounded up to milliseconds. */
export interface MsBounds {
  firstMs: number;
  lastMs: number;
}

/** Lines from the memory of an ingester in another process. */
export interface RemoteSpan extends BaseSpan {
  readonly kind: "remote";
  /** The stored chunk with the same lines, once it has been flushed. */
  readonly storedAs?: ChunkRef | undefined;
  /**
   * The number of the batch in which this span is fetched. A batch stays in memory until its last
   * span is opened, so read batches in ascending order.
   */
  readonly slice?: number | undefined;
  /** Set if a scan will probably reach its limit first, so that the span should not be prefetched. */
  readonly isBeyondPage?: boolean | undefined;
  /** Of replicas' equal copies, that of the lowest rank is read. The stream's owner has rank 0. */
  readonly rank?: number | undefined;
  /** If set, it differs from that of an earlier listing whenever the span has other lines. */
  readonly version?: Digest | undefined;
  /** Digests for detecting duplicate spans; undefined if unavailable. */
  readonly digests?: (() => Promise<Digests | undefined>) | undefined;
  /**
   * Lets a query aggregate these lines remotely instead of fetching them. `stream` is the number by
   * which `reader` knows their stream.
   */
  readonly pushdown?: { readonly reader: RemoteReader; readonly stream: number } | undefined;
}

/**
 * Copies a span with some members replaced. Object spread would lose the methods of a class
 * instance. The copy of a run cannot be split, since its chunks would lack the changes.
 */
export function deriveStoredSpan(span: StoredSpan, changes: Partial<StoredSpan>): StoredSpan {
  return {
    kind: "stored",
    minTime: span.minTime,
    maxTime: span.maxTime,
    bytes: span.bytes,
    lineBytes: span.lineBytes,
    chunk: span.chunk,
    located: span.located,
    hasDeletes: span.hasDeletes,
    heldBytes: span.heldBytes.bind(span),
    open: span.open.bind(span),
    data: span.data.bind(span),
    ...changes,
  };
}

/** Like `deriveStoredSpan`. The copy is not indexed, unless `changes` says so. */
export function deriveMemorySpan(span: MemorySpan, changes: Partial<MemorySpan>): MemorySpan {
  return {
    kind: "memory",
    minTime: span.minTime,
    maxTime: span.maxTime,
    bytes: span.bytes,
    lineBytes: span.lineBytes,
    storedAs: span.storedAs,
    isFilling: span.isFilling,
    open: span.open.bind(span),
    data: span.data?.bind(span),
    ...changes,
  };
}

/** Returns the chunks of a run, or else the span itself. */
export function splitRun(span: Span): readonly Span[] {
  return (span.kind === "stored" ? span.split?.() : undefined) ?? [span];
}

/** Returns the chunk keys of the spans that are stored. */
export function storedChunks(spans: readonly Span[]): StoredSpan["chunk"][] {
  const chunks: StoredSpan["chunk"][] = [];
  for (const span of spans) {
    if (span.kind !== "stored") continue;
    for (const { chunk } of span.split?.() ?? [span]) chunks.push(chunk);
  }
  return chunks;
}

/** Whether the span may still be appended to, so that its blocks may share duplicates. */
export function isFilling(span: Span): boolean {
  return span.kind === "remote" || (span.kind === "memory" && span.isFilling === true);
}

/** A snapshot of another process's lines, taken when it listed their spans. Failures are ReaderLost. */
export interface RemoteReader {
  /**
   * Runs a partial aggregation over the windows in the remote process. `work` is the encoded plan;
   * core/query/engine/exchange/pushdown.ts encodes it and decodes the result.
   */
  collect(work: Uint8Array, windows: readonly StreamWindow[]): Promise<Uint8Array>;
  /** A span of all lines in the window; `bytes` is their estimated size. */
  windowSpan(window: StreamWindow, bytes: number): RemoteSpan;
}

/** A time range of one remote stream. Both bounds are inclusive Unix nanoseconds. */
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

/** An in-memory block, decoded or not. */
export interface InMemoryBlock {
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly rows: number;
  readonly bytes: number;
  readonly content: Block | EncodedRows;
}

/** Rows in the encoding of an ingester's runs. */
export interface EncodedRows {
  readonly encoded: Uint8Array;
}

export interface BlockReadOptions {
  /** Lets the block be decoded without its structured metadata. */
  readonly skipsMetadata?: boolean;
}

/** A block with exact bounds, decoded on demand. */
export interface BlockHandle {
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly rows: number;
  /** The approximate decoded size in bytes. */
  readonly bytes: number;
  /**
   * The approximate memory of the metadata strings that the blocks of a stored chunk share. Reading
   * one block decodes them all, and that block keeps them all alive.
   */
  readonly symbolBytes?: number | undefined;
  /** Set if the handle keeps its decoded block in memory, instead of the span's data. */
  readonly isDecoded?: boolean;
  /** Decodes the block, which may have rows outside the requested range. Throws Corrupt on damage. */
  read(readOptions?: BlockReadOptions): Block | Promise<Block>;
}

export interface StreamVolume {
  readonly stream: StreamId;
  readonly chunks: number;
  /** A fractional estimate if chunks are partly out of range. */
  readonly entries: number;
  /** Uncompressed bytes. */
  readonly bytes: number;
}

/**
 * Builds a source that treats all requests alike. For each one, `handle` calls `read` with the source
 * that is to answer it.
 */
export function wrapSource(
  handle: <T>(read: (source: LogSource) => Promise<T>, select: Select) => Promise<T>,
): LogSource {
  return {
    streams: (select, hints) => handle((source) => source.streams(select, hints), select),
    labelNames: (select) => handle((source) => source.labelNames(select), select),
    labelValues: (select, name) => handle((source) => source.labelValues(select, name), select),
    series: (select) => handle((source) => source.series(select), select),
    volume: (select) => handle((source) => source.volume(select), select),
  };
}
