/**
 * Extends gate-check.ts for files and pipes, where a query can also miss lines because of colour
 * codes, JSON escapes, mixed encodings or hidden files.
 */
import { COLOUR_STARTS, DOCKER_START } from "../../../core/analysis/logfile/unwrap.ts";
import { printMatchers } from "../../../core/lib/labels/matcher.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { printStage } from "../../../core/logql/syntax/print.ts";
import { collectLogExprs } from "../../../core/logql/syntax/visit.ts";
import { fetchNewest, type QuerySource } from "./empty-result.ts";
import { queryPlainFiles } from "./file-query.ts";
import { type BlindSpot, findBlindSpot } from "./gate-check.ts";
import type { InputFiles } from "./input-files.ts";
import type { UserQuery } from "./user-query.ts";
import { adaptToWrappedLogs, STRIP_COLOURS_TEMPLATE } from "./wrapped-query.ts";

/** `userQuery` must not have been rewritten by `adaptToWrappedLogs` yet. */
export async function findFileBlindSpot(
  userQuery: UserQuery,
  files: InputFiles,
  { zone, isTextSearch }: { zone: string; isTextSearch: boolean },
): Promise<BlindSpot | undefined> {
  const { inputs, hidden = [] } = files;
  const sample: QuerySource = {
    isFileSearch: true,
    isServer: false,
    // Any lines will do, and the first ones are found without reading to the end.
    runQuery: (query) =>
      queryPlainFiles(
        {
          ...query,
          text: adaptToWrappedLogs(
            query.text.replace(/^\{\}/, `{${inputs[0]!.stream.labels[0]![0]}=~".+"}`),
            inputs,
          ),
          direction: "forward",
          isLast: false,
        },
        files,
        { zone, numbered: false, onRemark: () => {} },
      ),
  };
  if (inputs.some(({ isEmpty }) => !isEmpty)) {
    const spot = await findBlindSpot(userQuery, sample);
    if (spot !== undefined) return spot;
    const encodings = [
      ...(isTextSearch ? [] : [COLOURS]),
      ...(inputs.some(({ wrapping }) => wrapping.isDocker) ? [DOCKER] : []),
    ];
    const message = await findEncodedText(userQuery, sample, encodings);
    if (message !== undefined) return { kind: "input", message };
  }
  if (hidden.length === 0) return undefined;
  const more = hidden.length > 3 ? ` and ${hidden.length - 3} more` : "";
  return {
    kind: "input",
    message: `hidden files and folders are searched only if named: ${hidden.slice(0, 3).join(", ")}${more}`,
  };
}

/** Something that hides text from line filters, and the stages that decode the lines that have it. */
interface TextEncoding {
  readonly stages: string;
  readonly message: string;
}

const COLOURS: TextEncoding = {
  stages: `|= ${COLOUR_STARTS.map((start) => JSON.stringify(start)).join(" or ")} | line_format ${JSON.stringify(STRIP_COLOURS_TEMPLATE)}`,
  message: "a line matches only without its colour codes: use a text search or -E",
};
const DOCKER: TextEncoding = {
  stages: String.raw`|= "\\u" or "\\\"" or "\\\\" or "\\t" |= ${JSON.stringify(DOCKER_START)} | line_format "{{(fromJson __line__).log}}" | decolorize`,
  message:
    'a line matches only without its JSON escapes: filter after | json | line_format "{{.log}}"',
};
const UTF16_FILTERS = String.raw`|= "\x00" |~ "(?:[ -~]\\x00){5}"`;

async function findEncodedText(
  userQuery: UserQuery,
  sample: QuerySource,
  encodings: readonly TextEncoding[],
): Promise<string | undefined> {
  for (const { matchers, stages } of collectLogExprs(parseQuery(userQuery.text))) {
    const hasLine = async (pipeline: string) => {
      const streams = `${printMatchers(matchers)} ${pipeline}`;
      return (
        (
          await fetchNewest(
            { selector: streams, window: userQuery, userQuery, source: sample },
            userQuery,
            1,
          )
        ).length > 0
      );
    };
    if (await hasLine(UTF16_FILTERS))
      return "the input mixes UTF-16 with another encoding: some of its lines are unreadable";
    const end = stages.findIndex(({ kind }) => kind !== "line-filter");
    const filters = stages.slice(0, end < 0 ? undefined : end);
    if (!filters.some((stage) => stage.kind === "line-filter" && stage.op.startsWith("|")))
      continue;
    const text = filters.map(printStage).join(" ");
    for (const encoding of encodings)
      if ((await hasLine(`${encoding.stages} ${text}`)) && !(await hasLine(text)))
        return encoding.message;
  }
  return undefined;
}
