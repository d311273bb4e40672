/**
 * Implements label filter stages, such as `| level="error" and took > 1s`, which compare label
 * values as strings, numbers, durations, sizes or IP addresses.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { compileIp } from "../../lib/regex/ip.ts";
import { type Simplified, simplifyRegex } from "../../lib/regex/simplify.ts";
import { ANY_METADATA } from "../../model/matcher.ts";
import type { CompareOp, LabelFilter } from "../syntax/ast-stages.ts";
import { ERROR } from "./error-labels.ts";
import type { LabelBuilder, LabelPredicate } from "./label-builder.ts";
import type { NameTable } from "./name-table.ts";
import { QUANTITIES, type Quantity, readQuantity } from "./quantity.ts";
import type { Row, RowStage } from "./row.ts";

const FILTER_ERROR = "LabelFilterErr";
const NS_PER_SECOND = 1_000_000_000n;

export class LabelFilterStage implements RowStage {
  readonly labelsOnly = true;
  readonly #predicate: LabelPredicate;

  constructor(test: LabelPredicate) {
    this.#predicate = test;
  }

  run(row: Row): boolean {
    return this.#predicate.test(row.labels);
  }
}

export function compileLabelFilter(filter: LabelFilter, names: NameTable): LabelPredicate {
  switch (filter.kind) {
    case "and":
      return both(compileLabelFilter(filter.left, names), compileLabelFilter(filter.right, names));
    case "or":
      return either(
        compileLabelFilter(filter.left, names),
        compileLabelFilter(filter.right, names),
      );
    case "string":
      return compileStringFilter(filter.matcher, names);
    case "ip":
      return compileIpFilter(filter, names);
    default:
      return new QuantityPredicate(
        names.id(filter.name),
        filter.op,
        QUANTITIES[filter.kind],
        filter,
      );
  }
}

/**
 * Combines two predicates with `and`. It does not short-circuit, because the right side may set an
 * error.
 */
function both(left: LabelPredicate, right: LabelPredicate): LabelPredicate {
  return {
    test(labels) {
      const first = left.test(labels);
      return right.test(labels) && first;
    },
  };
}

function either(left: LabelPredicate, right: LabelPredicate): LabelPredicate {
  return { test: (labels) => left.test(labels) || right.test(labels) };
}

type StringFilter = Extract<LabelFilter, { kind: "string" }>;

/**
 * Compiles `=`, `!=`, `=~` or `!~`. A missing label has the value "". A filter can read the row's
 * `__error__`, but not its `__error_details__`. `__metadata__` tests all structured metadata.
 */
function compileStringFilter(
  { name, op, value }: StringFilter["matcher"],
  names: NameTable,
): LabelPredicate {
  const isNegated = op === "!=" || op === "!~";
  const isPattern = op === "=~" || op === "!~";
  if (name === ERROR || name === ANY_METADATA) {
    const test: ValuePredicate = isPattern
      ? compileRegexPredicate(value)
      : (text) => text === value;
    if (name === ANY_METADATA) return { test: (labels) => labels.someMetadata(test) !== isNegated };
    return { test: (labels) => test(labels.error) !== isNegated };
  }
  const id = names.id(name);
  if (isPattern) {
    const test = compileRegexPredicate(value);
    return { test: (labels) => test(labels.get(id) ?? "") !== isNegated };
  }
  return new EqualsPredicate(id, value, isNegated);
}

class EqualsPredicate implements LabelPredicate {
  readonly #id: number;
  readonly #value: string;
  readonly #bytes: Uint8Array | undefined;
  readonly #isNegated: boolean;

  constructor(id: number, value: string, isNegated: boolean) {
    this.#id = id;
    this.#value = value;
    // Decoding can turn other bytes into spaces or U+FFFD, so such values must be compared as
    // strings.
    this.#bytes = /[ \ufffd]/.test(value) ? undefined : utf8(value);
    this.#isNegated = isNegated;
  }

  test(labels: LabelBuilder): boolean {
    return labels.equals(this.#id, this.#value, this.#bytes) !== this.#isNegated;
  }
}

/**
 * Compares a label with a number, duration or size. A row without the label is dropped. A row with
 * an unparsable value is kept and gets an error.
 */
class QuantityPredicate implements LabelPredicate {
  readonly #id: number;
  readonly #op: CompareOp;
  readonly #quantity: Quantity;
  readonly #threshold: number;

  constructor(id: number, op: CompareOp, quantity: Quantity, filter: QuantityFilter) {
    this.#id = id;
    this.#op = op;
    this.#quantity = quantity;
    this.#threshold = getThreshold(filter);
  }

  test(labels: LabelBuilder): boolean {
    const value = readQuantity(labels, this.#id, this.#quantity);
    if (value === undefined) return false;
    if (typeof value === "number") return compare(value, this.#op, this.#threshold);
    // A row keeps its first error.
    if (labels.error === "") {
      labels.error = FILTER_ERROR;
      labels.details = this.#quantity.describeError(value);
    }
    return true;
  }
}

type QuantityFilter = Extract<LabelFilter, { kind: "number" | "duration" | "bytes" }>;

/** Returns the number that the filter compares with. A duration is converted to seconds. */
export function getThreshold(filter: QuantityFilter): number {
  if (filter.kind === "number") return filter.value;
  if (filter.kind === "bytes") return Number(filter.value);
  // This is the same arithmetic as goDurationSeconds, so that equal durations compare equal.
  return Number(filter.value / NS_PER_SECOND) + Number(filter.value % NS_PER_SECOND) / 1e9;
}

function compare(value: number, op: CompareOp, operand: number): boolean {
  switch (op) {
    case ">":
      return value > operand;
    case ">=":
      return value >= operand;
    case "<":
      return value < operand;
    case "<=":
      return value <= operand;
    case "==":
      return value === operand;
    case "!=":
      return value !== operand;
  }
}

type IpFilter = Extract<LabelFilter, { kind: "ip" }>;

/** Searches the value for addresses. Both `=` and `!=` require the label to exist. */
function compileIpFilter({ name, op, pattern }: IpFilter, names: NameTable): LabelPredicate {
  const id = names.id(name);
  const ip = compileIp(pattern);
  const isNegated = op === "!=";
  return {
    test(labels) {
      // Unlike other filters, `ip()` passes every row that already has an error.
      if (labels.error !== "") return true;
      const value = labels.get(id);
      return value !== undefined && ip.test(value) !== isNegated;
    },
  };
}

// Regex predicates on label values, for `| a=~"…"`.

type ValuePredicate = (value: string) => boolean;

/** Returns a predicate that is true if the pattern matches the whole value. */
export function compileRegexPredicate(pattern: string): ValuePredicate {
  if (pattern === ".+") return (value) => value !== "";
  const tests = simplifyRegex(pattern, "label").map(compileSimplified);
  return tests.length === 1 ? tests[0]! : (value) => tests.some((test) => test(value));
}

function compileSimplified(filter: Simplified<"label">): ValuePredicate {
  if (filter.kind === "regex") return (value) => filter.regex.test(value);
  const { literal } = filter;
  switch (filter.kind) {
    case "equals":
      return (value) => value === literal;
    case "prefix":
      return (value) => value.startsWith(literal);
    case "suffix":
      return (value) => value.endsWith(literal);
    case "infix":
      return (value) => value.includes(literal);
  }
}
