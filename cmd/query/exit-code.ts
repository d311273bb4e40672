/**
 * Exit codes of `query`: 0 done, 1 failed, 2 wrong usage. With `--fail-on-match` or `--fail-on-empty` 1 means only what
 * they say and a failure is 3, so that a job can tell "found" from "could not look".
 */
import { ExitError } from "../common/exit-error.ts";
import { type Flags, UsageError } from "../common/flags.ts";

export interface Outcome {
  /** Lines or samples. */
  readonly found: number;
  /** False when something could not be read, so that more may be there. */
  readonly isWhole: boolean;
  /** Something that was asked for by name could not be read. */
  readonly isFailed?: boolean;
}

export function exitCodeOf(flags: Flags, { found, isWhole, isFailed = false }: Outcome): number {
  const isTest = flags.on("fail-on-match") || flags.on("fail-on-empty");
  if (flags.on("fail-on-match") && found > 0) return 1;
  const hasFailed = isFailed || (flags.on("strict") && !isWhole);
  if (hasFailed || (isTest && found === 0 && !isWhole)) return isTest ? 3 : 1;
  // With --fail-on-match, "empty" is about the input, which the caller has checked.
  return flags.on("fail-on-empty") && !flags.on("fail-on-match") && found === 0 ? 1 : 0;
}

/** A failure with the code that the flags give it. */
export function failureOf(flags: Flags, error: unknown): unknown {
  const isTest = flags.on("fail-on-match") || flags.on("fail-on-empty");
  return !isTest || error instanceof UsageError ? error : new ExitError(error, 3);
}
