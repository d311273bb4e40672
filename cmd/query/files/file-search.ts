/**
 * Turns what a user typed, plain text or LogQL with or without a selector, into the query that runs
 * on files. It does not load the query engine, which a count seldom needs.
 */
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { collectLogExprs } from "../../../core/logql/syntax/visit.ts";
import {
  buildColourAwareFilters,
  isPlainSearch,
  NO_GREP_OPTIONS,
  searchToLogql,
} from "../grep-to-logql.ts";
import { isMetric, type UserQuery } from "../user-query.ts";
import type { InputFiles, InputFilesOptions } from "./input-files.ts";
import { adaptToWrappedLogs, parsesJson } from "./wrapped-query.ts";

export const ALL_FILES = '{filename=~".+"}';

export interface FileSearch {
  /** The query as complete LogQL, before it is adapted to any files. */
  readonly userQuery: UserQuery;
  readonly isPlainText: boolean;
  /** How files are read for this query. */
  readonly readMode: Required<
    Pick<InputFilesOptions, "joinsJson" | "keepsAllText" | "isTextSearch" | "isMetricQuery">
  >;
  /** Rewrites the query so that line prefixes and colour codes in the files do not hide matches. */
  adapt(files: InputFiles, options?: { mayHaveColours: boolean }): UserQuery;
}

export function planFileSearch(
  typedQuery: UserQuery,
  { selector = ALL_FILES, search = NO_GREP_OPTIONS } = {},
): FileSearch {
  const isPlainText = isPlainSearch(typedQuery.text, search);
  const userQuery = { ...typedQuery, text: searchToLogql(typedQuery.text, selector, search) };
  return {
    userQuery,
    isPlainText,
    readMode: {
      joinsJson: !isPlainText && parsesJson(userQuery.text),
      keepsAllText: isPlainText
        ? typedQuery.text !== "" && !search.isInverted
        : requiresText(userQuery.text),
      isTextSearch: isPlainText,
      isMetricQuery: isMetric(userQuery.text),
    },
    adapt({ inputs }, { mayHaveColours } = { mayHaveColours: true }) {
      if (!isPlainText) return { ...userQuery, text: adaptToWrappedLogs(userQuery.text, inputs) };
      return mayHaveColours
        ? { ...userQuery, text: `${selector} ${buildColourAwareFilters(typedQuery.text, search)}` }
        : userQuery;
    },
  };
}

function requiresText(query: string): boolean {
  return collectLogExprs(parseQuery(query)).every(({ stages }) =>
    stages.some(
      (stage) => stage.kind === "line-filter" && stage.op.startsWith("|") && stage.match !== "",
    ),
  );
}
