import { getGroupNames, parseRegex } from "../../lib/regex/parse.ts";
import { compileRegex, type Regex } from "../../lib/regex/regex.ts";
import type { NameTable } from "./name-table.ts";
import type { ParserHints } from "./parser-hints.ts";
import { wantsName } from "./parser-hints.ts";
import type { Row, RowStage } from "./row.ts";

export class RegexpStage implements RowStage {
  readonly labelsOnly = false;
  readonly #pattern: string;
  /** Compiled on first use, since columns often stand in for the stage. The parser has checked it. */
  #regex: Regex | undefined;
  /** The groups that the query needs, with the IDs of their label names. */
  readonly #captures: readonly { readonly group: number; readonly id: number }[];
  #previousLineMatched = false;

  constructor(pattern: string, hints: ParserHints, names: NameTable) {
    this.#pattern = pattern;
    this.#captures = getGroupNames(parseRegex(pattern)).flatMap((name, group) =>
      name !== "" && wantsName(hints, name) ? { group, id: names.id(name) } : [],
    );
  }

  run(row: Row): boolean {
    if (this.#captures.length === 0) return true;
    row.load();
    this.#regex ??= compileRegex(this.#pattern);
    // Test the raw bytes first, to avoid decoding a line that does not match. Skip that test if the
    // previous line matched, since this one probably does too.
    if (!this.#previousLineMatched && !this.#regex.testBytes(row.text, row.start, row.end))
      return true;
    const groups = this.#regex.exec(row.line);
    this.#previousLineMatched = groups !== undefined;
    if (groups === undefined) return true;
    for (const { group, id } of this.#captures) {
      // A group that did not participate still yields an empty label.
      if (!row.labels.extractText(id, groups[group] ?? "")) return false;
    }
    return true;
  }
}
