/**
 * The filters that a click adds to a search. Whatever shows a number holds the filter of the lines
 * that it counted, so that the click returns these lines, and *Exclude* all the others.
 */
import { quote } from "../../../core/lib/go/quote.ts";
import { quoteRegex } from "../../../core/logql/search/field-stages.ts";
import type { SearchInput } from "../../../core/logql/search/input.ts";
import { quotePhrase } from "../../../core/logql/search/parse.ts";
import type { Field } from "./line-fields.ts";
import { withAnyValue, withFilter, withStage } from "./query-edit.ts";
import { addTerms, formatWholeValue } from "./search-terms.ts";

export type Filter =
  | { readonly kind: "field"; readonly field: Field }
  /** Any of the values. It cannot be excluded. */
  | {
      readonly kind: "values";
      readonly field: Omit<Field, "value">;
      readonly values: readonly string[];
    }
  /** The lines of a pattern. */
  | { readonly kind: "regex"; readonly regex: string }
  /** A part of the stored line, or one that the line may spell with escapes. */
  | { readonly kind: "text" | "phrase"; readonly text: string }
  /** An ID or the like, which is not part of a longer one. */
  | { readonly kind: "value"; readonly value: string };

/** `query` is the translation of the input to LogQL. */
export function applyFilter(
  input: SearchInput,
  filter: Filter,
  { exclude = false, query = "" }: { exclude?: boolean; query?: string | undefined } = {},
): SearchInput {
  const addStage = (stage: string) => ({
    ...input,
    logql: withStage(input.logql, (exclude ? "!" : "|") + stage),
  });
  const addTerm = (term: string) => ({
    ...input,
    words: addTerms(input.words, (exclude ? "-" : "") + term),
  });
  switch (filter.kind) {
    case "regex":
      return addStage(`~ ${quoteRegex(filter.regex)}`);
    case "text":
      return addStage(`= ${quote(filter.text)}`);
    case "phrase":
      return addTerm(quotePhrase(filter.text));
    case "value":
      return addTerm(formatWholeValue(filter.value));
    default: {
      // The terms' stages come last. If they make the field, as `status>=500` does in an access log,
      // the filter must follow them.
      const { name } = filter.field;
      const isMadeByTerms = [`(?P<${name}>`, `| label_format ${name}=`].some(
        (text) => query.includes(text) && !input.logql.includes(text),
      );
      const { logql, words } = isMadeByTerms ? { logql: query, words: "" } : input;
      // A term would be shorter, but `name=value` also matches that text in a message.
      return filter.kind === "field"
        ? { logql: withFilter(logql, filter.field, { exclude }), words }
        : { logql: withAnyValue(logql, filter.field, filter.values), words };
    }
  }
}
