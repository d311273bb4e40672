/**
 * Implements `unwrap`, which takes a sample's value from a label, as in `| unwrap duration(took)`.
 * It also applies the label filters that follow.
 */
import type { Unwrap } from "../syntax/ast.ts";
import type { LabelPredicate } from "./label-builder.ts";
import { compileLabelFilter } from "./label-filter.ts";
import type { NameTable } from "./name-table.ts";
import { QUANTITIES, type Quantity, readQuantity } from "./quantity.ts";
import type { Row } from "./row.ts";

const UNWRAP_ERROR = "SampleExtractionErr";

const CONVERSIONS: Readonly<Record<NonNullable<Unwrap["conversion"]>, Quantity>> = {
  bytes: QUANTITIES.bytes,
  duration: QUANTITIES.duration,
  duration_seconds: QUANTITIES.duration,
};

/** Returns the parser for the unwrapped label: of numbers, durations or byte sizes. */
export function unwrapQuantity({ conversion }: Unwrap): Quantity {
  return conversion === undefined ? QUANTITIES.number : CONVERSIONS[conversion];
}

/** A compiled `unwrap` clause, which reads the sample value of each row. */
export class UnwrapValue {
  readonly #id: number;
  readonly #conversion: Quantity;
  readonly #filters: readonly LabelPredicate[];

  constructor(unwrap: Unwrap, names: NameTable) {
    this.#id = names.id(unwrap.name);
    this.#conversion = unwrapQuantity(unwrap);
    this.#filters = unwrap.filters.map((filter) => compileLabelFilter(filter, names));
  }

  /**
   * Returns the sample value, or undefined if the label is missing or empty or a filter after
   * `unwrap` rejects the row. An invalid value yields 0 and sets the row's error.
   */
  read({ labels }: Row): number | undefined {
    const value = readQuantity(labels, this.#id, this.#conversion);
    if (value === undefined || value === "") return undefined;
    // A string result is the text that could not be parsed.
    if (typeof value === "string") {
      labels.error = UNWRAP_ERROR;
      labels.details = this.#conversion.describeError(value);
    }
    for (const filter of this.#filters) if (!filter.test(labels)) return undefined;
    return typeof value === "number" ? value : 0;
  }
}
