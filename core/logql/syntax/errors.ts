/** The error for an invalid query, in Loki's format. */
import { BadRequest } from "../../model/errors.ts";
import type { SourcePosition } from "../../model/source-position.ts";

/** Loki's position for an error without a location. */
const NO_POSITION: SourcePosition = { line: 0, column: 0 };

/**
 * The message is `parse error at line 1, col 2: …`, or `parse error : …` if the error has no
 * position.
 */
export class ParseError extends BadRequest {
  override readonly name = "ParseError";
  readonly line: number;
  readonly column: number;
  /** The error's offset in the query in UTF-16 units, or undefined if it has no position. */
  readonly offset: number | undefined;

  constructor(
    reason: string,
    { line, column, offset }: SourcePosition & { readonly offset?: number } = NO_POSITION,
    options: { cause?: unknown } = {},
  ) {
    const location = line === 0 && column === 0 ? " " : ` at line ${line}, col ${column}`;
    super(`parse error${location}: ${reason}`, options);
    this.line = line;
    this.column = column;
    this.offset = offset;
  }
}
