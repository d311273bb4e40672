/**
 * Groups the values of a column that a pipeline cannot tell apart. A latency that is only compared
 * and unwrapped has thousands of values, but two or three outcomes.
 */
import { rawBytes } from "../../../../lib/bytes/raw-text.ts";
import { decodeText } from "../../../../logql/stages/decode-text.ts";
import { matchesAt } from "../../../../logql/stages/find-bytes.ts";
import { threshold } from "../../../../logql/stages/label-filter.ts";
import { QUANTITIES, type Quantity } from "../../../../logql/stages/quantity.ts";
import { unwrapQuantity } from "../../../../logql/stages/unwrap.ts";
import type { Unwrap } from "../../../../logql/syntax/ast.ts";
import { type Column, FIRST_VALUE } from "../../../../ports/chunk-index.ts";
import { comparedName, hasName, type LabelUsage, sourceNames } from "../../plan/label-usage.ts";
import { type Dimension, makeDimension, usedCodes } from "./tuples.ts";

export interface ClassifiedColumn extends Column, Dimension {
  /** By code, the unwrapped value, where the values of a class differ in it. */
  readonly numbers: Float64Array | undefined;
}

/** Each comparison takes a pass over the values without yielding, and two bits of a key. */
const COMPARISONS_MAX = 8;

/** `labels` are the names under which the pipeline receives the column's values. */
export function classifyColumn(
  column: Column,
  labels: readonly string[],
  rows: Uint32Array,
  { usage, unwrap }: { readonly usage: LabelUsage; readonly unwrap: Unwrap | undefined },
): ClassifiedColumn {
  const { codes, text, offsets } = column;
  const codeCount = Math.max(FIRST_VALUE, offsets.length - 1);
  const used = usedCodes(codes, codeCount, rows);
  const receives = (name: string) => sourceNames(name).some((it) => labels.includes(it));
  const comparisons = usage.comparisons.filter((it) => receives(comparedName(it)));
  const isVerbatim =
    labels.some((name) => hasName(usage.verbatim, name)) ||
    comparisons.length > COMPARISONS_MAX ||
    comparisons.some(
      (it) => it.kind === "ip" || (it.kind === "string" && it.matcher.op.endsWith("~")),
    );
  // A negative key is a class of its own: for an empty value, and where an error quotes the value.
  const keys = new Int32Array(codeCount).fill(-1, 0, isVerbatim ? codeCount : FIRST_VALUE);
  let numbers: Float64Array | undefined;
  if (!isVerbatim) {
    markEqual(column, keys, "", -1);
    comparisons.forEach((it, at) => {
      const bit = 1 << (2 * at);
      if (it.kind === "string") markEqual(column, keys, it.matcher.value, bit);
      else if (it.kind !== "ip")
        markOrder(parseValues(column, used, keys, QUANTITIES[it.kind]), keys, threshold(it), bit);
    });
    if (unwrap && receives(unwrap.name))
      numbers = parseValues(column, used, keys, unwrapQuantity(unwrap));
  }
  const { classes, size } = makeDimension(codes, used, keys);
  return { codes, classes, size, text, offsets, numbers };
}

function markEqual({ text, offsets }: Column, keys: Int32Array, value: string, bit: number) {
  const bytes = rawBytes(value);
  for (let code = FIRST_VALUE; code < keys.length; code++) {
    const start = offsets[code]!;
    if (offsets[code + 1]! - start === bytes.length && matchesAt(text, bytes, start))
      keys[code]! |= bit;
  }
}

/** Less, equal, greater and NaN get different bits. */
function markOrder(values: Float64Array, keys: Int32Array, limit: number, bit: number): void {
  for (let code = FIRST_VALUE; code < keys.length; code++)
    keys[code]! |= (values[code]! <= limit ? bit : 0) | (values[code]! >= limit ? bit << 1 : 0);
}

function parseValues(
  { text, offsets }: Column,
  used: Uint8Array,
  keys: Int32Array,
  { quick, read }: Quantity,
) {
  const values = new Float64Array(used.length);
  for (let code = FIRST_VALUE; code < used.length; code++) {
    if (used[code] === 0 || keys[code]! < 0) continue;
    values[code] = quick(text, offsets[code]!, offsets[code + 1]!);
    if (!Number.isNaN(values[code])) continue;
    const value = read(decodeText(text, offsets[code]!, offsets[code + 1]!));
    if (value === undefined) keys[code] = -1;
    else values[code] = value;
  }
  return values;
}
