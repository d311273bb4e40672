/** A log entry in a pipeline, with the values that stages have extracted from it. */
import { formatFloat } from "../lib/go/float.ts";
import type { Label } from "../model/labels.ts";
import type { LabelSet } from "./label-set.ts";
import type { Position, UsedTimes } from "./positions.ts";

/**
 * An extracted value. null means that an expression matched nothing; the name still counts as
 * present.
 */
export type ExtractedValue = string | number | boolean | null;

/**
 * Where a line was read. The processor uses this to avoid saving a position beyond a line that a
 * stage is still buffering.
 */
export interface Origin {
  readonly reader: Reader;
  /**
   * The line's place in its source, which increases with each line. For a file, it is the byte
   * offset.
   */
  readonly start: number;
  /** Set by the processor: the times of the source's entries that left the pipeline before this one. */
  usedTimes?: UsedTimes | undefined;
}

export interface Reader {
  /** The source's current key in the positions file. */
  readonly source: string;
  /** Whether lines are waiting to be read. Until they are, a stage must not time out an entry. */
  readonly hasMore?: boolean;
  /**
   * Returns the position from which the line at `start` can be read again, or undefined if it
   * cannot.
   */
  positionAt(start: number): Position | undefined;
}

interface ExtractedNode {
  readonly name: string;
  /** undefined marks a deleted value. */
  readonly value: ExtractedValue | undefined;
  readonly previous: ExtractedNode | undefined;
}

export class Entry {
  labels: LabelSet;
  /** Unix nanoseconds. */
  time: bigint;
  /** The time that the source gave, which differs from that of its other entries. */
  readonly sourceTime: bigint;
  /** Invalid UTF-8 bytes are represented as lone surrogates, so that they survive unchanged. */
  line: string;
  metadata: Label[] | undefined;
  origin: Origin | undefined;
  /** The initial labels count as extracted values. Labels added by stages do not. */
  readonly #initialLabels: LabelSet;
  /**
   * The extracted values as a linked list, newest first. Allocating a Map for each line would take
   * longer than running most stages.
   */
  #extracted: ExtractedNode | undefined;

  constructor(labels: LabelSet, time: bigint, line: string, origin?: Origin) {
    this.labels = labels;
    this.#initialLabels = labels;
    this.time = time;
    this.sourceTime = time;
    this.line = line;
    this.origin = origin;
  }

  /** Returns undefined if no value has that name. */
  getExtracted(name: string): ExtractedValue | undefined {
    for (let node = this.#extracted; node; node = node.previous)
      if (node.name === name) return node.value;
    return this.#initialLabels.get(name);
  }

  setExtracted(name: string, value: ExtractedValue): void {
    this.#extracted = { name, value, previous: this.#extracted };
  }

  deleteExtracted(name: string): void {
    this.#extracted = { name, value: undefined, previous: this.#extracted };
  }

  /** Returns all extracted values as strings, omitting null ones. */
  extractedStrings(): Record<string, string> {
    // Without a prototype, `constructor` and `__proto__` are names like any other.
    const out: Record<string, string> = Object.create(null);
    for (const [name, value] of this.#initialLabels.labels) out[name] = value;
    const nodes: ExtractedNode[] = [];
    for (let node = this.#extracted; node; node = node.previous) nodes.push(node);
    for (const { name, value } of nodes.reverse()) {
      const text = formatExtracted(value);
      if (text === undefined) delete out[name];
      else out[name] = text;
    }
    return out;
  }
}

/**
 * Formats numbers without an exponent, like Go's 'f' format. Returns undefined for null and
 * undefined.
 */
export function formatExtracted(value: ExtractedValue | undefined): string | undefined {
  if (value === null || value === undefined) return undefined;
  if (typeof value === "number") return formatFloat(value);
  return String(value);
}
