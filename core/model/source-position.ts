/** A position in user-written text: one-based line and column. */
export interface SourcePosition {
  readonly line: number;
  readonly column: number;
}
