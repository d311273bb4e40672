/**
 * What `unwrap` makes of each value of a column. Values of a duration are mostly different in each line, so that no line
 * stands for many; but where nothing else looks at the label, its value is a matter of its text alone.
 */

import { compileExtractor, sampleGrouping } from "../logql/stages/extract.ts";
import { stageOfParser } from "../logql/stages/field-parser.ts";
import { metricHints } from "../logql/stages/hints.ts";
import { templateFields } from "../logql/stages/template.ts";
import type { RangeAggregation, Unwrap } from "../logql/syntax/ast.ts";
import type { StreamId } from "../model/block.ts";
import type { FieldParser, Fields } from "../model/fields.ts";
import type { ValueColumn } from "../model/value-column.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import { linesOfColumn } from "./kind-lines.ts";

/** Fewer values have kinds of their own soon enough. */
const VALUES_MIN = 256;
const NOBODY: StreamId = { labels: [], fingerprint: 0n };

/** A column whose values are taken by themselves. */
export interface UnwrappedColumn {
  readonly column: ValueColumn;
  /** By number of value; the first stands for no value. */
  readonly values: Float64Array;
  /** The column as one of a single value, which all rows share that have any. */
  readonly presence: ValueColumn;
}

/** By column, what was made of it for each form of `unwrap`. */
const known = new WeakMap<ValueColumn, Map<string, UnwrappedColumn | undefined>>();

/** Undefined when the label matters elsewhere, or has a value that is no number. */
export function unwrappedColumn(
  aggregation: RangeAggregation,
  { form: parser, columns }: Fields,
  search: ByteSearch,
): UnwrappedColumn | undefined {
  // Slots have few values.
  if (typeof parser !== "string") return undefined;
  const { unwrap } = aggregation.range;
  const column = columns.find(({ name }) => name === unwrap?.name);
  if (unwrap === undefined || column === undefined || column.values.length < VALUES_MIN)
    return undefined;
  if (isSeenElsewhere(aggregation, unwrap)) return undefined;
  const form = `${parser} ${unwrap.conversion}`;
  const forms = known.get(column) ?? new Map<string, UnwrappedColumn | undefined>();
  known.set(column, forms);
  if (!forms.has(form)) forms.set(form, readColumn(column, { parser, unwrap, search }));
  return forms.get(form);
}

function isSeenElsewhere({ range, ...aggregation }: RangeAggregation, unwrap: Unwrap): boolean {
  const { stages } = range.log;
  const grouping = sampleGrouping({ ...aggregation, range });
  // Filters behind `unwrap` still see the label.
  const filters = unwrap.filters.map((filter) => ({ kind: "label-filter", filter }) as const);
  const needs = { stages: [...stages, ...filters], grouping, fieldsOf: templateFields };
  const isOverwritten = stages.some(
    (stage) =>
      stage.kind === "label-format" && stage.formats.some(({ name }) => name === unwrap.name),
  );
  const hasCondition = stages.some(
    (stage) =>
      (stage.kind === "drop" || stage.kind === "keep") &&
      stage.names.some(({ name, matcher }) => name === unwrap.name && matcher !== undefined),
  );
  return isOverwritten || hasCondition || (metricHints(needs).wanted?.has(unwrap.name) ?? true);
}

function readColumn(
  column: ValueColumn,
  { parser, unwrap, search }: { parser: FieldParser; unwrap: Unwrap; search: ByteSearch },
): UnwrappedColumn | undefined {
  const extractor = compileExtractor(
    {
      kind: "range",
      op: "sum_over_time",
      range: {
        log: { kind: "log", matchers: [], stages: [stageOfParser(parser)] },
        unwrap: { ...unwrap, filters: [] },
        range: 1n,
        offset: 0n,
      },
      grouping: { without: false, names: [] },
    },
    // A value that cannot be read is left out.
    { search, counts: () => false },
  );
  const lines = linesOfColumn(column, parser);
  const samples = extractor.forStream(NOBODY).run(lines, { first: 0, end: lines.rows });
  if (samples.count < lines.rows) return undefined;
  const values = new Float64Array(lines.rows + 1);
  values.set(samples.values.subarray(0, samples.count), 1);
  const numbers = new Uint8Array(column.numbers.length);
  for (let row = 0; row < numbers.length; row++) numbers[row] = column.numbers[row] === 0 ? 0 : 1;
  return { column, values, presence: { name: column.name, values: [column.values[0]!], numbers } };
}
