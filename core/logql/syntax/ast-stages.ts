/** AST nodes of pipeline stages. The rest of the AST is in ast.ts. */
import type { Matcher } from "../../model/matcher.ts";

export type Stage =
  | LineFilterStage
  | ParserStage
  | LabelFilterStage
  | LineFormatStage
  | LabelFormatStage
  | DecolorizeStage
  | NamesStage
  | ExtensionStage;

export type LineFilterOp = "|=" | "!=" | "|~" | "!~" | "|>" | "!>";

/** One filter of a chain. For `|= "a" or "b"`, `or` holds the alternatives after the first. */
export interface LineFilterStage {
  readonly kind: "line-filter";
  readonly op: LineFilterOp;
  /** For `|=` and `!=` this may contain invalid UTF-8 (see bytes/raw-text.ts). */
  readonly match: string;
  /** True for `|= ip("…")`. */
  readonly ip: boolean;
  readonly or: readonly { readonly match: string; readonly ip: boolean }[];
}

export type ParserStage =
  /** Empty `extractions` extracts all fields. `arrays`, an extension, also descends into arrays. */
  | {
      readonly kind: "json";
      readonly extractions: readonly Extraction[];
      readonly arrays?: boolean;
    }
  | {
      readonly kind: "logfmt";
      readonly strict: boolean;
      readonly keepEmpty: boolean;
      /** An extension, written with NOISE_LABEL: ignores colour codes, and lines that `json` has read. */
      readonly dropsNoise?: true;
      readonly extractions: readonly Extraction[];
    }
  | { readonly kind: "regexp"; readonly pattern: string }
  | { readonly kind: "pattern"; readonly pattern: string }
  | { readonly kind: "unpack" };

/** A parser argument of the form `name="path"`. A bare name is short for `name="name"`. */
export interface Extraction {
  readonly name: string;
  readonly path: string;
}

export interface LabelFilterStage {
  readonly kind: "label-filter";
  readonly filter: LabelFilter;
}

export type CompareOp = ">" | ">=" | "<" | "<=" | "==" | "!=";

export type LabelFilter =
  | { readonly kind: "and" | "or"; readonly left: LabelFilter; readonly right: LabelFilter }
  /** `emptyRegex` is the pattern as written, if the parser replaced it (see empty-regex.ts). */
  | { readonly kind: "string"; readonly matcher: Matcher; readonly emptyRegex?: string }
  | {
      readonly kind: "number";
      readonly name: string;
      readonly op: CompareOp;
      readonly value: number;
    }
  /** `value` is in nanoseconds. */
  | {
      readonly kind: "duration";
      readonly name: string;
      readonly op: CompareOp;
      readonly value: bigint;
    }
  /** `value` is in bytes. */
  | {
      readonly kind: "bytes";
      readonly name: string;
      readonly op: CompareOp;
      readonly value: bigint;
    }
  | {
      readonly kind: "ip";
      readonly name: string;
      readonly op: "=" | "!=";
      readonly pattern: string;
    };

export interface LineFormatStage {
  readonly kind: "line-format";
  readonly template: string;
}

export interface LabelFormatStage {
  readonly kind: "label-format";
  readonly formats: readonly LabelFormat[];
}

/**
 * One `label_format` argument: `name=source` renames a label, and `name="template"` sets it from a
 * template.
 */
export type LabelFormat =
  | { readonly kind: "rename"; readonly name: string; readonly source: string }
  | { readonly kind: "template"; readonly name: string; readonly template: string };

export interface DecolorizeStage {
  readonly kind: "decolorize";
}

/** A `drop` or `keep` stage, such as `| drop a, b="x"`. A bare name has no matcher. */
export interface NamesStage {
  readonly kind: "drop" | "keep";
  readonly names: readonly { readonly name: string; readonly matcher?: Matcher }[];
}

/** Extensions to LogQL. Each is a syntax error in Loki. */
export type ExtensionStage =
  | { readonly kind: "distinct"; readonly names: readonly string[] }
  | {
      readonly kind: "sort";
      readonly by: readonly { readonly name: string; readonly descending: boolean }[];
    }
  | { readonly kind: "first" | "last"; readonly count: number };

/**
 * `| logfmt | drop __noise__` is one stage. A flag would read better, but Loki and servers that have not
 * been upgraded yet would reject the query, whereas they run this spelling as a plain `logfmt`.
 */
export const NOISE_LABEL = "__noise__";
