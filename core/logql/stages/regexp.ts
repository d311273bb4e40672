/**
 * Implements the `regexp` stage, which turns the named groups (`(?P<name>…)`) of the leftmost match
 * into labels.
 */
import { compileRegex, type Regex } from "../../lib/regex/regex.ts";
import type { NameTable } from "./name-table.ts";
import type { ParserHints } from "./parser-hints.ts";
import { wantsName } from "./parser-hints.ts";
import type { Row, RowStage } from "./row.ts";

export class RegexpStage implements RowStage {
  readonly labelsOnly = false;
  readonly #regex: Regex;
  /** The label name ID of each group, or -1 if it is not needed. */
  readonly #ids: readonly number[];
  readonly #isUnused: boolean;
  #previousLineMatched = false;

  constructor(pattern: string, hints: ParserHints, names: NameTable) {
    this.#regex = compileRegex(pattern);
    this.#ids = this.#regex.groupNames.map((name) =>
      name !== "" && wantsName(hints, name) ? names.id(name) : -1,
    );
    this.#isUnused = this.#ids.every((id) => id < 0);
  }

  run(row: Row): boolean {
    if (this.#isUnused) return true;
    row.load();
    // Test the raw bytes first, to avoid decoding a line that does not match. Skip that test if the
    // previous line matched, since this one probably does too.
    if (!this.#previousLineMatched && !this.#regex.testBytes(row.text, row.start, row.end))
      return true;
    const groups = this.#regex.exec(row.line);
    this.#previousLineMatched = groups !== undefined;
    if (groups === undefined) return true;
    for (let group = 1; group < this.#ids.length; group++) {
      const id = this.#ids[group]!;
      // A group that did not participate still yields an empty label.
      if (id >= 0 && !row.labels.extractText(id, groups[group] ?? "")) return false;
    }
    return true;
  }
}
