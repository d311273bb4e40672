/** What a stream selector asks of one label. Compiling it to a test is in core/lib/labels/matcher.ts. */

export type MatchOp = "=" | "!=" | "=~" | "!~";

export interface Matcher {
  readonly name: string;
  readonly op: MatchOp;
  /** A literal for `=` and `!=`; an RE2 pattern, anchored at both ends, for `=~` and `!~`. */
  readonly value: string;
}

/** The label of the selector for all streams. No index knows it: `=~".*"` also matches a stream that lacks a label. */
export const ALL_LABEL = "__all__";
export const ALL_STREAMS = `{${ALL_LABEL}=~".*"}`;
