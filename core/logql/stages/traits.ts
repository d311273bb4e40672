/**
 * A table of what each kind of pipeline stage does, such as dropping rows or replacing the line.
 * Planning, reordering, prefiltering and sample extraction rely on it. Its type requires an entry
 * for every kind.
 */
import type { Stage } from "../syntax/ast-stages.ts";

export interface StageTraits {
  /** An extension to Loki that operates on the whole result instead of single lines. */
  readonly isExtension?: true;
  /** Only drops rows. */
  readonly isFilter?: true;
  /** Extracts labels from the line. */
  readonly isParser?: true;
  /** For parsers: whether values appear in the line verbatim or may be escaped. */
  readonly values?: "plain" | "escaped";
  /** Reads the line, so a preceding `line_format` matters. */
  readonly readsLine?: true;
  /** Replaces the line that later filters see. */
  readonly replacesLine?: true;
  /** Neither adds labels nor changes the line. */
  readonly isNeutral?: true;
  /** Never sets `__error__`, whatever the line is. */
  readonly cannotFail?: true;
  /**
   * Never changes or removes stream labels, so later filters on them can be pushed down to the
   * index.
   */
  readonly keepsStreamLabels?: true;
}

export const TRAITS: Readonly<Record<Stage["kind"], StageTraits>> = {
  "line-filter": {
    isFilter: true,
    readsLine: true,
    isNeutral: true,
    keepsStreamLabels: true,
    cannotFail: true,
  },
  "label-filter": { isFilter: true, isNeutral: true, keepsStreamLabels: true },
  json: { isParser: true, values: "escaped", readsLine: true, keepsStreamLabels: true },
  logfmt: { isParser: true, values: "escaped", readsLine: true, keepsStreamLabels: true },
  regexp: {
    isParser: true,
    values: "plain",
    readsLine: true,
    keepsStreamLabels: true,
    cannotFail: true,
  },
  pattern: {
    isParser: true,
    values: "plain",
    readsLine: true,
    keepsStreamLabels: true,
    cannotFail: true,
  },
  unpack: { isParser: true, readsLine: true, replacesLine: true, keepsStreamLabels: true },
  "line-format": { replacesLine: true, keepsStreamLabels: true },
  "label-format": {},
  // `decolorize` changes the line, but later line filters still see the original, as in Loki.
  decolorize: { keepsStreamLabels: true, cannotFail: true },
  drop: { isNeutral: true, cannotFail: true },
  keep: { isNeutral: true },
  distinct: { isExtension: true },
  sort: { isExtension: true },
  first: { isExtension: true },
  last: { isExtension: true },
};
