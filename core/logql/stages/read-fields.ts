/** Reads the fields of one line with the stages that a search uses, so that a client sees the same fields. */

import { utf8 } from "../../lib/bytes/text.ts";
import { wrapLine } from "../../model/build-block.ts";
import type { Labels } from "../../model/labels.ts";
import { BaseLabels } from "./base-labels.ts";
import { JsonStage } from "./json.ts";
import { LabelBuilder } from "./label-builder.ts";
import { LogfmtStage } from "./logfmt.ts";
import { NameTable } from "./name-table.ts";
import { logHints } from "./parser-hints.ts";
import { Row } from "./row.ts";

const names = new NameTable();
const hints = logHints([]);
const parsers = [
  new JsonStage(hints, names, { arrays: false }),
  new LogfmtStage(hints, names, { strict: false, keepEmpty: false, dropsNoise: true }),
];
const row = new Row(
  new LabelBuilder(names, new BaseLabels([], names), {
    isNeededById: new Uint8Array(0),
    neededCount: 0,
    preserveErrors: false,
  }),
);

/** Returns the fields in the order of the line. Those named like one of the labels are renamed. */
export function readFields(line: string, labels: Labels): [name: string, value: string][] {
  if (names.trim()) for (const parser of parsers) parser.clearNameCache();
  row.reset(wrapLine(utf8(line)), 0, new BaseLabels(labels, names));
  for (const parser of parsers) parser.run(row);
  const found = row.labels;
  return Array.from({ length: found.count }, (_, slot) => [
    names.text(found.id(slot)),
    found.value(slot),
  ]);
}
