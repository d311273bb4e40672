/**
 * Lines as workflow commands of GitHub Actions: `::error file=app.log,line=12::the line`. The run shows them beside its
 * name and in the changed files.
 */

import { labelValue } from "../../core/labels/labels.ts";
import { stripColours } from "../../core/logfile/unwrap.ts";
import { DETECTED_LEVEL } from "../../core/model/levels.ts";
import type { OutputEntry } from "./output.ts";

/** What is neither is a notice. */
const COMMANDS: Readonly<Record<string, string>> = {
  ...{ critical: "error", fatal: "error", error: "error", warn: "warning" },
};

export function annotation({ labels, line, number }: OutputEntry): string {
  const level = labelValue(labels, DETECTED_LEVEL) || labelValue(labels, "level");
  const command = COMMANDS[level.toLowerCase()] ?? "notice";
  const file = labelValue(labels, "filename");
  const properties = [
    ...(file === "" ? [] : [`file=${escaped(file, PROPERTY)}`]),
    ...(number === undefined ? [] : [`line=${number}`]),
  ];
  const front = properties.length === 0 ? command : `${command} ${properties.join(",")}`;
  return `::${front}::${escaped(stripColours(line), MESSAGE)}`;
}

const MESSAGE = /[%\r\n]/g;
const PROPERTY = /[%\r\n:,]/g;

function escaped(text: string, marks: RegExp): string {
  return text.replace(
    marks,
    (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );
}
