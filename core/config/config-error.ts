/** The error that carries all problems of a configuration. */
import { BadRequest } from "../model/errors.ts";

export interface ConfigProblem {
  /** The displayed message, with a prefix such as `line 4: ` where it applies. */
  readonly text: string;
  readonly line?: number;
  readonly column?: number;
}

/** The kind selects the exit code: 2 for a flag, otherwise 1. */
export type ConfigErrorKind = "flag" | "file" | "values";

export class ConfigError extends BadRequest {
  override readonly name = "ConfigError";
  readonly kind: ConfigErrorKind;
  readonly problems: readonly ConfigProblem[];

  constructor(kind: ConfigErrorKind, message: string, problems?: readonly ConfigProblem[]) {
    super(message);
    this.kind = kind;
    this.problems = problems ?? [{ text: message }];
  }
}
