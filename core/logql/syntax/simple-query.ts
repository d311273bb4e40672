/**
 * A parser fast path for queries with one matcher and a few plain line filters, such as `{a="b"} |=
 * "c"`. Text searches of local files have this form, and initializing the full parser takes longer
 * than searching a small file.
 */
import type { MatchOp } from "../../model/matcher.ts";
import type { LogExpr } from "./ast.ts";
import type { LineFilterOp, LineFilterStage } from "./ast-stages.ts";
import { END, IDENTIFIER, STRING, type Token, tokenKind } from "./tokens.ts";
import { checkMatcher } from "./validate-patterns.ts";

/** The token kinds allowed at each position of a selector with one matcher. */
const SELECTOR = [
  [tokenKind("{")],
  [IDENTIFIER],
  ["=", "!=", "=~", "!~"].map(tokenKind),
  [STRING],
  [tokenKind("}")],
];
const FILTER_OPERATORS = ["|=", "!=", "|~", "!~"].map(tokenKind);
const MAX_FILTERS = 4;

/** Returns the AST, or undefined if the query needs the full parser. */
export function parseSimpleQuery(tokens: readonly Token[]): LogExpr | undefined {
  const hasOneMatcher = SELECTOR.every((kinds, index) =>
    kinds.includes(tokens[index]?.kind ?? END),
  );
  if (!hasOneMatcher) return undefined;
  const [_openBrace, name, matchOp, value] = tokens;
  // The lexer also passes stray characters on as identifiers, so unusual names are left to the full
  // parser.
  if (!/^[a-z]\w*$/.test(name!.text)) return undefined;
  const stages: LineFilterStage[] = [];
  for (let offset = SELECTOR.length; tokens[offset]!.kind !== END; offset += 2) {
    const op = tokens[offset]!;
    const { kind, text } = tokens[offset + 1]!;
    if (
      !FILTER_OPERATORS.includes(op.kind) ||
      kind !== STRING ||
      !text.isWellFormed() ||
      stages.length === MAX_FILTERS
    )
      return undefined;
    stages.push({
      kind: "line-filter",
      op: op.text as LineFilterOp,
      match: text,
      ip: false,
      or: [],
    });
  }
  const matcher = {
    name: name!.text,
    op: matchOp!.text as MatchOp,
    value: value!.text.toWellFormed(),
  };
  checkMatcher(matcher);
  return { kind: "log", matchers: [matcher], stages };
}
