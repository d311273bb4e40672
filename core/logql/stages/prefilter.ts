/**
 * Drops rows that cannot pass a label filter before they are parsed. For `| json | level="error"`,
 * a line must contain `error` or a backslash, which could hide the value in an escape. Results are
 * unchanged.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { createStoredNameMatcher } from "../../lib/labels/metadata-name.ts";
import { type Simplified, simplifyRegex } from "../../lib/regex/simplify.ts";
import type { Block } from "../../model/block.ts";
import type { FastPathName } from "../../model/fast-paths.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { LabelFilter } from "../syntax/ast-stages.ts";
import type { BaseLabels } from "./base-labels.ts";
import { createFieldPrefilters } from "./field-prefilter.ts";
import { ContainsPredicate, type LinePredicate } from "./line-predicates.ts";
import { anyOf } from "./multi-literal.ts";
import { bareName, type NameTable } from "./name-table.ts";
import type { LokiStage } from "./reorder.ts";
import type { BlockPredicate, Selection } from "./selection.ts";
import { TRAITS } from "./traits.ts";

/** The number of rows after which the prefilter's selectivity is judged. */
const TRIAL_ROWS = 4096;
/** The prefilter is disabled if a larger share of rows passes. */
const MAX_PASS_RATIO = 0.7;

/**
 * Applies a cheap check that every row passing the filter on one label must also pass. It disables
 * itself if it drops too few rows.
 */
export class Prefilter {
  readonly #matchesName: (symbol: string) => boolean;
  readonly #path: FastPathName;
  readonly #id: number;
  readonly #predicate: BlockPredicate;
  #symbols: readonly string[] | undefined;
  #isInMetadata = false;
  #rowsTested = 0;
  #rowsPassed = 0;

  constructor(path: FastPathName, name: string, id: number, predicate: BlockPredicate) {
    this.#matchesName = createStoredNameMatcher(new Set([name, bareName(name)]));
    this.#path = path;
    this.#id = id;
    this.#predicate = predicate;
  }

  /**
   * Removes the rows that fail the check from the selection. It does nothing if the label could
   * come from the stream's labels (`base`) or from metadata instead of the line.
   */
  narrow(block: Block, selection: Selection, base: BaseLabels): void {
    if (this.#isDisabled || base.has(this.#id) || this.#mayComeFromMetadata(block)) return;
    if (!FAST_PATHS[this.#path].take()) return;
    this.#rowsTested += selection.count;
    const keepMatches = true;
    selection.narrow(block, this.#predicate, keepMatches);
    this.#rowsPassed += selection.count;
  }

  get #isDisabled(): boolean {
    return this.#rowsTested > TRIAL_ROWS && this.#rowsPassed > MAX_PASS_RATIO * this.#rowsTested;
  }

  /**
   * Whether the block's structured metadata could supply the label, with or without the
   * `_extracted` suffix.
   */
  #mayComeFromMetadata({ metadata }: Block): boolean {
    if (metadata === undefined) return false;
    if (metadata.symbols !== this.#symbols) {
      this.#symbols = metadata.symbols;
      this.#isInMetadata = metadata.symbols.some(this.#matchesName);
    }
    return this.#isInMetadata;
  }
}

/**
 * Creates prefilters for the label filters, up to the first stage after which a label's value might
 * not appear in the stored line.
 */
export function createPrefilters(
  stages: readonly LokiStage[],
  names: NameTable,
  search: ByteSearch,
): Prefilter[] {
  const prefilters: Prefilter[] = [];
  let mayBeEscaped = false;
  for (const stage of stages) {
    if (!keepsValuesSearchable(stage)) break;
    mayBeEscaped ||= unescapesValues(stage);
    if (stage.kind !== "label-filter") continue;
    for (const { name, literals } of findRequiredLiterals(stage.filter)) {
      const predicate = createLinePredicate(literals, search, mayBeEscaped);
      if (predicate !== undefined)
        prefilters.push(new Prefilter("valuePrefilter", name, names.id(name), predicate));
    }
  }
  for (const predicate of createFieldPrefilters(stages))
    prefilters.push(
      new Prefilter("fieldPrefilter", predicate.name, names.id(predicate.name), predicate),
    );
  return prefilters;
}

/** Whether every extracted label value can still be found in the stored line after this stage. */
function keepsValuesSearchable({ kind }: LokiStage): boolean {
  const onlyExtractsFromLine = TRAITS[kind].values !== undefined;
  const onlyDropsRowsOrLabels = TRAITS[kind].isNeutral === true;
  return onlyExtractsFromLine || onlyDropsRowsOrLabels;
}

/** Whether the stage decodes backslash escapes, as `json` and `logfmt` do. */
function unescapesValues({ kind }: LokiStage): boolean {
  return TRAITS[kind].values === "escaped";
}

/** A row can pass only if the value of the label `name` contains one of `literals`. */
interface RequiredLiterals {
  readonly name: string;
  readonly literals: readonly string[];
}

function findRequiredLiterals(filter: LabelFilter): RequiredLiterals[] {
  if (filter.kind === "and")
    return [...findRequiredLiterals(filter.left), ...findRequiredLiterals(filter.right)];
  if (filter.kind !== "string") return [];
  const { name, op, value } = filter.matcher;
  // Labels such as `__error__` do not come from the line's text.
  if (name.startsWith("__")) return [];
  if (op === "=") return [{ name, literals: [value] }];
  if (op !== "=~") return [];
  const literals: string[] = [];
  for (const alternative of simplifyRegex(value, "label")) {
    const required = getLiterals(alternative);
    // An alternative without known literals could match any line.
    if (required === undefined) return [];
    literals.push(...required);
  }
  return [{ name, literals }];
}

/** Returns literals of which a matching value must contain one, or undefined if none is known. */
function getLiterals(filter: Simplified<"label">): readonly string[] | undefined {
  return filter.kind === "regex" ? filter.regex.literalSets()[0] : [filter.literal];
}

/** Returns undefined if a literal has no searchable part. */
function createLinePredicate(
  literals: readonly string[],
  search: ByteSearch,
  mayBeEscaped: boolean,
): LinePredicate | undefined {
  const needles = literals.map(longestVerbatimPart);
  if (needles.includes("")) return undefined;
  const texts = mayBeEscaped ? [...needles, "\\"] : needles;
  return anyOf(texts.map((text) => new ContainsPredicate(search, utf8(text))));
}

/**
 * Returns the longest part of a value that must appear verbatim in the line. Spaces and U+FFFD need
 * not, because decoding also produces them from other bytes.
 */
function longestVerbatimPart(text: string): string {
  return text.split(/[ \ufffd]/).reduce((best, part) => (part.length > best.length ? part : best));
}
