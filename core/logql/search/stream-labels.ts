/** Finds out which fields of a search can select streams. */
import type { Matcher } from "../../model/matcher.ts";
import { parseLogQuery } from "../syntax/parse.ts";
import type { SearchInput } from "./input.ts";
import { translateSearch } from "./translate.ts";

/** `listLabelNames` returns the label names of the streams that the matchers select. */
export async function translateForStreams(
  input: SearchInput,
  listLabelNames: (matchers: readonly Matcher[]) => Promise<readonly string[]>,
  hasLines?: (query: string) => Promise<boolean>,
): Promise<string> {
  // A name counts as a stream label only if every selected stream has it. The second request looks
  // for streams that lack it.
  const isStreamLabel = async (name: string) => {
    const { matchers } = parseLogQuery(input.logql);
    if (!(await listLabelNames(matchers)).includes(name)) return false;
    return (await listLabelNames([...matchers, { name, op: "=", value: "" }])).length === 0;
  };
  const hasStreams = async (selector: string) =>
    (await listLabelNames(parseLogQuery(selector).matchers)).length > 0;
  return await translateSearch(input, { isStreamLabel, hasStreams, ...(hasLines && { hasLines }) });
}
