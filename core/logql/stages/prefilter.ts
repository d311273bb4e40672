/**
 * Rows that cannot pass a label filter, found without parsing them. In `| json | level="error"` the
 * value comes out of the line, so a line without the bytes `error` and without a backslash (behind
 * which they may hide as an escape) is dropped before the parser sees it. Answers do not change: such
 * a row fails the filter whatever else is in it.
 */

import { utf8 } from "../../bytes/text.ts";
import { storedNameTest } from "../../labels/metadata-name.ts";
import type { Block } from "../../model/block.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import { type Simplified, simplifyRegex } from "../../regex/simplify.ts";
import type { LabelFilter } from "../syntax/ast-stages.ts";
import { anyOf } from "./any-of.ts";
import { ContainsTest, type LineTest } from "./line-test.ts";
import { bareName, type Names } from "./names.ts";
import type { LokiStage } from "./reorder.ts";
import type { Selection } from "./selection.ts";
import type { StreamBase } from "./stream-base.ts";
import { TRAITS } from "./traits.ts";

/** After so many rows it is seen whether looking is worth the while. */
const TRIAL_ROWS = 4096;
/** It is not when this share of them passes. */
const SHARE_MAX = 0.7;

export class Prefilter {
  readonly #isName: (symbol: string) => boolean;
  readonly #id: number;
  readonly #test: LineTest;
  #symbols: readonly string[] | undefined;
  #isInMetadata = false;
  #seen = 0;
  #kept = 0;

  constructor(name: string, id: number, test: LineTest) {
    this.#isName = storedNameTest(new Set([name, bareName(name)]));
    this.#id = id;
    this.#test = test;
  }

  narrow(block: Block, selection: Selection, base: StreamBase): void {
    if (this.#isIdle || base.has(this.#id) || this.#isMetadata(block)) return;
    this.#seen += selection.count;
    selection.narrow(block, this.#test, true);
    this.#kept += selection.count;
  }

  get #isIdle(): boolean {
    return this.#seen > TRIAL_ROWS && this.#kept > SHARE_MAX * this.#seen;
  }

  /** Whether the value may come from structured metadata, under its own name or one that clashed. */
  #isMetadata({ metadata }: Block): boolean {
    if (metadata === undefined) return false;
    if (metadata.symbols !== this.#symbols) {
      this.#symbols = metadata.symbols;
      this.#isInMetadata = metadata.symbols.some(this.#isName);
    }
    return this.#isInMetadata;
  }
}

export function prefiltersOf(
  stages: readonly LokiStage[],
  names: Names,
  search: ByteSearch,
): Prefilter[] {
  const prefilters: Prefilter[] = [];
  let mayHide = false;
  for (const stage of stages) {
    const { values, isNeutral } = TRAITS[stage.kind];
    if (values === undefined && !isNeutral) break;
    mayHide ||= values === "escaped";
    if (stage.kind !== "label-filter") continue;
    for (const { name, literals } of needsOf(stage.filter)) {
      const test = testOf(literals, search, mayHide);
      if (test !== undefined) prefilters.push(new Prefilter(name, names.id(name), test));
    }
  }
  return prefilters;
}

/** A label whose value holds one of these texts in every row that passes. */
interface Need {
  readonly name: string;
  readonly literals: readonly string[];
}

function needsOf(filter: LabelFilter): Need[] {
  if (filter.kind === "and") return [...needsOf(filter.left), ...needsOf(filter.right)];
  if (filter.kind !== "string") return [];
  const { name, op, value } = filter.matcher;
  if (name.startsWith("__")) return [];
  if (op === "=") return [{ name, literals: [value] }];
  if (op !== "=~") return [];
  return [{ name, literals: simplifyRegex(value, "label").flatMap(literalsOf) }];
}

/** A matching value contains one of these. Every value contains "". */
function literalsOf(filter: Simplified<"label">): readonly string[] {
  return filter.kind === "regex" ? (filter.regex.literalSets()[0] ?? [""]) : [filter.literal];
}

/** Undefined when one of the texts has nothing to look for. */
function testOf(
  literals: readonly string[],
  search: ByteSearch,
  mayHide: boolean,
): LineTest | undefined {
  const needles = literals.map(surePart);
  if (needles.includes("")) return undefined;
  const texts = mayHide ? [...needles, "\\"] : needles;
  return anyOf(texts.map((text) => new ContainsTest(search, utf8(text))));
}

/** The longest part that stands in the line as it is: spaces and U+FFFD may be other bytes there. */
function surePart(text: string): string {
  return text.split(/[ \ufffd]/).reduce((best, part) => (part.length > best.length ? part : best));
}
