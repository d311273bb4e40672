/**
 * Identifies a row's series by a 64-bit hash of its labels, as Loki does, without decoding or sorting
 * them. In `avg by (a) (avg_over_time(… | json | unwrap b [1m]))` nearly every line is a series, of
 * which the result needs only `a`. The hash is the same in every thread and process.
 */
import type { Grouping } from "../syntax/ast.ts";
import { STREAM } from "./added-labels.ts";
import type { BaseLabels } from "./base-labels.ts";
import { DETAILS } from "./error-labels.ts";
import type { LabelBuilder } from "./label-builder.ts";
import type { NameTable } from "./name-table.ts";

const LOW_FACTOR = 0x85ebca6b | 0;
const HIGH_FACTOR = 0xc2b2ae35 | 0;
/** No UTF-16 unit has this value. */
const SEPARATOR = 0x1_0000;

export interface Digest {
  readonly low: number;
  readonly high: number;
}

/** A row with an error keeps all its labels, so it needs no other. */
const NO_DIGEST: Digest = { low: 0, high: 0 };

/** Returns undefined unless the grouping hides labels. */
export function createDigester(
  output: Grouping | undefined,
  names: NameTable,
): SeriesDigester | undefined {
  return output?.visibleNames && new SeriesDigester(names, output.names[0]);
}

export class SeriesDigester {
  readonly #names: NameTable;
  readonly #unwrappedId: number;
  readonly #detailsId: number;
  #generation: number;
  #nameHashes: (Digest | undefined)[] = [];
  #base: BaseLabels | undefined;
  #baseHashes: (Digest & { readonly id: number })[] = [];
  /** The two halves of the hash of the current label. */
  #low = 0;
  #high = 0;

  /** The unwrapped label is no part of a series. */
  constructor(names: NameTable, unwrapped: string | undefined) {
    this.#names = names;
    this.#unwrappedId = unwrapped === undefined ? -1 : names.id(unwrapped);
    this.#detailsId = names.id(DETAILS);
    this.#generation = names.generation;
  }

  /** The labels' hashes are added up, so their order does not matter. */
  digest(labels: LabelBuilder): Digest {
    if (labels.error !== "") return NO_DIGEST;
    this.#prepare(labels.base);
    // The details of a dropped error stay in a series, unless it has been grouped for `unwrap`.
    const hasDetails = labels.details !== "" && this.#unwrappedId < 0 && !labels.isUnchanged;
    const skippedId = hasDetails ? this.#detailsId : this.#unwrappedId;
    if (hasDetails) this.#hashLabel(this.#detailsId, labels.details);
    let low = hasDetails ? this.#low : 0;
    let high = hasDetails ? this.#high : 0;
    for (const hash of this.#baseHashes) {
      if (
        hash.id === skippedId ||
        labels.getOrigin(hash.id) !== STREAM ||
        labels.get(hash.id) === undefined
      )
        continue;
      low = (low + hash.low) | 0;
      high = (high + hash.high) | 0;
    }
    for (let slot = 0; slot < labels.count; slot++) {
      const id = labels.id(slot);
      if (id === skippedId) continue;
      this.#startLabel(id);
      if (labels.readBytes(id, this.#addAscii) !== 1) this.#addText(labels.value(slot));
      low = (low + this.#low) | 0;
      high = (high + this.#high) | 0;
    }
    return { low, high };
  }

  #prepare(base: BaseLabels): void {
    if (this.#generation !== this.#names.generation) {
      this.#generation = this.#names.generation;
      this.#nameHashes = [];
    } else if (base === this.#base) return;
    this.#base = base;
    this.#baseHashes = base.labels.map(([name, value]) => {
      const id = this.#names.id(name);
      this.#hashLabel(id, value);
      return { id, low: this.#low, high: this.#high };
    });
  }

  #hashLabel(id: number, value: string): void {
    this.#startLabel(id);
    this.#addText(value);
  }

  #startLabel(id: number): void {
    const known = this.#nameHashes[id];
    this.#low = known?.low ?? HIGH_FACTOR;
    this.#high = known?.high ?? LOW_FACTOR;
    if (known !== undefined) return;
    this.#addText(this.#names.text(id));
    this.#nameHashes[id] = { low: this.#low, high: this.#high };
  }

  #addText(text: string): void {
    let low = this.#low;
    let high = this.#high;
    for (let index = 0; index < text.length; index++) {
      low = mix(low, text.charCodeAt(index), LOW_FACTOR);
      high = mix(high, text.charCodeAt(index), HIGH_FACTOR);
    }
    this.#endText(low, high);
  }

  /** Returns 1 if it has done what `addText` would, and 0 if the bytes must be decoded. */
  readonly #addAscii = (bytes: Uint8Array, start: number, end: number): number => {
    let low = this.#low;
    let high = this.#high;
    for (let offset = start; offset < end; offset++) {
      const byte = bytes[offset]!;
      if (byte >= 0x80) return 0;
      low = mix(low, byte, LOW_FACTOR);
      high = mix(high, byte, HIGH_FACTOR);
    }
    this.#endText(low, high);
    return 1;
  };

  #endText(low: number, high: number): void {
    this.#low = mix(mix(low, SEPARATOR, LOW_FACTOR), high, HIGH_FACTOR);
    this.#high = mix(mix(high, SEPARATOR, HIGH_FACTOR), this.#low, LOW_FACTOR);
  }
}

function mix(hash: number, unit: number, factor: number): number {
  const product = Math.imul(hash ^ unit, factor);
  return product ^ (product >>> 15);
}
