/**
 * Implements the `pattern` stage, as in `| pattern "<ip> - <user>"`. Each capture takes the text up
 * to the next literal and becomes a label.
 */

import { RAW_VERBATIM } from "./added-labels.ts";
import { findBytes, matchesAt } from "./find-bytes.ts";
import type { NameTable } from "./name-table.ts";
import type { ParserHints } from "./parser-hints.ts";
import { wantsName } from "./parser-hints.ts";
import { type PatternPart, parsePatternParts } from "./pattern-parts.ts";
import type { Row, RowStage } from "./row.ts";

/** A capture and the literal that ends it. */
interface Step {
  /** The ID of the label name, or -1 if the label is not needed. */
  readonly id: number;
  /** The literal that ends the capture, or undefined if the capture takes the rest of the line. */
  readonly terminator: Uint8Array | undefined;
}

export class PatternStage implements RowStage {
  readonly labelsOnly = false;
  /** The literal that the line must start with. */
  readonly #prefix: Uint8Array;
  readonly #steps: readonly Step[];
  /** Steps after the last needed capture are skipped. */
  readonly #neededStepCount: number;

  /** The query parser has already rejected adjacent captures. */
  constructor(pattern: string, hints: ParserHints, names: NameTable) {
    const parts = parsePatternParts(pattern);
    const first = parts[0];
    this.#prefix = first?.kind === "literal" ? first.bytes : new Uint8Array(0);
    this.#steps = compileSteps(parts, (name) => (wantsName(hints, name) ? names.id(name) : -1));
    this.#neededStepCount = this.#steps.findLastIndex((step) => step.id >= 0) + 1;
  }

  run(row: Row): boolean {
    row.load();
    const { text, end, labels } = row;
    let offset = row.start;
    if (offset === end || !startsWith(text, offset, end, this.#prefix)) return true;
    offset += this.#prefix.length;
    for (let index = 0; index < this.#neededStepCount; index++) {
      const { id, terminator } = this.#steps[index]!;
      const found = terminator === undefined ? -1 : findBytes(text, terminator, offset, end);
      // If the literal is missing, the capture takes the rest of the line.
      const valueEnd = found < 0 ? end : found;
      if (id >= 0) {
        if (!labels.extract(id, RAW_VERBATIM, offset, valueEnd)) return false;
        if (labels.isComplete) return true;
      }
      if (found < 0) return true;
      offset = found + terminator!.length;
    }
    return true;
  }
}

function compileSteps(parts: readonly PatternPart[], getId: (name: string) => number): Step[] {
  const steps: Step[] = [];
  for (const [index, part] of parts.entries()) {
    if (part.kind !== "capture") continue;
    const after = parts[index + 1];
    const terminator = after?.kind === "literal" ? after.bytes : undefined;
    steps.push({ id: part.name === undefined ? -1 : getId(part.name), terminator });
  }
  return steps;
}

function startsWith(text: Uint8Array, start: number, end: number, prefix: Uint8Array): boolean {
  return end - start >= prefix.length && matchesAt(text, prefix, start);
}
