/**
 * LogQL's tokens and keywords. A kind is an index into TOKEN_NAMES, whose order determines how
 * Loki's errors list alternatives. Tokens that Loki 2.9.1 lacks come last.
 */

export type TokenKind = number;

export interface Token {
  readonly kind: TokenKind;
  /** The source text. Strings are unquoted, and ranges have no brackets. */
  readonly text: string;
  /** The token's start offset in the query, in UTF-16 units. */
  readonly offset: number;
  /**
   * The 1-based position, with columns in code points. As in Loki, the line is 0 for a token that
   * needed lookahead.
   */
  readonly line: number;
  readonly column: number;
}

/** The token names used in Loki's error messages. */
export const TOKEN_NAMES: readonly string[] = [
  "$end",
  ..."BYTES IDENTIFIER STRING NUMBER PARSER_FLAG DURATION RANGE".split(" "),
  ..."= =~ !~ { } [ ] , . |~ |= ( ) by without".split(" "),
  ..."COUNT_OVER_TIME RATE RATE_COUNTER SUM SORT SORT_DESC AVG MAX MIN COUNT".split(" "),
  ..."STDDEV STDVAR BOTTOMK TOPK BYTES_OVER_TIME BYTES_RATE bool json regexp".split(" "),
  ..."logfmt | line_format label_format unwrap AVG_OVER_TIME SUM_OVER_TIME".split(" "),
  ..."MIN_OVER_TIME MAX_OVER_TIME STDVAR_OVER_TIME STDDEV_OVER_TIME".split(" "),
  ..."QUANTILE_OVER_TIME BYTES_CONV DURATION_CONV DURATION_SECONDS_CONV".split(" "),
  ..."FIRST_OVER_TIME LAST_OVER_TIME ABSENT_OVER_TIME VECTOR label_replace".split(" "),
  ..."unpack offset pattern ip on ignoring group_left group_right decolorize".split(" "),
  ..."drop keep or and unless == != < <= > >= + - * / % ^".split(" "),
  // Added in Loki 3.x.
  ..."|> !> APPROX_TOPK VARIANTS of".split(" "),
  // Extensions.
  ..."COUNT_DISTINCT APPROX_COUNT_DISTINCT ARRAYS_FLAG".split(" "),
  ..."distinct sort first last asc desc".split(" "),
];

const KINDS: ReadonlyMap<string, TokenKind> = new Map(
  TOKEN_NAMES.map((name, index) => [name, index]),
);

/** Returns the kind for a name in TOKEN_NAMES, and throws for any other name. */
export function tokenKind(name: string): TokenKind {
  const kind = KINDS.get(name);
  if (kind === undefined) throw new RangeError(`no token is named ${name}`);
  return kind;
}

/**
 * Encodes a token for the grammar, as a private-use character so that it has no special meaning.
 */
export function encodeTokenKind(kind: TokenKind): string {
  return String.fromCharCode(0xe000 + kind);
}

/** Characters and pairs of characters that are tokens by themselves. `[` begins a range. */
export const PUNCTUATION: ReadonlyMap<string, TokenKind> = createTokenTable(
  "{ } ] , . ( ) = =~ !~ != |~ |= | == < <= > >= + - * / % ^".split(" "),
);

/** Operators added in Loki 3.x. */
export const PUNCTUATION_3X: ReadonlyMap<string, TokenKind> = createTokenTable(["|>", "!>"]);

/** Keywords that cannot be used as label names. */
export const RESERVED: ReadonlyMap<string, TokenKind> = createTokenTable([
  ..."by without bool unwrap offset on ignoring group_left group_right or and unless".split(" "),
  ..."json regexp logfmt unpack pattern label_format line_format decolorize drop keep".split(" "),
]);

/** Function names. They are ordinary identifiers unless followed by `(`, `by (` or `without (`. */
export const FUNCTIONS: ReadonlyMap<string, TokenKind> = new Map([
  ...createTokenTable(["label_replace", "ip"]),
  ...upperCased(
    "rate rate_counter count_over_time bytes_rate bytes_over_time avg_over_time sum_over_time",
    "min_over_time max_over_time stdvar_over_time stddev_over_time quantile_over_time",
    "first_over_time last_over_time absent_over_time vector",
    "sum avg max min count stddev stdvar bottomk topk sort sort_desc",
  ),
  ["bytes", tokenKind("BYTES_CONV")],
  ["duration", tokenKind("DURATION_CONV")],
  ["duration_seconds", tokenKind("DURATION_SECONDS_CONV")],
]);

/** Functions that Loki 2.9.1 lacks. */
export const EXTENSION_FUNCTIONS: ReadonlyMap<string, TokenKind> = new Map([
  ...upperCased("approx_topk variants count_distinct approx_count_distinct"),
  ...createTokenTable(["of"]),
]);

export const END = tokenKind("$end");
export const IDENTIFIER = tokenKind("IDENTIFIER");
export const STRING = tokenKind("STRING");
export const NUMBER = tokenKind("NUMBER");
export const DURATION = tokenKind("DURATION");
export const BYTES = tokenKind("BYTES");
export const RANGE = tokenKind("RANGE");

function createTokenTable(names: readonly string[]): Map<string, TokenKind> {
  return new Map(names.map((name) => [name, tokenKind(name)]));
}

function upperCased(...lines: string[]): [string, TokenKind][] {
  const words = lines.join(" ").split(" ");
  return words.map((word) => [word, tokenKind(word.toUpperCase())]);
}
