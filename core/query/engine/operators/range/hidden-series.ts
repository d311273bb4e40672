/**
 * Accumulates all series that have the same visible labels, and differ only in their digests (see
 * core/logql/stages/series-digest.ts). There may be one for each line, so none gets an object: a
 * record in two flat arrays holds a digest, and the state of that series in one pane.
 */
import type { Pacer } from "../../../../lib/concurrency/pacer.ts";
import type { Digest } from "../../../../logql/stages/series-digest.ts";
import type { Points } from "../vector/series.ts";
import {
  type Accumulator,
  growWithinBudget,
  type ReserveMemory,
  type SampleSink,
  type StateRange,
  type States,
  type StateWriter,
} from "./accumulator.ts";
import type { Fold, Origin } from "./fold.ts";
import { FoldAccumulator } from "./fold-column.ts";
import type { Panes } from "./panes.ts";
import { QuantileAccumulator } from "./quantile.ts";

/** A record's numbers are the halves of its digest, and then its state. */
const STATE = 2;
const BATCH_POINTS = 1 << 13;
/** In place of a pane: any record of the series. */
const ANY_PANE = -1;
/** Marks a record that another one of its series links to. */
const IS_LINKED = 1 << 30;

export class HiddenSeries implements SampleSink {
  /** A quantile has a record for each sample instead of a fold. */
  readonly #method: Fold | number;
  readonly #recordSize: number;
  readonly #reserve: ReserveMemory;
  #panes = new Int32Array(0);
  #numbers = new Float64Array(0);
  #count = 0;
  /** An open-addressing table of record numbers plus one, by digest and pane. */
  #slots = new Int32Array(0);

  constructor(method: Fold | number, reserve: ReserveMemory) {
    this.#method = method;
    this.#recordSize = STATE + (typeof method === "number" ? 1 : method.stateSize);
    this.#reserve = reserve;
  }

  add(pane: number, value: number, origin: Origin, digest?: Digest): void {
    const method = this.#method;
    const before = this.#count;
    const offset = this.#findState(pane, digest!.low, digest!.high);
    if (typeof method === "number") this.#numbers[offset] = value;
    else if (this.#count > before) method.start(this.#numbers, offset, value, origin);
    else method.add(this.#numbers, offset, value, origin);
  }

  write(out: StateWriter): void {
    out.append(this.#panes, this.#count, this.#numbers, this.#count * this.#recordSize);
  }

  mergeState({ panes, numbers }: States, { paneFrom, paneEnd, numberFrom }: StateRange): void {
    const size = this.#recordSize;
    const fold = this.#method as Fold;
    for (let index = paneFrom, from = numberFrom; index < paneEnd; index++, from += size) {
      const before = this.#count;
      const offset = this.#findState(panes[index]!, numbers[from]! | 0, numbers[from + 1]! | 0);
      if (this.#count === before)
        (fold.merge ?? fold.join)(this.#numbers, offset, numbers, from + STATE);
      else
        for (let field = STATE; field < size; field++)
          this.#numbers[offset + field - STATE] = numbers[from + field]!;
    }
  }

  /** Adds the points of one series after the other, and yields whenever the caller should take them. */
  async *evaluate(panes: Panes, points: Points, pacer: Pacer): AsyncGenerator<void> {
    const links = await this.#linkSeries(pacer);
    for (let record = 0; record < this.#count; record++) {
      if (links[record]! & IS_LINKED) continue;
      if (links[record] !== 0 || !this.#tryEvaluateSingle(record, panes, points))
        await this.#collectSeries(record, links).evaluateWindows(panes, points, pacer);
      if (points.count < BATCH_POINTS) continue;
      yield;
      await pacer.step();
    }
    if (points.count > 0) yield;
  }

  /** Returns for each record the number of the next one of its series, or 0. */
  async #linkSeries(pacer: Pacer): Promise<Int32Array> {
    const links = new Int32Array(this.#count);
    const slots = new Int32Array(this.#slots.length);
    this.#reserve(links.byteLength + slots.byteLength);
    for (let record = 0; record < this.#count; record++) {
      const slot = this.#findSlotOfRecord(slots, ANY_PANE, record);
      if (slots[slot] !== 0) {
        links[slots[slot]! - 1]! |= record;
        links[record] = IS_LINKED;
      }
      slots[slot] = record + 1;
      if ((record + 1) % BATCH_POINTS === 0) await pacer.step();
    }
    return links;
  }

  /** A series with one record has the same value in every window of that pane. */
  #tryEvaluateSingle(record: number, panes: Panes, points: Points): boolean {
    const method = this.#method;
    const offset = record * this.#recordSize + STATE;
    const isQuantile = typeof method === "number";
    const value = isQuantile ? this.#numbers[offset]! : method.result(this.#numbers, offset);
    if (isQuantile && !(method >= 0 && method <= 1 && Number.isFinite(value))) return false;
    const pane = this.#panes[record]!;
    for (
      let step = panes.firstStepByPane[pane]!;
      step < panes.stepCount && panes.first[step]! <= pane;
      step++
    )
      points.add(step, value);
    return true;
  }

  #collectSeries(first: number, links: Int32Array): Accumulator {
    const method = this.#method;
    // It is smaller than its records, and lives only until its points are known.
    const reserve = () => {};
    const series =
      typeof method === "number"
        ? new QuantileAccumulator(method, reserve)
        : new FoldAccumulator(method, reserve);
    const states = { panes: this.#panes, numbers: this.#numbers };
    let record = first;
    do {
      const start = record * this.#recordSize;
      series.mergeState(states, {
        paneFrom: record,
        paneEnd: record + 1,
        numberFrom: start + STATE,
        numberEnd: start + this.#recordSize,
      });
      record = links[record]! & ~IS_LINKED;
    } while (record !== 0);
    return series;
  }

  /** Returns the offset of a record's state, after adding the record if it is new. */
  #findState(pane: number, low: number, high: number): number {
    if (this.#count === this.#panes.length) this.#grow();
    if (typeof this.#method !== "number") {
      const slot = this.#findSlot(this.#slots, pane, low, high);
      if (this.#slots[slot] !== 0) return (this.#slots[slot]! - 1) * this.#recordSize + STATE;
      this.#slots[slot] = this.#count + 1;
    }
    const offset = this.#count * this.#recordSize;
    this.#panes[this.#count++] = pane;
    this.#numbers[offset] = low;
    this.#numbers[offset + 1] = high;
    return offset + STATE;
  }

  #findSlotOfRecord(slots: Int32Array, pane: number, record: number): number {
    const offset = record * this.#recordSize;
    return this.#findSlot(slots, pane, this.#numbers[offset]! | 0, this.#numbers[offset + 1]! | 0);
  }

  /** Returns the slot that has such a record, or else an empty one. */
  #findSlot(slots: Int32Array, pane: number, low: number, high: number): number {
    const mask = slots.length - 1;
    for (let slot = (low ^ Math.imul(pane, high | 1)) & mask; ; slot = (slot + 1) & mask) {
      const record = slots[slot]! - 1;
      if (record < 0) return slot;
      const offset = record * this.#recordSize;
      const isSeries = this.#numbers[offset] === low && this.#numbers[offset + 1] === high;
      if (isSeries && (pane === ANY_PANE || this.#panes[record] === pane)) return slot;
    }
  }

  #grow(): void {
    this.#panes = growWithinBudget(this.#panes, 2, this.#reserve);
    this.#numbers = growWithinBudget(this.#numbers, 2 * this.#recordSize, this.#reserve);
    this.#slots = growWithinBudget(this.#slots, 4, this.#reserve).fill(0);
    if (typeof this.#method === "number") return;
    for (let record = 0; record < this.#count; record++)
      this.#slots[this.#findSlotOfRecord(this.#slots, this.#panes[record]!, record)] = record + 1;
  }
}
