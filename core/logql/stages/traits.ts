/**
 * What planner, order, prefilter and extractor must know of a stage, besides what it does. Whoever adds a stage
 * adds it here, or it does not compile.
 */
import type { Stage } from "../syntax/ast-stages.ts";

export interface StageTraits {
  /** Looks at the lines of a log query as a sequence, not at each by itself: Loki has no such stages. */
  readonly isBeyond?: true;
  /** Only drops rows. */
  readonly isFilter?: true;
  /** Makes labels of the line. */
  readonly isParser?: true;
  /** Of a parser: its values are bytes of the line, as they stand or behind escapes. */
  readonly values?: "plain" | "escaped";
  /** Looks at the line: a template before it matters. */
  readonly readsLine?: true;
  /** Gives a new line, which the filters behind it see. */
  readonly replacesLine?: true;
  /** Neither makes labels nor changes the line. */
  readonly isNeutral?: true;
  /** Leaves labels of the stream as they are, so the index can answer filters on them that come later. */
  readonly keepsStreamLabels?: true;
}

export const TRAITS: Readonly<Record<Stage["kind"], StageTraits>> = {
  "line-filter": { isFilter: true, readsLine: true, isNeutral: true, keepsStreamLabels: true },
  "label-filter": { isFilter: true, isNeutral: true, keepsStreamLabels: true },
  json: { isParser: true, values: "escaped", readsLine: true, keepsStreamLabels: true },
  logfmt: { isParser: true, values: "escaped", readsLine: true, keepsStreamLabels: true },
  regexp: { isParser: true, values: "plain", readsLine: true, keepsStreamLabels: true },
  pattern: { isParser: true, values: "plain", readsLine: true, keepsStreamLabels: true },
  unpack: { isParser: true, readsLine: true, replacesLine: true, keepsStreamLabels: true },
  "line-format": { replacesLine: true, keepsStreamLabels: true },
  "label-format": {},
  // It changes the line, and filters behind it see the old one all the same, as in Loki.
  decolorize: { keepsStreamLabels: true },
  drop: { isNeutral: true },
  keep: { isNeutral: true },
  distinct: { isBeyond: true },
  sort: { isBeyond: true },
  first: { isBeyond: true },
  last: { isBeyond: true },
};
