/**
 * Splits what a user typed into LogQL and search terms. The input may be LogQL, a search, or a log
 * query followed by a search, such as `{app="shop"} timeout OR expired`.
 */
import { ALL_STREAMS } from "../../model/matcher.ts";
import { lex } from "../syntax/lexer.ts";
import { MessageTable } from "../syntax/message-table.ts";
import { OUR_TABLE } from "../syntax/messages.gen.ts";
import { EXTENSION_FUNCTIONS, FUNCTIONS } from "../syntax/tokens.ts";

export interface SearchInput {
  readonly logql: string;
  /** The search after the LogQL; "" if there is none. */
  readonly words: string;
}

/**
 * Matches string literals. They are replaced with `""` before SELECTOR_START or LOGQL_CONTINUATION
 * is tested.
 */
const STRINGS = /"(?:[^"\\]|\\.)*"|`[^`]*`/g;
/** Matches the start of a pipeline stage: `|`, `!=`, `!~` or `!>`. */
const STAGE_START = /^(\||![=~>])/;
/** Captures the name in a leading call such as `rate(`, `sum by (` or the mistaken `sum by app (rate(`. */
const FUNCTION_CALL = /^[\s(]*(\w+)\s*(?:(?:by|without)(?:\s*| [\w, ]+\(\w+))?\(/;
/** Braces in pasted JSON or in a path such as `/users/{id}` do not start a selector. */
const SELECTOR_START = /^[\s(]*\{(?!\s*""\s*:)|\{\s*(?:\w+\s*(?:=~?|![=~])\s*""|\})/;
/** Text after a query that is more likely a mistake in its LogQL than a search. */
const LOGQL_CONTINUATION = /^([,[#!=<>]|(and|or)\b)|(^|\s)\||[{}]|\s![=~>]\s*""/i;
/** Limits the split positions that are tried, because each one requires parsing the query. */
const MAX_SPLIT_POSITIONS = 50;

let parserTable: MessageTable | undefined;

/**
 * Returns whether the text has no selector or LogQL function. For example, `connect()` is a search
 * term, whereas `rate(` starts a LogQL query.
 */
export function isPlainSearch(text: string): boolean {
  const name = FUNCTION_CALL.exec(text)?.[1] ?? "";
  if (FUNCTIONS.has(name) || EXTENSION_FUNCTIONS.has(name)) return false;
  return !SELECTOR_START.test(text.replace(STRINGS, '""'));
}

/**
 * Splits the input into its LogQL and the search after it. Without a selector, the LogQL selects
 * all streams. `previous` is the last query that was run, to which the user may have added terms.
 */
export function splitInput(input: string, previous = ""): SearchInput {
  const text = input.trim();
  if (STAGE_START.test(text)) return splitInput(`${ALL_STREAMS} ${text}`);
  if (isPlainSearch(text)) return { logql: ALL_STREAMS, words: text };
  for (const position of listSplitPositions(text, previous)) {
    const logql = text.slice(0, position);
    const words = text.slice(position).trim();
    if (!LOGQL_CONTINUATION.test(words.replace(STRINGS, '""')) && isValidLogql(logql))
      return { logql, words };
  }
  return { logql: text, words: "" };
}

/** Returns the positions at which a search may start, the most likely first. */
function listSplitPositions(text: string, previous: string): number[] {
  if (!text.startsWith("{")) return [];
  // An appended `status>=500` would also parse as part of a preceding label filter, and would then
  // match nothing without a parser stage.
  const extendsPrevious = previous.endsWith('"') && text.startsWith(`${previous} `);
  const positions = extendsPrevious ? [previous.length] : [];
  if (isValidLogql(text)) return positions;
  // A search may start at whitespace or after a `}`. Later positions are tried first.
  const gaps = Array.from(text.matchAll(/\s+|(?<=\})/g), ({ index }) => index);
  return [...positions, ...gaps.slice(-MAX_SPLIT_POSITIONS).reverse()];
}

export function isValidLogql(text: string): boolean {
  const { tokens, error } = lex(text);
  parserTable ??= new MessageTable(OUR_TABLE);
  return error === undefined && parserTable.findError(tokens) === undefined;
}
