/** What one series has collected: the state of a range aggregation between its samples and its steps. */

import { grown } from "../../../bytes/copy.ts";
import type { Pacer } from "../../../concurrency/pacer.ts";
import type { Points } from "../vector/series.ts";
import type { Origin } from "./fold.ts";
import type { Panes } from "./panes.ts";
import type { States, StateWriter, Stretch } from "./states.ts";

export interface Accumulator {
  /** Takes a sample that falls into `pane`. Samples come mostly, not always, in ascending order. */
  add(pane: number, value: number, origin: Origin): void;
  /** Adds the value of each step whose window has samples, in ascending order of steps. Gives turns where that may take long. */
  windows(panes: Panes, points: Points, pacer: Pacer): undefined | Promise<void>;
  /** Writes down all that it has collected. */
  write(out: StateWriter): void;
  /** Adds what another one has written of the same series. */
  join(states: States, stretch: Stretch): void;
}

/** Told of every growth, in bytes. Throws when it is too much. */
export type Hold = (bytes: number) => void;

/** A typed array of at least `size` numbers that starts with what the old one holds. */
export function grownHeld<A extends Float64Array | Int32Array>(
  array: A,
  size: number,
  hold: Hold,
): A {
  const length = Math.max(size, 2 * array.length);
  hold((length - array.length) * array.BYTES_PER_ELEMENT);
  return grown(array, length);
}
