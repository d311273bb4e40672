/** Runs further queries on files that were just searched, to check or explain the result. */
import { printMatchers } from "../../../core/lib/labels/matcher.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { collectSelectors } from "../../../core/logql/syntax/visit.ts";
import { explainEmptyResult, fetchNewestLines } from "../empty-result.ts";
import type { QuerySource, UserQuery } from "../user-query.ts";
import { queryInputFiles } from "./file-query.ts";
import type { InputFile } from "./input-file.ts";
import type { InputFiles } from "./input-files.ts";
import { adaptToWrappedLogs } from "./wrapped-query.ts";

/** With `stopsEarly`, queries run forward, which is faster if any matching lines will do. */
export function createFollowUpSource(
  files: InputFiles,
  zone: string,
  { stopsEarly = true } = {},
): QuerySource {
  const { inputs } = files;
  return {
    kind: "files",
    runQuery: (query) => {
      // LogQL has no empty selector, so `{}` is replaced by a matcher that every input satisfies.
      const labelName = inputs[0]?.stream.labels[0]?.[0] ?? "filename";
      const text = adaptToWrappedLogs(
        query.text.replace(/^\{\s*\}/, `{${labelName}=~".+"}`),
        inputs,
      );
      const direction = stopsEarly ? "forward" : query.direction;
      return queryInputFiles({ ...query, text, direction, isLast: false }, files, {
        zone,
        numbered: false,
        ignoresOrder: stopsEarly,
        onNote: () => {},
      });
    },
  };
}

/** Explains an empty result from the last lines of the files, or if need be from all of them. */
export async function explainEmptyFiles(
  userQuery: UserQuery,
  files: InputFiles,
  zone: string,
): Promise<string | undefined> {
  const tails: InputFile[] = [];
  for (const input of files.inputs) tails.push((await input.tail()) ?? input);
  let source = createFollowUpSource({ ...files, inputs: tails }, zone, { stopsEarly: false });
  const cut = files.inputs.filter(({ isTailPartial }) => isTailPartial);
  const [matchers] = collectSelectors(parseQuery(userQuery.text));
  if (cut.length > 0 && matchers !== undefined) {
    const context = { selector: printMatchers(matchers), window: userQuery, userQuery, source };
    if ((await fetchNewestLines(context, userQuery, 1)).length === 0) {
      if (cut.some(({ isPipe }) => isPipe))
        return "no line matches; the last lines are outside the selector or the time range";
      const inputs = files.inputs.map((input, index) =>
        input.isTailPartial ? input : tails[index]!,
      );
      source = createFollowUpSource({ ...files, inputs }, zone, { stopsEarly: false });
    }
  }
  // Hide the implicit selector, which the user did not type.
  return (await explainEmptyResult(userQuery, { ...source, isSample: cut.length > 0 }))
    ?.replace(
      /^no stream matches (\{source="logcli"\}|\{filename=~"\.\+"\})$/,
      "there are no lines",
    )
    .replace(/^(\{source="logcli"\}|\{filename=~"\.\+"\}) has lines/, "there are lines");
}
