/**
 * Drops rows that cannot pass a label filter before they are parsed. For `| json | level="error"`,
 * a line must contain `error` or a backslash, which could hide the value in an escape. Results are
 * unchanged.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { storedNameTest } from "../../lib/labels/metadata-name.ts";
import { type Simplified, simplifyRegex } from "../../lib/regex/simplify.ts";
import type { Block } from "../../model/block.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { LabelFilter } from "../syntax/ast-stages.ts";
import type { BaseLabels } from "./base-labels.ts";
import { createJsonFieldTests } from "./json-prefilter.ts";
import { ContainsTest, type LineTest } from "./line-predicates.ts";
import { anyOf } from "./multi-literal.ts";
import { bareName, type NameTable } from "./name-table.ts";
import type { LokiStage } from "./reorder.ts";
import type { BlockTest, Selection } from "./selection.ts";
import { TRAITS } from "./traits.ts";

/** The number of rows after which the prefilter's selectivity is judged. */
const TRIAL_ROWS = 4096;
/** The prefilter is disabled if a larger share of rows passes. */
const PASS_RATIO_MAX = 0.7;

export class Prefilter {
  readonly #isName: (symbol: string) => boolean;
  readonly #id: number;
  readonly #test: BlockTest;
  #symbols: readonly string[] | undefined;
  #isInMetadata = false;
  #rowsTested = 0;
  #rowsPassed = 0;

  constructor(name: string, id: number, test: BlockTest) {
    this.#isName = storedNameTest(new Set([name, bareName(name)]));
    this.#id = id;
    this.#test = test;
  }

  narrow(block: Block, selection: Selection, base: BaseLabels): void {
    if (this.#isDisabled || base.has(this.#id) || this.#isMetadata(block)) return;
    this.#rowsTested += selection.count;
    selection.narrow(block, this.#test, true);
    this.#rowsPassed += selection.count;
  }

  get #isDisabled(): boolean {
    return this.#rowsTested > TRIAL_ROWS && this.#rowsPassed > PASS_RATIO_MAX * this.#rowsTested;
  }

  /**
   * Whether the block's structured metadata could supply the label, with or without the
   * `_extracted` suffix.
   */
  #isMetadata({ metadata }: Block): boolean {
    if (metadata === undefined) return false;
    if (metadata.symbols !== this.#symbols) {
      this.#symbols = metadata.symbols;
      this.#isInMetadata = metadata.symbols.some(this.#isName);
    }
    return this.#isInMetadata;
  }
}

export function createPrefilters(
  stages: readonly LokiStage[],
  names: NameTable,
  search: ByteSearch,
): Prefilter[] {
  const prefilters: Prefilter[] = [];
  let mayBeEscaped = false;
  for (const stage of stages) {
    const { values, isNeutral } = TRAITS[stage.kind];
    if (values === undefined && !isNeutral) break;
    mayBeEscaped ||= values === "escaped";
    if (stage.kind !== "label-filter") continue;
    for (const { name, literals } of findRequiredLiterals(stage.filter)) {
      const test = createLineTest(literals, search, mayBeEscaped);
      if (test !== undefined) prefilters.push(new Prefilter(name, names.id(name), test));
    }
  }
  for (const test of createJsonFieldTests(stages))
    prefilters.push(new Prefilter(test.name, names.id(test.name), test));
  return prefilters;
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
  if (name.startsWith("__")) return [];
  if (op === "=") return [{ name, literals: [value] }];
  if (op !== "=~") return [];
  return [{ name, literals: simplifyRegex(value, "label").flatMap(getLiterals) }];
}

/** Returns literals of which a matching value must contain one, or `[""]` if none is known. */
function getLiterals(filter: Simplified<"label">): readonly string[] {
  return filter.kind === "regex" ? (filter.regex.literalSets()[0] ?? [""]) : [filter.literal];
}

/** Returns undefined if a literal has no searchable part. */
function createLineTest(
  literals: readonly string[],
  search: ByteSearch,
  mayBeEscaped: boolean,
): LineTest | undefined {
  const needles = literals.map(longestVerbatimPart);
  if (needles.includes("")) return undefined;
  const texts = mayBeEscaped ? [...needles, "\\"] : needles;
  return anyOf(texts.map((text) => new ContainsTest(search, utf8(text))));
}

/**
 * Returns the longest part that must appear verbatim. Spaces and U+FFFD may come from other bytes.
 */
function longestVerbatimPart(text: string): string {
  return text.split(/[ \ufffd]/).reduce((best, part) => (part.length > best.length ? part : best));
}
