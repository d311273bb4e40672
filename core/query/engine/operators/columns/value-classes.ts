/**
 * Groups the distinct values of an index column into classes that a pipeline treats alike, so that
 * the pipeline runs once per class instead of once per value.
 *
 * Each value gets a key, which records how the value fares in every comparison of the pipeline.
 * Values with equal keys form a class. For the filter `latency > 100`:
 *
 *     value    "7"    "42"   "100"  "250"    "900"    "slow"     ""
 *     key      less   less   equal  greater  greater  OWN_CLASS  OWN_CLASS
 *     class    0      0      1      2        2        3          4
 *
 * A column is dictionary-encoded: each distinct value has a code, and its bytes are `text` from
 * `offsets[code]` to `offsets[code + 1]`. Codes below `FIRST_VALUE` mean "absent" or "not indexed".
 */

import { rawBytes } from "../../../../lib/bytes/raw-text.ts";
import { searchBytes } from "../../../../lib/bytes/search.ts";
import { utf8 } from "../../../../lib/bytes/text.ts";
import { type Simplified, simplifyRegex } from "../../../../lib/regex/simplify.ts";
import { decodeText } from "../../../../logql/stages/decode-text.ts";
import { findBytes, matchesAt } from "../../../../logql/stages/find-bytes.ts";
import { getThreshold } from "../../../../logql/stages/label-filter.ts";
import { QUANTITIES, type Quantity } from "../../../../logql/stages/quantity.ts";
import { unwrapQuantity } from "../../../../logql/stages/unwrap.ts";
import type { Unwrap } from "../../../../logql/syntax/ast.ts";
import { FAST_PATHS } from "../../../../model/fast-paths.ts";
import { type Column, FIRST_VALUE } from "../../../../ports/chunk-index.ts";
import {
  type Comparison,
  comparedName,
  hasName,
  type LabelUsage,
  sourceNames,
  testsOnlyEmptiness,
} from "../../plan/label-usage.ts";
import { toPresenceColumn } from "./presence.ts";
import { type Dimension, flagUsedCodes, makeDimension } from "./tuples.ts";

export interface ClassifiedColumn extends Pick<Column, "text" | "offsets">, Dimension {
  /**
   * The number that `unwrap` parses from each dictionary code. Set if values in one class can have
   * different numbers.
   */
  readonly numbers: Float64Array | undefined;
}

/** How a pipeline uses its labels. */
export interface LabelRequirements {
  readonly usage: LabelUsage;
  readonly unwrap: Unwrap | undefined;
}

/** With this many rows per value, classifying unused values is cheaper than finding them. */
const MANY_ROWS_PER_VALUE = 16;

/** A key has two bits per comparison. Both are set for an equal value, and neither for NaN. */
const BITS_PER_COMPARISON = 2;
const AT_MOST = 0b01;
const AT_LEAST = 0b10;
const EQUAL = AT_MOST | AT_LEAST;
/** The key of a value that shares its class with no other. All bits are set, so it never changes. */
const OWN_CLASS = -1;

/**
 * Classifies the values that `rows` use. `labels` are the label names that take their value from
 * this column.
 */
export function classifyColumn(
  storedColumn: Column,
  labels: readonly string[],
  rows: Uint32Array,
  { usage, unwrap }: LabelRequirements,
): ClassifiedColumn {
  const valueMatters = labels.some((name) => hasName(usage.inspected, name));
  const column = valueMatters ? storedColumn : toPresenceColumn(storedColumn, rows);
  const comesFromColumn = (name: string) =>
    sourceNames(name).some((source) => labels.includes(source));
  const comparisons = usage.comparisons.filter(
    (filter) => comesFromColumn(comparedName(filter)) && !testsOnlyEmptiness(filter),
  );
  const needsExactText = labels.some((name) => hasName(usage.verbatim, name));

  const classifier = new ValueClassifier(column, rows);
  let numbers: Float64Array | undefined;
  if (
    needsExactText ||
    comparisons.length > FAST_PATHS.valueClasses.thresholds.maxComparisons ||
    // Only the pipeline itself evaluates an IP range.
    comparisons.some(({ kind }) => kind === "ip") ||
    !FAST_PATHS.valueClasses.take()
  ) {
    classifier.separateAllValues();
  } else {
    classifier.compareValues(comparisons);
    if (unwrap && comesFromColumn(unwrap.name))
      numbers = classifier.parseValues(unwrapQuantity(unwrap));
  }
  const { codes, firstRow, classes, size } = classifier.finish();
  return { codes, firstRow, classes, size, text: column.text, offsets: column.offsets, numbers };
}

/** Computes the key of each value. Its arrays are indexed by dictionary code. */
class ValueClassifier {
  readonly #column: Column;
  /** 1 for each value that may occur in the selected rows. */
  readonly #isUsed: Uint8Array;
  readonly #keys: Int32Array;

  constructor(column: Column, rows: Uint32Array) {
    const codeCount = Math.max(FIRST_VALUE, column.offsets.length - 1);
    this.#column = column;
    this.#isUsed =
      rows.length >= MANY_ROWS_PER_VALUE * codeCount
        ? new Uint8Array(codeCount).fill(1)
        : flagUsedCodes(column, codeCount, rows);
    this.#keys = new Int32Array(codeCount).fill(OWN_CLASS, 0, FIRST_VALUE);
  }

  separateAllValues(): void {
    this.#keys.fill(OWN_CLASS);
  }

  /** Records the result of every comparison in the keys. */
  compareValues(comparisons: readonly Comparison[]): void {
    // Many stages treat an empty value like a missing label.
    this.#setBitsIfEqual("", OWN_CLASS);
    for (const [index, comparison] of comparisons.entries()) {
      const shift = BITS_PER_COMPARISON * index;
      if (comparison.kind === "string") {
        const { op, value } = comparison.matcher;
        if (!op.endsWith("~")) this.#setBitsIfEqual(value, EQUAL << shift);
        else
          for (const filter of simplifyRegex(value, "label"))
            this.#setBitsIfMatching(filter, EQUAL << shift);
      } else if (comparison.kind !== "ip") {
        const numbers = this.parseValues(QUANTITIES[comparison.kind]);
        this.#setOrderBits(numbers, getThreshold(comparison), shift);
      }
    }
  }

  /**
   * Parses the used values as numbers, durations or sizes. An unparsable value gets its own class,
   * because the pipeline's error message quotes it.
   */
  parseValues(quantity: Quantity): Float64Array {
    const { text, offsets } = this.#column;
    const keys = this.#keys;
    const numbers = new Float64Array(keys.length);
    for (let code = FIRST_VALUE; code < keys.length; code++) {
      if (this.#isUsed[code] === 0 || keys[code] === OWN_CLASS) continue;
      const start = offsets[code]!;
      const end = offsets[code + 1]!;
      // The fast parser reads the bytes directly, and returns NaN for any uncommon notation.
      numbers[code] = quantity.parseFast(text, start, end);
      if (!Number.isNaN(numbers[code])) continue;
      const parsed = quantity.parse(decodeText(text, start, end));
      if (parsed === undefined) keys[code] = OWN_CLASS;
      else numbers[code] = parsed;
    }
    return numbers;
  }

  /** Numbers the classes. The classifier must not be used afterwards. */
  finish(): Dimension {
    return makeDimension(this.#column, this.#isUsed, this.#keys);
  }

  #setBitsIfEqual(value: string, bits: number): void {
    const { text, offsets } = this.#column;
    const keys = this.#keys;
    const bytes = rawBytes(value);
    for (let code = FIRST_VALUE; code < keys.length; code++) {
      const start = offsets[code]!;
      const length = offsets[code + 1]! - start;
      if (length === bytes.length && matchesAt(text, bytes, start)) keys[code]! |= bits;
    }
  }

  #setBitsIfMatching(filter: Simplified<"label">, bits: number): void {
    if (filter.kind === "equals") {
      this.#setBitsIfEqual(filter.literal, bits);
      return;
    }
    const { text, offsets } = this.#column;
    const keys = this.#keys;
    const matches = createMatcher(filter);
    const literal = filter.kind === "regex" ? filter.regex.requiredLiteral : utf8(filter.literal);
    for (let code = FIRST_VALUE; code < keys.length; code++) {
      // One search over the whole dictionary skips the values that lack a required literal.
      if (literal !== undefined && literal.length > 0) {
        const hit = searchBytes(text, literal, offsets[code]!);
        if (hit < 0) return;
        while (offsets[code + 1]! <= hit) code++;
      }
      if (this.#isUsed[code] === 1 && matches(text, offsets[code]!, offsets[code + 1]!))
        keys[code]! |= bits;
    }
  }

  #setOrderBits(numbers: Float64Array, threshold: number, shift: number): void {
    const keys = this.#keys;
    for (let code = FIRST_VALUE; code < keys.length; code++) {
      const atMost = numbers[code]! <= threshold ? AT_MOST : 0;
      const atLeast = numbers[code]! >= threshold ? AT_LEAST : 0;
      keys[code]! |= (atMost | atLeast) << shift;
    }
  }
}

function createMatcher(
  filter: Simplified<"label">,
): (text: Uint8Array, start: number, end: number) => boolean {
  if (filter.kind === "regex")
    return (text, start, end) => filter.regex.testBytes(text, start, end);
  const literal = utf8(filter.literal);
  if (filter.kind === "infix")
    return (text, start, end) => findBytes(text, literal, start, end) >= 0;
  return (text, start, end) =>
    end - start >= literal.length &&
    matchesAt(text, literal, filter.kind === "prefix" ? start : end - literal.length);
}
