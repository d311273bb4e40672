/**
 * Answers JSON paths that end at or within an array from the index, which has the text of arrays.
 * The scanner reads each distinct array once.
 */
import { getExtractKernel } from "../../../../lib/bytes/extract-kernel.ts";
import { ByteWriter } from "../../../../lib/bytes/writer.ts";
import type { PathStep } from "../../../../logql/stages/path-parser.ts";
import { listPositions } from "../../../../logql/stages/selection.ts";
import { type Column, FIRST_VALUE, UNKNOWN } from "../../../../ports/chunk-index.ts";
import { getPathName } from "../text/column-selector.ts";
import { Extractor } from "../text/extractor.ts";
import { flagUsedCodes } from "./tuples.ts";

/** The code of a well-formed line. */
const VALID = FIRST_VALUE;

/** Returns the column of a path within the arrays, for `rows`. It is ABSENT where the path is missing. */
export function readArrayPath(
  arrays: Column,
  steps: readonly PathStep[],
  rows: Uint32Array,
): Column {
  const isUsed = flagUsedCodes(arrays, arrays.offsets.length, rows);
  const usedCodes = listPositions(isUsed.length).filter(
    (code) => code >= FIRST_VALUE && isUsed[code] === 1,
  );
  const name = getPathName(["", ...steps]);
  const step = {
    kind: "parse",
    key: "",
    format: { kind: "json-paths" },
    columns: [name],
    keepsLongValues: true,
  } as const;
  const extractor = new Extractor(getExtractKernel()!, [step]);
  const found = extractor.createColumns(usedCodes.length)[0]!;
  extractor.extract(
    [{ block: wrapInObjects(arrays, usedCodes), rows: listPositions(usedCodes.length) }],
    [found],
    0,
  );
  const values = found.getField(name).snapshot();
  const newCodes = new Uint16Array(isUsed.length).fill(UNKNOWN);
  for (let line = 0; line < usedCodes.length; line++)
    if (found.outcomes[line] === VALID) newCodes[usedCodes[line]!] = values.codes[line]!;
  const { firstRow = 0 } = arrays;
  const codes = new Uint16Array(arrays.codes.length);
  for (let position = 0; position < rows.length; position++) {
    const index = rows[position]! - firstRow;
    if (index >= 0 && index < codes.length) codes[index] = newCodes[arrays.codes[index]!]!;
  }
  return { ...values, codes, firstRow };
}

function wrapInObjects({ text, offsets }: Column, codes: Uint32Array) {
  const lines = new ByteWriter();
  const bounds = new Uint32Array(codes.length + 1);
  for (let line = 0; line < codes.length; line++) {
    lines.text('{"":');
    lines.slice(text, offsets[codes[line]!]!, offsets[codes[line]! + 1]!);
    lines.text("}");
    bounds[line + 1] = lines.size;
  }
  return {
    rows: codes.length,
    times: new BigInt64Array(0),
    text: lines.take(),
    starts: bounds,
    ends: bounds.subarray(1),
  };
}
