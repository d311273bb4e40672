/**
 * Keeps a search's temporary labels out of the messages that explain an empty result. These labels
 * exist because LogQL has no `or` between a line filter and a label filter. A search that needs one
 * is translated like this: `| regexp "(?P<_match1>timeout)" | _match1!="" or status="500"`.
 */

/** The start of the names of the temporary labels that report a match in the text. */
export const TEXT_MATCH_PREFIX = "_match";

/** Matches the `regexp` stage of a text condition. Captures its quote, label and pattern. */
const TEXT_STAGE = new RegExp(
  `regexp (["\`])\\(\\?P<(${TEXT_MATCH_PREFIX}\\d+)>((?:\\\\.|[^\\\\])*?)\\)\\1`,
  "g",
);
/** Matches the filter of a text condition. Captures its label and operator. */
const TEXT_FILTER = new RegExp(`\\b(${TEXT_MATCH_PREFIX}\\d+)(!?=)""`, "g");

/**
 * Makes a message about the stages of a translated `query` readable for the user, who never typed
 * the temporary labels: `_match1!=""` becomes `line matches "timeout"`.
 */
export function describeTextConditions(message: string, query: string): string {
  const patterns = new Map<string, string>();
  for (const [, quoteMark, label, pattern] of query.matchAll(TEXT_STAGE))
    patterns.set(label!, `${quoteMark}${pattern}${quoteMark}`);
  return message.replace(TEXT_FILTER, (_, label: string, operator: string) => {
    const pattern = patterns.get(label);
    // The empty text has no stage, so its label stays empty although every line matches.
    const matchingOperator = pattern === undefined ? "=" : "!=";
    const verb = operator === matchingOperator ? "matches" : "does not match";
    // A longer pattern was generated from a comparison or from the spellings of a text.
    if (pattern?.includes("(?:")) return `line ${verb} the typed text`;
    return `line ${verb} ${pattern ?? '""'}`;
  });
}
