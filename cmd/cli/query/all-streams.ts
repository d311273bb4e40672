/**
 * Converts input that has no stream selector, such as plain search text or `|= "error"`, into a
 * LogQL query over all streams of a server or bucket.
 */

import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import {
  getLooksLikeRegexWarning,
  searchesAllStreams,
  searchToLogql,
} from "../../query/grep-to-logql.ts";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import type { Flags } from "../../terminal/flags.ts";
import { warn } from "../../terminal/stderr-log.ts";
import { GREP_FLAGS, parseGrepFlags } from "./query-flags.ts";

/**
 * Returns the LogQL query and the flags that it did not consume. Returns undefined if the text must
 * be parsed as LogQL: it has a selector, is blank or a bare matcher, or --format is set.
 */
export function toAllStreamsQuery(
  text: string,
  flags: Flags,
): { text: string; flags: Flags } | undefined {
  const search = parseGrepFlags(flags);
  if (flags.isEnabled("format") || !searchesAllStreams(expandAngleSelectors(text), search))
    return undefined;
  const warning = getLooksLikeRegexWarning(text, search);
  if (warning !== undefined) warn(warning);
  return {
    text: searchToLogql(text, ALL_STREAMS, search),
    flags: { ...flags, isEnabled: (name) => !GREP_FLAGS.includes(name) && flags.isEnabled(name) },
  };
}
