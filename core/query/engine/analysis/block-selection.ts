/** Leaves most stored chunks and blocks out of the scan for a sample, and remembers the chance of each. */

import { BlockPicker, chooseReadChance } from "../../../analysis/sampling/block-picker.ts";
import type { Stratum } from "../../../analysis/sampling/line-set.ts";
import { Random } from "../../../lib/bytes/random.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { compareBigInts } from "../../../model/bigints.ts";
import type { StreamBlock, StreamId } from "../../../model/block.ts";
import { msToNs } from "../../../model/time.ts";
import { deriveStoredSpan, type Span, type StoredSpan } from "../../../ports/log-source.ts";
import type { ListedSpan } from "../spans/scan-request.ts";

const SHARED_NS = msToNs(2);
/** No sample reads more than about this many lines for each one that it takes. */
export const MAX_STRIDE = 2000;

interface TimeBounds {
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

export class BlockSelection {
  readonly #strata: readonly (TimeBounds & Stratum)[];
  readonly #random: Random;
  /** By fingerprint, the chunks of which only some blocks are read, and the chance of each block. */
  readonly #chances = new Map<bigint, (TimeBounds & { readonly chance: number })[]>();
  #storedChunks = 0;
  #skippableChunks = 0;

  constructor(strata: readonly Stratum[], random: Random) {
    this.#strata = strata.map((stratum) => ({
      ...stratum,
      minTime: msToNs(stratum.startMs),
      maxTime: msToNs(stratum.endMs) - 1n,
    }));
    this.#random = random;
  }

  /** Whether most stored chunks must be read whole, because they overlap or have no line count. */
  get readsMostChunks(): boolean {
    return 2 * this.#skippableChunks < this.#storedChunks;
  }

  /** Returns the spans to read. The same spans give the same choice. */
  select<T extends ListedSpan>(inputs: readonly T[]): T[] {
    const picker = new BlockPicker(this.#random);
    // Sorting by labels puts the pods of a service together, so that the service gets its share too.
    const streams = Array.from(Map.groupBy(inputs, ({ stream }) => stream.fingerprint).values())
      .map((group) => ({ group, key: printLabels(group[0]!.stream.labels) }))
      .sort((a, b) => (a.key < b.key ? -1 : 1));
    const selected: T[] = [];
    for (const { group } of streams) {
      group.sort((a, b) => compareBigInts(a.span!.minTime, b.span!.minTime));
      for (const [input, isAlone] of flagLoneSpans(group)) {
        const { stream, span } = input;
        if (span?.kind === "stored") this.#storedChunks++;
        // Overlapping spans may have the same line, which would have two chances.
        if (span?.kind !== "stored" || !isAlone || span.chunk.ref.entries === 0) {
          selected.push(input);
          continue;
        }
        this.#skippableChunks++;
        const chance = this.#chooseChance(span, span.chunk.ref.entries);
        if (picker.pick(chance))
          selected.push({ ...input, span: this.#selectBlocks(stream, span, chance) });
      }
    }
    return selected;
  }

  /** Returns the chance with which a scanned block was read. */
  findChance({ stream, block }: StreamBlock): number {
    const time = block.times[0]!;
    const blocks = this.#chances.get(stream.fingerprint) ?? [];
    return (
      blocks.findLast(({ minTime, maxTime }) => minTime <= time && time <= maxTime)?.chance ?? 1
    );
  }

  #selectBlocks({ fingerprint }: StreamId, span: StoredSpan, spanChance: number): Span {
    const picker = new BlockPicker(new Random(this.#random.int(0, 2 ** 31)));
    const open = async () =>
      (await span.open()).filter(({ minTime, maxTime, rows }) => {
        const chance = Math.min(spanChance, this.#chooseChance({ minTime, maxTime }, rows));
        if (!picker.pick(chance / spanChance)) return false;
        this.#chances.getOrInsertComputed(fingerprint, () => []).push({ minTime, maxTime, chance });
        return true;
      });
    return deriveStoredSpan(span, { open });
  }

  #chooseChance({ minTime, maxTime }: TimeBounds, lines: number): number {
    let chance = 0;
    for (const stratum of this.#strata) {
      if (stratum.minTime > maxTime || stratum.maxTime < minTime) continue;
      const { maySkipBlocks, stride } = stratum;
      chance = Math.max(
        chance,
        maySkipBlocks ? chooseReadChance(lines, stride) : Math.min(1, MAX_STRIDE / stride),
      );
    }
    return chance;
  }
}

/** The spans are in time order. Bounds are rounded outward, so sharing a millisecond is no overlap. */
function* flagLoneSpans<T extends ListedSpan>(inputs: readonly T[]): Generator<[T, boolean]> {
  let latest: bigint | undefined;
  for (const [index, input] of inputs.entries()) {
    const { minTime, maxTime } = input.span!;
    const next = inputs[index + 1]?.span;
    const overlapsEarlier = latest !== undefined && latest - minTime > SHARED_NS;
    const overlapsLater = next !== undefined && maxTime - next.minTime > SHARED_NS;
    if (latest === undefined || maxTime > latest) latest = maxTime;
    yield [input, !overlapsEarlier && !overlapsLater];
  }
}
