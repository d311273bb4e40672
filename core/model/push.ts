/** The streams of a decoded push, as passed to validation and the ingester. */
import type { Block } from "./block.ts";
import type { Labels } from "./labels.ts";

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

/** What the distributor has found out about a label set, kept for its next pushes. */
export interface LabelMemo {
  /** The limits under which the labels were last valid. A reload creates new ones. */
  validUnder: object | undefined;
  /** The value of the first level label, and the names among which it was searched. */
  level: string | undefined;
  levelFields: readonly string[] | undefined;
}
