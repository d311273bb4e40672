/**
 * Guards against false passes of `lokits query --fail-on-match` on files. An empty result passes a
 * CI job, so this file looks for "blind spots": reasons why the query could have missed lines.
 *
 * It runs the general checks of gate-check.ts. It also looks for skipped hidden files, and for text
 * obscured by colour codes, JSON escapes or UTF-16.
 */

import { printMatchers } from "../../../core/lib/labels/matcher.ts";
import { COLOUR_STARTS, DOCKER_START } from "../../../core/lib/log-format/unwrap.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { printStage } from "../../../core/logql/syntax/print.ts";
import { collectLogExprs } from "../../../core/logql/syntax/visit.ts";
import { fetchNewestLines } from "../empty-result.ts";
import { type BlindSpot, findBlindSpot } from "../gate-check.ts";
import type { QuerySource, UserQuery } from "../user-query.ts";
import { createFollowUpSource } from "./follow-up.ts";
import type { InputFiles } from "./input-files.ts";
import { STRIP_COLOURS_TEMPLATE } from "./wrapped-query.ts";

/**
 * Returns the first blind spot found, or undefined. `userQuery` must not have been rewritten by
 * `adaptToWrappedLogs` yet. `isTextSearch` means that the user typed plain text, which is already
 * matched regardless of colour codes.
 */
export async function findFileBlindSpot(
  userQuery: UserQuery,
  files: InputFiles,
  { zone, isTextSearch }: { zone: string; isTextSearch: boolean },
): Promise<BlindSpot | undefined> {
  const { inputs, hidden = [] } = files;
  const querySource = createFollowUpSource(files, zone);
  if (inputs.some(({ isEmpty }) => !isEmpty)) {
    const blindSpot = await findBlindSpot(userQuery, querySource);
    if (blindSpot !== undefined) return blindSpot;
    const encodings = [
      ...(isTextSearch ? [] : [COLOUR_CODES]),
      ...(inputs.some(({ wrapping }) => wrapping.isDocker) ? [DOCKER_JSON_ESCAPES] : []),
    ];
    const message = await findEncodedText(userQuery, querySource, encodings);
    if (message !== undefined) return { kind: "input", message };
  }
  if (hidden.length === 0) return undefined;
  const more = hidden.length > 3 ? ` and ${hidden.length - 3} more` : "";
  return {
    kind: "input",
    message: `hidden files and folders are searched only if named: ${hidden.slice(0, 3).join(", ")}${more}`,
  };
}

/**
 * An encoding that can hide text from line filters. `stages` is LogQL that selects and decodes the
 * affected lines, and `message` is the advice for the user.
 */
interface TextEncoding {
  readonly stages: string;
  readonly message: string;
}

const COLOUR_CODES: TextEncoding = {
  stages: `|= ${COLOUR_STARTS.map((start) => JSON.stringify(start)).join(" or ")} | line_format ${JSON.stringify(STRIP_COLOURS_TEMPLATE)}`,
  message: "a line matches only without its colour codes: use a text search or -E",
};
const DOCKER_JSON_ESCAPES: TextEncoding = {
  // This selects Docker JSON lines with an escaped code point, quote, backslash or tab, and
  // extracts their message.
  stages: String.raw`|= "\\u" or "\\\"" or "\\\\" or "\\t" |= ${JSON.stringify(DOCKER_START)} | line_format "{{(fromJson __line__).log}}" | decolorize`,
  message:
    'a line matches only without its JSON escapes: filter after | json | line_format "{{.log}}"',
};
/** Matches UTF-16 text that was read as UTF-8: ASCII characters alternating with NUL bytes. */
const UTF16_FILTERS = String.raw`|= "\x00" |~ "(?:[ -~]\\x00){5}"`;

/**
 * Returns a message if the input contains UTF-16 lines, or if the query's leading line filters
 * match only after decoding.
 */
async function findEncodedText(
  userQuery: UserQuery,
  querySource: QuerySource,
  encodings: readonly TextEncoding[],
): Promise<string | undefined> {
  for (const { matchers, stages } of collectLogExprs(parseQuery(userQuery.text))) {
    const hasLine = async (pipeline: string) => {
      const probeQuery = `${printMatchers(matchers)} ${pipeline}`;
      const context = { selector: probeQuery, window: userQuery, userQuery, source: querySource };
      const lines = await fetchNewestLines(context, userQuery, 1);
      return lines.length > 0;
    };
    if (await hasLine(UTF16_FILTERS))
      return "the input mixes UTF-16 with another encoding, or is UTF-16 and needs --encoding: some of its lines are unreadable";
    const firstOtherStageIndex = stages.findIndex(({ kind }) => kind !== "line-filter");
    const filters = stages.slice(0, firstOtherStageIndex < 0 ? undefined : firstOtherStageIndex);
    // Only positive filters, such as `|=` and `|~`, can miss a line because of its encoding.
    if (!filters.some((stage) => stage.kind === "line-filter" && stage.op.startsWith("|")))
      continue;
    const text = filters.map(printStage).join(" ");
    for (const encoding of encodings)
      if ((await hasLine(`${encoding.stages} ${text}`)) && !(await hasLine(text)))
        return encoding.message;
  }
  return undefined;
}
