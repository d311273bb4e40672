/** Adds the position and a suggested fix to a query's parse error. */
import { getQueryAdvice } from "../../../core/logql/syntax/advice.ts";
import { lineWithCarets } from "./carets.ts";

const MIN_COLUMNS = 40;
const DEFAULT_COLUMNS = 100;
const MAX_COLUMNS = 160;
const INDENT = "  ";

/** Puts the fix first, then the query with carets, and then the error. Other errors are unchanged. */
export function withSyntaxHint(error: unknown, ...queries: readonly string[]): unknown {
  return addHint(error, queries, { leadsWithFix: true });
}

/** Scripts know logcli's first line, so the query and the fix follow it. */
export function withLogcliSyntaxHint(error: unknown, ...queries: readonly string[]): unknown {
  return addHint(error, queries, { leadsWithFix: false });
}

function addHint(
  error: unknown,
  queries: readonly string[],
  { leadsWithFix }: { leadsWithFix: boolean },
): unknown {
  const known = leadsWithFix ? /parse error|pipeline error/ : /parse error/;
  if (!(error instanceof Error) || !known.test(error.message)) return error;
  const { message } = error;
  const found = queries
    .map((query) => ({ query, advice: findUnquotedValue(query) ?? getQueryAdvice(query, message) }))
    .find(({ advice }) => advice !== undefined);
  if (found?.advice === undefined) return error;
  const { query, advice } = found;
  const terminalColumns = process.stderr.columns ?? DEFAULT_COLUMNS;
  const columns = Math.max(MIN_COLUMNS, Math.min(terminalColumns, MAX_COLUMNS)) - INDENT.length;
  const [line, carets] = lineWithCarets(query, advice, columns);
  if (leadsWithFix && advice.fix !== undefined) {
    error.message = [advice.fix, INDENT + line, INDENT + carets, message.trimEnd()].join("\n");
    return error;
  }
  const hint = advice.fix === undefined ? [] : [advice.fix];
  const hintFitsBesideCarets = carets.length + 1 + (advice.fix?.length ?? 0) <= columns;
  const annotationLines = hintFitsBesideCarets ? [[carets, ...hint].join(" ")] : [carets, ...hint];
  const lines = error.message.trimEnd().split("\n");
  const index = lines.findIndex((text) => text.includes("parse error"));
  lines.splice(index + 1, 0, ...[line, ...annotationLines].map((text) => INDENT + text));
  error.message = lines.join("\n");
  return error;
}

/** `<app="x">` is the command line's own form of a selector, whose quotes a shell may remove. */
function findUnquotedValue(query: string): ReturnType<typeof getQueryAdvice> {
  const match = /(?<=(?:^|[(,])\s*<(?:[^<>]*,)?\s*\w+\s*(?:=~?|![=~])\s*)[^\s"`~,>][^,>]*/.exec(
    query.slice(0, 500),
  );
  if (match === null) return undefined;
  const value = JSON.stringify(match[0].replace(/^'|'$/g, ""));
  return {
    start: match.index,
    end: match.index + match[0].length,
    fix: `a value needs double quotes: ${value}`,
  };
}

/** A search that fails to parse as LogQL is usually pasted text with braces or bars in it. */
export function withQuotingHint(error: unknown): unknown {
  if (error instanceof Error && /parse error|error parsing/.test(error.message))
    error.message = `${error.message.trimEnd()}; put literal text in double quotes`;
  return error;
}
