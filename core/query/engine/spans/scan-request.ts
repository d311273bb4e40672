/** What a log query asks of a scan, and the blocks that it gets. */

import type { StreamBlock, StreamId } from "../../../model/block.ts";
import type { Matcher } from "../../../model/matcher.ts";
import type { Span, StreamPass } from "../../../ports/log-source.ts";
import type { Direction } from "../../../ports/query-service.ts";
import type { LogConsumer } from "../plan/physical.ts";
import type { SourceSpan } from "./scan-order.ts";

export interface ScanRequest {
  readonly matchers: readonly Matcher[];
  /** Unix nanoseconds, `through` exclusive. */
  readonly from: bigint;
  readonly through: bigint;
  readonly direction: Direction;
  /**
   * The pipeline that will process the rows. The scanner may skip rows that this pipeline would
   * drop.
   */
  readonly consumer?: LogConsumer;
  /**
   * Set if the consumer needs no time order. Only the rows of one stream that share a timestamp
   * then keep their order.
   */
  readonly byStream?: boolean;
  /** Set if the consumer keeps only its first rows, and so can accept blocks ahead of their turn. */
  readonly cutoff?: Cutoff | undefined;
  /** The number of matching rows after which the consumer stops. It only guides prefetching. */
  readonly limit?: number;
  /** Restricts the scan to some streams. It may throw TooManyStreams before its first block. */
  readonly pass?: StreamPass | undefined;
  /** Lets a consumer without filters that needs only a sample choose among the listed spans. */
  readonly selectSpans?: <T extends ListedSpan>(spans: readonly T[]) => T[];
  /** Lets a consumer with filters say that it already has the earlier rows of each stream. */
  readonly starts?: StreamStarts | undefined;
}

export interface StreamStarts {
  /** The scanner calls it with all listed spans, before it reads any. False if all are needed whole. */
  begin(spans: readonly SourceSpan[]): boolean;
  /** The stream's rows before this time are not needed, though the scan may yield some. */
  get(stream: StreamId): bigint;
}

export interface ListedSpan {
  readonly stream: StreamId;
  readonly span?: Span | undefined;
}

/** Tells a scan which rows its consumer still needs. The consumer updates it during the scan. */
export interface Cutoff {
  /** Once it is set, rows beyond this timestamp, in the direction of the scan, are not needed. */
  time: bigint | undefined;
}

export interface ScannedBlock extends StreamBlock {
  /** Set on a block that comes ahead of its turn: the timestamp where later blocks may start. */
  readonly watermark?: bigint;
}

/**
 * An input such as a file, whose lines keep their original order even if their timestamps do not
 * ascend.
 */
export interface Sequence {
  /** The first timestamp, in Unix nanoseconds. */
  readonly first: bigint;
  /** Read lazily and from the start. Each block is valid until the next is requested. */
  readonly blocks: AsyncIterable<SequenceBlock>;
  /** Called once if a merge finds that the times go backwards. */
  readonly onDisorder?: (() => void) | undefined;
}

/** Rows in the order of their sequence. Any of them may lie outside the requested range. */
export interface SequenceBlock extends StreamBlock {
  /** Set if this query must run on the block in place of the requested one. */
  readonly log?: LogConsumer["log"] | undefined;
  /** The line number of a row, from 1. Set if the scanner numbers lines. */
  readonly lineNumber?: ((row: number) => number) | undefined;
}
