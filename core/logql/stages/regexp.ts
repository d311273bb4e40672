/**
 * Implements the `regexp` stage, which turns the named groups (`(?P<name>…)`) of the leftmost match
 * into labels.
 */
import { getGroupNames, parseRegex } from "../../lib/regex/parse.ts";
import { compileRegex, type Regex } from "../../lib/regex/regex.ts";
import { SequenceMatcher } from "../../lib/regex/sequence-matcher.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import { RAW_VERBATIM } from "./added-labels.ts";
import { decodeText, ValueCache } from "./decode-text.ts";
import { extendLineKey } from "./line-grouper.ts";
import type { NameTable } from "./name-table.ts";
import type { ParserHints } from "./parser-hints.ts";
import { wantsName } from "./parser-hints.ts";
import type { Row, RowStage } from "./row.ts";

export class RegexpStage implements RowStage {
  readonly labelsOnly = false;
  readonly #pattern: string;
  /** Set for a simple pattern. The general regex is then compiled only if some line needs it. */
  readonly #sequence: SequenceMatcher | undefined;
  #regex: Regex | undefined;
  readonly #values = new ValueCache();
  /** The groups that the query needs, with the IDs of their label names. */
  readonly #captures: readonly { readonly group: number; readonly id: number }[];
  #previousLineMatched = false;

  constructor(pattern: string, hints: ParserHints, names: NameTable) {
    const node = parseRegex(pattern);
    this.#pattern = pattern;
    const sequence = SequenceMatcher.tryCreate(node);
    this.#sequence = sequence && FAST_PATHS.regexpSequence.take() ? sequence : undefined;
    if (this.#sequence === undefined) this.#regex = compileRegex(pattern);
    this.#captures = getGroupNames(node).flatMap((name, group) =>
      name !== "" && wantsName(hints, name) ? { group, id: names.id(name) } : [],
    );
  }

  getLineKey(text: Uint8Array, start: number, end: number): string | undefined {
    const sequence = this.#sequence;
    const result = sequence?.find(text, start, end);
    if (result === "no match" || this.#captures.length === 0) return undefined;
    let key: string | undefined;
    if (sequence !== undefined && result === "match") {
      for (const { group } of this.#captures) {
        const value = this.#values.getVerbatim(
          text,
          sequence.groupStart(group),
          sequence.groupEnd(group),
        );
        key = extendLineKey(key, value);
      }
      return key;
    }
    const groups = this.#decodeAndMatch(text, start, end);
    if (groups === undefined) return undefined;
    for (const { group } of this.#captures) key = extendLineKey(key, groups[group] ?? "");
    return key;
  }

  run(row: Row): boolean {
    if (this.#captures.length === 0) return true;
    row.load();
    const { text, start, end, labels } = row;
    const sequence = this.#sequence;
    const result = sequence?.find(text, start, end);
    if (result === "no match") return true;
    if (sequence !== undefined && result === "match") {
      for (const { group, id } of this.#captures) {
        if (!labels.extract(id, RAW_VERBATIM, sequence.groupStart(group), sequence.groupEnd(group)))
          return false;
      }
      return true;
    }
    const groups = this.#decodeAndMatch(text, start, end, row);
    if (groups === undefined) return true;
    for (const { group, id } of this.#captures) {
      // A group that did not participate still yields an empty label.
      if (!labels.extractText(id, groups[group] ?? "")) return false;
    }
    return true;
  }

  /** Runs the general regex. A `row` shares its decoded line with the other stages. */
  #decodeAndMatch(text: Uint8Array, start: number, end: number, row?: Row) {
    this.#regex ??= compileRegex(this.#pattern);
    // Test the raw bytes first, to avoid decoding a line that does not match. Skip that test if the
    // previous line matched, since this one probably does too.
    if (!this.#previousLineMatched && !this.#regex.testBytes(text, start, end)) return undefined;
    const groups = this.#regex.exec(row?.line ?? decodeText(text, start, end));
    this.#previousLineMatched = groups !== undefined;
    return groups;
  }
}
