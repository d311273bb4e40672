import { BadRequest } from "../../model/errors.ts";

/** A parse or execution error, with the message of Go's text/template. */
export class TemplateError extends BadRequest {
  override readonly name = "TemplateError";
}
