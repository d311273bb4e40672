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
}
