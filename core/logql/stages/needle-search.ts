/**
 * Speeds up line filters such as `|~ "(?i)error.*timeout"` with a WebAssembly SIMD search (the
 * kernel) over many lines at once.
 *
 * A filter is reduced to needles: short fixed-length patterns of which every matching line contains
 * one, here `timeout` in any case. If the needles match exactly what the filter does, the kernel
 * decides the filter. Otherwise it finds candidates for the filter's TypeScript predicate, which
 * also takes over wherever the kernel cannot run.
 */

import { encodeNeedles } from "../../lib/bytes/needles.ts";
import { rawBytes } from "../../lib/bytes/raw-text.ts";
import { MIN_KERNEL_ROWS, scanSelectedRows, UNDECIDED } from "../../lib/bytes/scan-kernel.ts";
import { searchBytes } from "../../lib/bytes/search.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { parseRegex } from "../../lib/regex/parse.ts";
import {
  estimateRarity,
  extractNeedles,
  literalNeedles,
  type RequiredNeedles,
  unionNeedles,
} from "../../lib/regex/required-needles.ts";
import type { Block } from "../../model/block.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { LineFilterStage } from "../syntax/ast-stages.ts";
import { isSparse, type LinePredicate } from "./line-predicates.ts";

/** Longer filters are not analysed, which bounds the time to compile a query. */
const MAX_FILTER_CHARS = 1024;
/** Inexact needles that are more frequent than two literal characters leave too many candidates. */
const MIN_INEXACT_RARITY = 14;

export class NeedleSearch {
  /** The argument for a search kernel. */
  readonly encoded: Uint8Array;
  readonly isExact: boolean;
  readonly rarity: number;
  /** Whether the runtime's substring search is faster, as long as matches are rare. */
  readonly prefersNativeSearch: boolean;
  readonly #exceptions: readonly Uint8Array[];

  constructor(required: RequiredNeedles) {
    const { needles } = required;
    this.encoded = encodeNeedles(needles);
    this.isExact = required.isExact;
    this.rarity = estimateRarity(required);
    // A needle lists the allowed bytes for each position. A plain literal has exactly one at each.
    this.prefersNativeSearch =
      needles.length <= FAST_PATHS.needleKernel.thresholds.maxNativeLiterals &&
      needles.flat().every(({ length }) => length === 1);
    this.#exceptions = required.exceptions.map(utf8);
  }

  /** Whether the text is free of the rare characters that could hide a match from the needles. */
  appliesTo(text: Uint8Array): boolean {
    return this.#exceptions.every((char) => searchBytes(text, char, 0) < 0);
  }
}

/**
 * Compiles the operands of a line filter, regardless of negation. Returns undefined if they have no
 * needles that are worth a search.
 */
export function compileNeedleSearch(
  op: LineFilterStage["op"],
  alternatives: LineFilterStage["or"],
): NeedleSearch | undefined {
  const size = alternatives.reduce((sum, { match }) => sum + match.length, 0);
  // Pattern filters (`|>`, `!>`) and `ip()` have no needles.
  if (size > MAX_FILTER_CHARS || op.endsWith(">") || alternatives.some(({ ip }) => ip))
    return undefined;
  const required = unionNeedles(
    alternatives.map(({ match }) =>
      op.endsWith("~") ? extractNeedles(parseRegex(match)) : literalNeedles(rawBytes(match)),
    ),
  );
  const rarity = estimateRarity(required);
  const isSelective = required.isExact ? rarity > 0 : rarity >= MIN_INEXACT_RARITY;
  return isSelective ? new NeedleSearch(required) : undefined;
}

/** Speeds up a predicate on blocks of many rows. */
export class KernelPredicate implements LinePredicate {
  readonly #portable: LinePredicate;
  readonly #compile: () => NeedleSearch | undefined;
  /** Compiled on first use, since many pipelines never see text. Null if a kernel does not help. */
  #needles: NeedleSearch | null | undefined;

  constructor(portable: LinePredicate, compile: () => NeedleSearch | undefined) {
    this.#portable = portable;
    this.#compile = compile;
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    return this.#portable.test(text, start, end);
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    const needles = this.#getNeedlesFor(block, rows);
    const results = needles && scanSelectedRows("searchRows", needles.encoded, block, rows);
    if (needles === undefined || results === undefined) {
      this.#portable.mark(block, rows, marks);
      return;
    }
    const candidates: number[] = [];
    for (let index = 0; index < rows.length; index++) {
      // The kernel returns two numbers per row. The first is 0 if the row contains no needle.
      const result = results[2 * index];
      if (result === 0) continue;
      if (result !== UNDECIDED && needles.isExact) marks[index] = 1;
      else candidates.push(index);
    }
    if (candidates.length > 0) this.#markCandidates(block, rows, candidates, marks);
  }

  /** `candidates` holds indexes into `rows` and `marks`. */
  #markCandidates(block: Block, rows: Uint32Array, candidates: number[], marks: Uint8Array): void {
    const candidateRows = new Uint32Array(candidates.map((index) => rows[index]!));
    const candidateMarks = new Uint8Array(candidates.length);
    this.#portable.mark(block, candidateRows, candidateMarks);
    for (let index = 0; index < candidates.length; index++)
      marks[candidates[index]!]! |= candidateMarks[index]!;
  }

  #getNeedlesFor(block: Block, rows: Uint32Array): NeedleSearch | undefined {
    if (rows.length < MIN_KERNEL_ROWS || block.scattered) return undefined;
    if (this.#needles === undefined) this.#needles = this.#compile() ?? null;
    const needles = this.#needles;
    if (needles === null || needles.prefersNativeSearch || isSparse(block, rows)) return undefined;
    const text = block.text.subarray(block.starts[rows[0]!], block.ends[rows.at(-1)!]);
    return needles.appliesTo(text) && FAST_PATHS.needleKernel.take() ? needles : undefined;
  }
}
