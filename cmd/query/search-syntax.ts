/**
 * Translates a search, such as `level=error (lease OR route)`, to LogQL for `lokits query`, `tail`
 * and `mcp`. The search syntax is a simpler alternative to LogQL; its compiler is in
 * core/logql/search. This file tells the compiler which names are stream labels in the files,
 * bucket or server that is being searched.
 */
import { printMatchers } from "../../core/lib/labels/matcher.ts";
import { type SearchInput, splitInput } from "../../core/logql/search/input.ts";
import { translateForStreams } from "../../core/logql/search/stream-labels.ts";
import { compileSearch } from "../../core/logql/search/translate.ts";
import { BadRequest } from "../../core/model/errors.ts";
import { ALL_STREAMS, type Matcher } from "../../core/model/matcher.ts";
import { getListField } from "../client/response.ts";
import { expandAngleSelectors } from "../terminal/angle-selectors.ts";
import { UsageError } from "../terminal/flags.ts";
import type { Window } from "../terminal/time-flags.ts";
import { buildWindowParams, openRemoteSource, type RemoteLocation } from "./remote-source.ts";
import { buildUnlimitedQuery, type RemoteSource, tryParseQuery } from "./user-query.ts";

/** Splits the text into LogQL and a search. Throws UsageError if the search is invalid. */
export function parseSearchInput(text: string): SearchInput {
  const input = splitInput(expandAngleSelectors(text));
  try {
    // Compile only to validate the search.
    compileSearch(input);
  } catch (error) {
    throw error instanceof BadRequest ? new UsageError(error.message) : error;
  }
  return input;
}

/** Splits a log query that has a search after it, such as `{app="x"} boom`. */
export function findSearchAfterQuery(text: string): SearchInput | undefined {
  if (!text.startsWith("{") || tryParseQuery(text) !== undefined) return undefined;
  const input = splitInput(text);
  return input.words !== "" && text.startsWith(input.logql) ? input : undefined;
}

/** Translates a search of local files to LogQL. In the result, `{}` selects all files. */
export function translateForFiles({ logql, words }: SearchInput): string {
  const input = { logql: logql.replace(ALL_STREAMS, "{}"), words };
  // A stage of the user's may change the line after its level was detected.
  const hasDetectedLevels = !logql.includes("|");
  return compileSearch(input, { streamLabels: new Set(), hasMetadata: false, hasDetectedLevels });
}

/**
 * Translates a search of a server or bucket to LogQL. If the search compares fields, it asks that
 * source which of them are stream labels.
 */
export async function translateForRemote(
  input: SearchInput,
  location: RemoteLocation,
  { window, signal }: { window: Window; signal?: AbortSignal },
): Promise<string> {
  let source: RemoteSource | undefined;
  // The query that follows reads the same streams, and reports what is unreadable.
  const open = async () => (source ??= await openRemoteSource(location, { isStrict: false }));
  const listLabelNames = async (matchers: readonly Matcher[]) => {
    const opened = await open();
    const params = await buildWindowParams(opened, window);
    params.set("query", printMatchers(matchers));
    return getListField<string>(await opened.get("/loki/api/v1/labels", params, signal), "data");
  };
  const hasLines = async (query: string) => {
    const firstLine = {
      ...buildUnlimitedQuery(query, window),
      limit: 1,
      ...(signal && { signal }),
    };
    const response = await (await open()).runQuery(firstLine);
    if (response.kind === "lines")
      for await (const batch of response.lines) if (batch.length > 0) return true;
    return response.diagnostics.warnings.length > 0;
  };
  return await translateForStreams(input, listLabelNames, hasLines);
}
