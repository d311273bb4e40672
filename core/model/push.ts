/** The streams of a decoded push, as passed to validation and the ingester. */

import type { Block } from "./block.ts";
import type { Labels } from "./labels.ts";
import { BatchRows, type RowRange } from "./row-range.ts";

export interface PushStream {
  readonly labels: Labels;
  /** Canonical text of the labels, `{app="x", env="prod"}`. */
  readonly labelText: string;
  /**
   * The entries in arrival order, which unlike other blocks need not be time order. `text` may be a
   * view of the decompressed request body, so it is valid only until the push completes; copy any
   * lines that are retained.
   */
  readonly rows: Block;
  readonly memo?: LabelMemo | undefined;
}

/** A stream whose rows are a part of its push's batch. */
export class BatchStream extends BatchRows implements PushStream {
  readonly labels: Labels;
  readonly labelText: string;
  readonly memo: LabelMemo | undefined;

  constructor({ batch, first, end }: RowRange, labels: Labels, text: string, memo?: LabelMemo) {
    super(batch, first, end);
    this.labels = labels;
    this.labelText = text;
    this.memo = memo;
  }
}

/** What the distributor has found out about a label set, kept for its next pushes. */
export interface LabelMemo {
  /** The limits under which the labels were last valid. A reload creates new ones. */
  validUnder: object | undefined;
  /** The value of the first level label, and the names among which it was searched. */
  level: string | undefined;
  levelFields: readonly string[] | undefined;
}
