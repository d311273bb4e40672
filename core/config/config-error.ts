/** The error whose message lists all problems of a configuration. */
import { BadRequest } from "../model/errors.ts";

/** The kind selects the exit code: 2 for a flag, otherwise 1. */
export type ConfigErrorKind = "flag" | "file" | "values";

export class ConfigError extends BadRequest {
  override readonly name = "ConfigError";
  readonly kind: ConfigErrorKind;

  constructor(kind: ConfigErrorKind, message: string) {
    super(message);
    this.kind = kind;
  }
}
