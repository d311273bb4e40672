import { BadRequest } from "../../model/errors.ts";

/**
 * An error with the message of Go's standard library, such as for an invalid duration or number.
 */
export class GoError extends BadRequest {
  override readonly name = "GoError";
}
