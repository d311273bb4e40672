/** Wraps an error so that the CLI exits with a specific code instead of the default 1. */
export class ExitError extends Error {
  override readonly name = "ExitError";
  readonly code: number;

  constructor(cause: unknown, code: number) {
    super(cause instanceof Error ? cause.message : String(cause), { cause });
    this.code = code;
  }
}
