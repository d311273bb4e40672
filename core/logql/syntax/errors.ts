/** The error for an invalid query, in Loki's format. */
import { BadRequest } from "../../model/errors.ts";
import type { SourcePosition } from "../../model/source-position.ts";

/** Loki's position for an error without a location. */
const NO_POSITION: SourcePosition = { line: 0, column: 0 };

/** `parse error at line 1, col 2: …`, or `parse error : …` for what is wrong with the query as a whole. */
export class ParseError extends BadRequest {
  override readonly name = "ParseError";
  readonly line: number;
  readonly column: number;
  /** Where in the text it is, in UTF-16 units; undefined when it is the query as a whole. */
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
