/**
 * Speeds up queries such as `| json | status >= 500` by dropping rows before `json` or `logfmt`
 * parses them. A WebAssembly routine (the kernel) scans each line for the one field and reports the
 * byte range of its value. A row is dropped if the field is missing or its value certainly fails
 * the filter. All other rows, including those that the kernel cannot decide, go through the real
 * stages.
 *
 * On a malformed line the real parser may extract no value at all, so only filters that also reject
 * a missing label are eligible.
 */
import { type RowKernel, scanSelectedRows, UNDECIDED } from "../../lib/bytes/scan-kernel.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { Block } from "../../model/block.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { LabelFilter } from "../syntax/ast-stages.ts";
import { matchesAt } from "./find-bytes.ts";
import { compare, getThreshold } from "./label-filter.ts";
import { bareName } from "./name-table.ts";
import { getLabelName } from "./parser-hints.ts";
import { QUANTITIES } from "./quantity.ts";
import type { LokiStage } from "./reorder.ts";
import type { BlockPredicate } from "./selection.ts";
import { TRAITS } from "./traits.ts";

/**
 * The eligible label names. A leading underscore is excluded, because such a name may come from a
 * stage or from a key that starts with a digit.
 */
const FIELD_NAME = /^[A-Za-z]\w{0,63}$/;

/**
 * Creates prefilters for the label filters that follow a plain parser. Only neutral stages
 * (see traits.ts) may precede the parser or lie between it and a filter. The caller must skip a
 * prefilter if the stream or its structured metadata has the filtered label.
 */
export function createFieldPrefilters(stages: readonly LokiStage[]): FieldPrefilter[] {
  const parserIndex = stages.findIndex(({ kind }) => !TRAITS[kind].isNeutral);
  const kernel = chooseKernel(stages[parserIndex]);
  if (kernel === undefined) return [];
  const prefilters: FieldPrefilter[] = [];
  for (const stage of stages.slice(parserIndex + 1)) {
    // This stage may add labels or change the line, so later filters may not see the parsed value.
    if (!TRAITS[stage.kind].isNeutral) break;
    if (stage.kind === "label-filter") prefilters.push(...compilePrefilters(kernel, stage.filter));
  }
  return prefilters.slice(0, FAST_PATHS.fieldPrefilter.thresholds.maxFields);
}

function chooseKernel(parser: LokiStage | undefined): RowKernel | undefined {
  if (parser?.kind === "json" && parser.extractions.length === 0 && !parser.arrays)
    return "jsonField";
  if (parser?.kind === "logfmt" && parser.extractions.length === 0 && !parser.keepEmpty)
    return "logfmtField";
  return undefined;
}

/** Returns false if the escape-free value in text[start, end) certainly fails the filter. */
type ValuePredicate = (text: Uint8Array, start: number, end: number) => boolean;

function compilePrefilters(kernel: RowKernel, filter: LabelFilter): FieldPrefilter[] {
  if (filter.kind === "and")
    return [...compilePrefilters(kernel, filter.left), ...compilePrefilters(kernel, filter.right)];
  const name = getLabelName(filter) ?? "";
  // A name that ends in `_extracted` may come from a field without that suffix.
  if (!FIELD_NAME.test(name) || bareName(name) !== name) return [];
  const mayPass = compileValuePredicate(filter);
  return mayPass === undefined ? [] : [new FieldPrefilter(kernel, name, mayPass)];
}

function compileValuePredicate(filter: LabelFilter): ValuePredicate | undefined {
  switch (filter.kind) {
    case "string": {
      const { op, value } = filter.matcher;
      // Only printable ASCII without spaces can be compared as bytes, because decoding turns some
      // other bytes into spaces or U+FFFD.
      if (op !== "=" || !/^[!-~]+$/.test(value)) return undefined;
      const bytes = utf8(value);
      return (text, start, end) => end - start === bytes.length && matchesAt(text, bytes, start);
    }
    case "number":
    case "duration":
    case "bytes": {
      const { op } = filter;
      const { parseFast } = QUANTITIES[filter.kind];
      const operand = getThreshold(filter);
      return (text, start, end) => {
        const value = parseFast(text, start, end);
        return Number.isNaN(value) || compare(value, op, operand);
      };
    }
    default:
      return undefined;
  }
}

class FieldPrefilter implements BlockPredicate {
  readonly name: string;
  readonly #kernel: RowKernel;
  readonly #nulTerminatedName: Uint8Array;
  readonly #mayPass: ValuePredicate;

  constructor(kernel: RowKernel, name: string, mayPass: ValuePredicate) {
    this.name = name;
    this.#kernel = kernel;
    this.#nulTerminatedName = utf8(`${name}\0`);
    this.#mayPass = mayPass;
  }

  /** Sets `marks[i]` to 1 if row `rows[i]` of the block may pass the filter. */
  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    // The kernel needs the lines in ascending order. If it cannot run, every row may pass.
    const valueBounds = block.scattered
      ? undefined
      : scanSelectedRows(this.#kernel, this.#nulTerminatedName, block, rows);
    if (valueBounds === undefined) marks.fill(1);
    else this.#markValues(block.text, valueBounds, marks);
  }

  #markValues(text: Uint8Array, valueBounds: Int32Array, marks: Uint8Array): void {
    for (let index = 0; index < marks.length; index++) {
      // Each row has a start and an end offset. A positive end means that a value was found.
      const end = valueBounds[2 * index + 1]!;
      if (end === UNDECIDED || (end > 0 && this.#mayPass(text, valueBounds[2 * index]!, end)))
        marks[index] = 1;
    }
  }
}
