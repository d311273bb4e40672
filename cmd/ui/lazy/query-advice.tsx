/** Says how to correct a query that failed, or whose result cannot be what the user wanted. */
import { nearest } from "../../../core/lib/text/nearest.ts";
import { diagnoseQuery, findQuantileMistake } from "../../../core/logql/syntax/diagnosis.ts";
import { draftQuery } from "../state/actions.ts";
import { fetchLines } from "../state/fetch-lines.ts";
import { extractFields } from "../state/line-fields.ts";
import { extractLogQuery } from "../state/query-edit.ts";
import { checkQuery } from "../state/query-syntax.ts";
import { maskVariables } from "../state/query-variables.ts";
import { activeSearch, type SearchRequest, searchError } from "../state/search.ts";
import { abbreviate, escapeLines } from "../text/escape.ts";
import { ErrorMessage } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";

const EXAMINED_LINES = 100;

export function SearchError() {
  const message = searchError.value;
  const text = maskVariables(draftQuery.peek());
  const { errorOffset } = checkQuery(text);
  const offset = message.includes("parse error at") && errorOffset >= 0 ? errorOffset : undefined;
  const isQueryError = /parse error|pipeline error/.test(message);
  const fix = isQueryError && diagnoseQuery(text, { message, offset })?.fix;
  if (!fix) return <ErrorMessage text={message} />;
  return (
    <p class="error-message" role="alert">
      <b>{abbreviate(fix, 300)}</b>
      <br />
      <small>{escapeLines(message)}</small>
    </p>
  );
}

export function MetricAdvice({ isEmpty }: { isEmpty: boolean }) {
  const request = activeSearch.peek()!;
  const { value: fix } = useAsync(
    async (signal) =>
      findQuantileMistake(request.query) ?? (isEmpty && (await findMissingField(request, signal))),
    [request],
  );
  return fix ? <p class="warning">{abbreviate(fix, 300)}</p> : null;
}

/** `unwrap` skips the lines without its field, so a wrong name gives an empty result and no error. */
async function findMissingField({ query, start, end }: SearchRequest, signal: AbortSignal) {
  const name = /\bunwrap\s+(?:\w+\s*\(\s*)?(\w+)/.exec(query)?.[1];
  if (name === undefined) return undefined;
  const request = { query: extractLogQuery(query), start, end, limit: EXAMINED_LINES };
  const fields = (await fetchLines(request, signal)).flatMap(extractFields);
  const field = fields.find((item) => item.name === name);
  if (field?.origin === "text") return `add | json or | logfmt before unwrap ${name}`;
  if (field || fields.length === 0) return undefined;
  const similar = nearest(name, [...new Set(fields.map((item) => item.name))]);
  return `${similar ? `did you mean unwrap ${similar}? ` : ""}The newest lines have no field ${name}.`;
}
