/** Numbers the lines of a scenario and records which were acknowledged, to judge what comes back. */
import type { PushStream } from "./api.ts";

export class Ledger {
  readonly #lineBytes: number;
  /** The numbers of the lines, in the order of their acknowledgement. */
  readonly #acknowledged: number[] = [];
  #sent = 0;

  /** A line is its own number, padded with spaces to `lineBytes`. */
  constructor(lineBytes: number) {
    this.#lineBytes = lineBytes;
  }

  get sent(): number {
    return this.#sent;
  }

  get acknowledged(): number {
    return this.#acknowledged.length;
  }

  /** Returns new entries. Adding the line's number to the time makes each timestamp unique. */
  createEntries(count: number, timeMs: number): string[][] {
    return Array.from({ length: count }, () => [
      `${BigInt(timeMs) * 1_000_000n + BigInt(this.#sent)}`,
      this.#format(this.#sent++),
    ]);
  }

  acknowledge(streams: readonly PushStream[]): void {
    for (const { values } of streams)
      for (const [, line] of values) this.#acknowledged.push(Number(line));
  }

  /**
   * Compares a result with the first `expected` acknowledged lines. A spurious line is a duplicate,
   * or was never sent.
   */
  compare(lines: readonly string[], expected = this.acknowledged) {
    const wasSent = (line: string) =>
      Number(line) < this.#sent && line === this.#format(Number(line));
    const found = new Set(lines.filter(wasSent).map(Number));
    const lost = this.#acknowledged.slice(0, expected).filter((number) => !found.has(number));
    return { lost: lost.length, spurious: lines.length - found.size };
  }

  #format(number: number): string {
    return `${number}`.padEnd(this.#lineBytes);
  }
}
