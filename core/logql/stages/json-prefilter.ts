/**
 * Tests one field of JSON lines without parsing the others, for `| json | status >= 500`. A kernel
 * finds the only value that the label can have. The parser extracts either that value or
 * none, so only filters that also reject a missing label can be tested in this way.
 */
import { scanRows, UNDECIDED } from "../../lib/bytes/scan-kernel.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { Block } from "../../model/block.ts";
import type { LabelFilter } from "../syntax/ast-stages.ts";
import { matchesAt } from "./find-bytes.ts";
import { compare, threshold } from "./label-filter.ts";
import { bareName } from "./name-table.ts";
import { getLabelName } from "./parser-hints.ts";
import { QUANTITIES } from "./quantity.ts";
import type { LokiStage } from "./reorder.ts";
import type { BlockTest } from "./selection.ts";
import { TRAITS } from "./traits.ts";

/** Each test is a pass over the remaining rows. */
const TESTS_MAX = 3;
/** A leading underscore may come from a stage, or from a key that starts with a digit. */
const FIELD_NAME = /^[A-Za-z]\w{0,63}$/;

/** Every row that passes the stages passes these, unless its stream or metadata has the name. */
export function createJsonFieldTests(stages: readonly LokiStage[]): JsonFieldTest[] {
  const at = stages.findIndex(({ kind }) => !TRAITS[kind].isNeutral);
  const parser = stages[at];
  if (parser?.kind !== "json" || parser.extractions.length > 0 || parser.arrays) return [];
  const tests: JsonFieldTest[] = [];
  for (const stage of stages.slice(at + 1)) {
    if (!TRAITS[stage.kind].isNeutral) break;
    if (stage.kind === "label-filter") tests.push(...fromFilter(stage.filter));
  }
  return tests.slice(0, TESTS_MAX);
}

/** False if a value, which has no escapes, certainly fails the filter. */
type ValueTest = (text: Uint8Array, start: number, end: number) => boolean;

function fromFilter(filter: LabelFilter): JsonFieldTest[] {
  if (filter.kind === "and") return [...fromFilter(filter.left), ...fromFilter(filter.right)];
  const name = getLabelName(filter) ?? "";
  if (!FIELD_NAME.test(name) || bareName(name) !== name) return [];
  const mayPass = compileValueTest(filter);
  return mayPass === undefined ? [] : [new JsonFieldTest(name, mayPass)];
}

function compileValueTest(filter: LabelFilter): ValueTest | undefined {
  switch (filter.kind) {
    case "string": {
      const { op, value } = filter.matcher;
      // Decoding can turn other bytes into spaces or U+FFFD.
      if (op !== "=" || !/^[!-~]+$/.test(value)) return undefined;
      const bytes = utf8(value);
      return (text, start, end) => end - start === bytes.length && matchesAt(text, bytes, start);
    }
    case "number":
    case "duration":
    case "bytes": {
      const { op } = filter;
      const { quick } = QUANTITIES[filter.kind];
      const operand = threshold(filter);
      return (text, start, end) => {
        const value = quick(text, start, end);
        return Number.isNaN(value) || compare(value, op, operand);
      };
    }
    default:
      return undefined;
  }
}

class JsonFieldTest implements BlockTest {
  readonly name: string;
  readonly #argument: Uint8Array;
  readonly #mayPass: ValueTest;

  constructor(name: string, mayPass: ValueTest) {
    this.name = name;
    this.#argument = utf8(`${name}\0`);
    this.#mayPass = mayPass;
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    const { text, starts, ends, scattered } = block;
    const lines = { starts: gather(starts, rows), ends: gather(ends, rows), count: rows.length };
    const values = scattered ? undefined : scanRows("jsonField", this.#argument, text, lines);
    if (values === undefined) marks.fill(1);
    else this.#markValues(text, values, marks);
  }

  #markValues(text: Uint8Array, values: Int32Array, marks: Uint8Array): void {
    for (let index = 0; index < marks.length; index++) {
      const end = values[2 * index + 1]!;
      if (end === UNDECIDED || (end > 0 && this.#mayPass(text, values[2 * index]!, end)))
        marks[index] = 1;
    }
  }
}

function gather(column: Uint32Array, rows: Uint32Array): Uint32Array {
  const isContiguous = rows.at(-1)! - rows[0]! === rows.length - 1;
  return isContiguous ? column.subarray(rows[0]) : rows.map((row) => column[row]!);
}
