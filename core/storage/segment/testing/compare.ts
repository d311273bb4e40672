/**
 * Test helpers that check a segment's row group against the real LogQL parser stages and a naive
 * text search.
 */

import assert from "node:assert/strict";
import { compilePipeline } from "../../../logql/stages/pipeline.ts";
import { nestedLabelName } from "../../../logql/stages/sanitize.ts";
import { blockOf, streamOf, type TestEntry } from "../../../logql/stages/testing/blocks.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { parseQuery } from "../../../logql/syntax/parse.ts";
import {
  ABSENT,
  type Column,
  type RowGroup,
  type RowSet,
  readCode,
  UNKNOWN,
} from "../../../ports/chunk-index.ts";
import { access, toBytes } from "./segments.ts";

const STRICT_UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function hasRow(set: RowSet, row: number): boolean {
  return typeof set === "string" ? set === "all" : ((set[row >> 5]! >> row) & 1) === 1;
}

export function listRows(set: RowSet, rows: number): number[] {
  return Array.from({ length: rows }, (_, row) => row).filter((row) => hasRow(set, row));
}

/** Returns a row's value in a column, or the code ABSENT or UNKNOWN. */
export function cell(column: Column, row: number): string | number {
  const { text, offsets } = column;
  const code = readCode(column, row);
  if (code === ABSENT || code === UNKNOWN) return code;
  return STRICT_UTF8.decode(text.subarray(offsets[code], offsets[code + 1]));
}

function runStage(stage: string, entries: readonly TestEntry[]): Map<string, string>[] {
  const expr = parseQuery(`{app="x"} | ${stage}`) as LogExpr;
  const pipeline = compilePipeline(expr).forStream(streamOf({}));
  const block = blockOf(entries.map(({ time, line }) => ({ time, line })));
  const result = pipeline.run(block, { first: 0, end: block.rows });
  return entries.map((_, row) => new Map(result.labelsOf(row).labels));
}

/**
 * Asserts that the indexed fields agree with the parsers. Returns how many rows have their JSON and
 * logfmt keys ("shapes") indexed, and how many values are stored (`known`) or dropped (`unknown`).
 */
export async function compareFields(group: RowGroup, entries: readonly TestEntry[]) {
  const counts = { json: 0, logfmt: 0, known: 0, unknown: 0 };
  const columns = new Map<number, Promise<Column>>();
  const readColumn = (column: number) =>
    columns.getOrInsertComputed(column, () => group.field(column, access));
  const compare = async (
    row: number,
    fields: readonly { name: string; column: number }[],
    labels: Map<string, string>,
  ) => {
    for (const { name, column } of fields) {
      // Skip a label name that several paths produce, as `a.b` and `a_b` do. The query engine
      // chooses between them, not the index.
      if (name === "" || fields.filter((field) => field.name === name).length > 1) continue;
      const value = cell(await readColumn(column), row);
      counts[value === UNKNOWN ? "unknown" : "known"]++;
      if (value !== UNKNOWN) assert.equal(value, labels.get(name) ?? "", `${name} in row ${row}`);
    }
    for (const name of labels.keys()) {
      assert.ok(
        name.startsWith("__error") || fields.some((field) => field.name === name),
        `${name} in row ${row}`,
      );
    }
  };
  const json = await group.jsonShapes(access);
  for (const [row, labels] of runStage("json", entries).entries()) {
    const shape = json.shapes[json.codes[row]!];
    if (shape === undefined) continue;
    counts.json++;
    if (shape.start === "object") assert.equal(shape.error, labels.get("__error_details__"));
    else assert.ok(labels.has("__error__"));
    const scalars = shape.fields.filter(({ type }) => type === "scalar");
    await compare(
      row,
      scalars.map(({ path, column }) => ({ name: path.reduce(nestedLabelName, ""), column })),
      labels,
    );
  }
  const logfmt = await group.logfmtShapes(access);
  const strict = runStage("logfmt --strict --keep-empty", entries);
  for (const [row, labels] of runStage("logfmt", entries).entries()) {
    const shape = logfmt.shapes[logfmt.codes[row]!];
    if (shape === undefined) continue;
    counts.logfmt++;
    await compare(row, shape.fields, labels);
    if (!shape.isLoose)
      assert.deepEqual(
        [...strict[row]!.keys()].sort(),
        shape.fields.map(({ name }) => name).sort(),
      );
  }
  return counts;
}

/** Converts a line to a string with one character per byte. */
export function binaryText(line: string | Uint8Array): string {
  return String.fromCharCode(...toBytes(line));
}

const lowerAscii = (text: string) => text.replace(/[A-Z]+/g, (run) => run.toLowerCase());

/**
 * Returns a function that searches for a literal (in `binaryText` form), verifies the result, and
 * counts the certain, actual and possible matches.
 */
export function createCheckedSearch(group: RowGroup, entries: readonly TestEntry[]) {
  const lines = entries.map(({ line }) => binaryText(line));
  const lower = lines.map(lowerAscii);
  // These are the UTF-8 bytes of the Kelvin sign and the long s, which match "k" and "s" when case
  // is ignored.
  const folded = lower.map((line) =>
    line.replaceAll("\xe2\x84\xaa", "k").replaceAll("\xc5\xbf", "s"),
  );
  return async (text: string, ignoreCase = false) => {
    const literal = ignoreCase ? lowerAscii(text) : text;
    const match = await group.searchLines(
      Uint8Array.from(literal, (char) => char.charCodeAt(0)),
      ignoreCase,
      access,
    );
    const counts = { certain: 0, matching: 0, possible: 0 };
    for (let row = 0; row < lines.length; row++) {
      const isCertain = hasRow(match.certain, row);
      const isPossible = hasRow(match.possible, row);
      const matches = (ignoreCase ? folded : lines)[row]!.includes(literal);
      const isMissed = matches && !isPossible;
      const isWronglyCertain = isCertain && !(ignoreCase ? lower : lines)[row]!.includes(literal);
      if (isMissed || isWronglyCertain) {
        assert.fail(
          JSON.stringify({ literal, ignoreCase, line: lines[row], isCertain, isPossible }),
        );
      }
      counts.certain += Number(isCertain);
      counts.matching += Number(matches);
      counts.possible += Number(isPossible);
    }
    // `RowMatch` promises that equal sets are the same object.
    if (counts.certain === counts.possible) assert.ok(match.certain === match.possible);
    return counts;
  };
}
