/**
 * Looks for lines that a query leaves out although the user probably meant them: because a search has
 * another reading, or because JSON escapes the text of a literal filter.
 */
import { runesToString } from "../../core/lib/regex/ast.ts";
import { parseRegex } from "../../core/lib/regex/parse.ts";
import { escapeRegex } from "../../core/lib/text/escape-regex.ts";
import { quotePhrase } from "../../core/logql/search/parse.ts";
import { describeReading, findWiderReading } from "../../core/logql/search/readings.ts";
import { anySpelling } from "../../core/logql/search/spellings.ts";
import { compileSearch } from "../../core/logql/search/translate.ts";
import type { LineFilterStage, Stage } from "../../core/logql/syntax/ast-stages.ts";
import { printExpr } from "../../core/logql/syntax/print.ts";
import { fetchNewestLines } from "./empty-result.ts";
import { translateForFiles } from "./search-syntax.ts";
import { type QuerySource, tryParseQuery, type UserQuery } from "./user-query.ts";

export interface HiddenLines {
  readonly message: string;
  /** True if the query has a clear intent, so that a gate may still pass. */
  readonly isUnlikely?: boolean | undefined;
}

/** If `skipsUnlikely` is set, the unlikely readings are tried only on `sample`. */
export async function findHiddenLines(
  userQuery: UserQuery,
  source: QuerySource,
  {
    skipsUnlikely = false,
    sample,
  }: { skipsUnlikely?: boolean; sample?: QuerySource | undefined } = {},
): Promise<HiddenLines | undefined> {
  const hasLines = async (selector: string, from = source) => {
    const context = { selector, window: userQuery, userQuery, source: from };
    return (await fetchNewestLines(context, userQuery, 1)).length > 0;
  };
  const { search } = userQuery;
  if (search === undefined) return await findEscapedText(userQuery.text, hasLines);
  const translate = source.kind === "files" ? translateForFiles : compileSearch;
  const findsLinesIn = (from: QuerySource) => async (words: string) =>
    hasLines(translate({ ...search, words }), from);
  let reading = await findWiderReading(search.words, findsLinesIn(source), { skipsUnlikely });
  if (skipsUnlikely && sample)
    reading ??= await findWiderReading(search.words, findsLinesIn(sample));
  return reading && { message: describeReading(reading), isUnlikely: reading.isUnlikely };
}

async function findEscapedText(
  query: string,
  hasLines: (query: string) => Promise<boolean>,
): Promise<HiddenLines | undefined> {
  const log = tryParseQuery(query);
  if (log?.kind !== "log") return undefined;
  for (const [index, stage] of log.stages.entries()) {
    if (stage.kind !== "line-filter") break;
    const literal = readLiteral(stage);
    if (literal === undefined) continue;
    const regex = anySpelling(literal.text, literal);
    if (regex === escapeRegex(literal.text)) continue;
    const onlyEscaped: Stage[] = [
      { ...stage, op: "|~", match: (literal.ignoresCase ? "(?i)" : "") + regex },
      { ...stage, op: stage.op === "|=" ? "!=" : "!~" },
    ];
    if (
      await hasLines(printExpr({ ...log, stages: log.stages.toSpliced(index, 1, ...onlyEscaped) }))
    )
      return {
        message: `a line matches only without its JSON escapes. This search (-s) finds it: ${quotePhrase(literal.text)}`,
      };
  }
  return undefined;
}

function readLiteral({ op, match, ip, or }: LineFilterStage) {
  if (ip || or.length > 0) return undefined;
  if (op === "|=") return { text: match, ignoresCase: false };
  const node = op === "|~" ? parseRegex(match) : undefined;
  if (node?.kind !== "literal") return undefined;
  const text = runesToString(node.runes);
  return { text: node.fold ? text.toLowerCase() : text, ignoresCase: node.fold };
}
