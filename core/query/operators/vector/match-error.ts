/**
 * The error of a binary operation whose two vectors do not match. Loki answers 500, though it is the query that is
 * wrong.
 */
import { BadRequest } from "../../../model/errors.ts";

export class MatchError extends BadRequest {
  override readonly name = "MatchError";

  constructor(message: string) {
    super(message, { status: 500 });
  }
}
