/** A failure that ends the program with another exit code than 1. */
export class ExitError extends Error {
  override readonly name = "ExitError";
  readonly code: number;

  constructor(cause: unknown, code: number) {
    super(cause instanceof Error ? cause.message : String(cause), { cause });
    this.code = code;
  }
}
