/**
 * Exit codes of `query`: 0 for success, 1 for a failure, 2 for a usage error.
 *
 * With `--fail-on-match` or `--fail-on-empty`, the query is a "gate" that decides whether a CI job
 * passes. Then 1 means that the flag's condition was met, and other failures exit with 3.
 */
import { describeRemedies, withoutNotes } from "../../../core/model/warnings.ts";
import { ExitError } from "../../platform/exit-error.ts";
import { escapeForTerminal } from "../../platform/terminal-escape.ts";
import type { BlindSpot } from "../../query/gate-check.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";

/** The exit code of a gate that could not do its check. */
export const EXIT_GATE_ERROR = 3;

export interface Outcome {
  /** The number of lines or samples that the query returned. */
  readonly found: number;
  /** False if some data could not be read. */
  readonly isComplete: boolean;
  /** An explicitly named file could not be read. */
  readonly hasUnreadableFile?: boolean;
}

export function getExitCode(
  flags: Flags,
  { found, isComplete, hasUnreadableFile = false }: Outcome,
): number {
  if (flags.isEnabled("fail-on-match") && found > 0) return 1;
  const hasFailed = hasUnreadableFile || (flags.isEnabled("strict") && !isComplete);
  if (!isGate(flags)) return hasFailed ? 1 : 0;
  // Finding nothing in incomplete data proves nothing, so the gate cannot decide.
  if (hasFailed || (found === 0 && !isComplete)) return EXIT_GATE_ERROR;
  // Beside --fail-on-match, --fail-on-empty refers to empty input, which the caller has ruled out.
  return flags.isEnabled("fail-on-empty") && !flags.isEnabled("fail-on-match") && found === 0
    ? 1
    : 0;
}

/** Follows a result's warnings with the remedies. Returns whether the command has failed. */
export function reportIncomplete(flags: Flags, warnings: readonly string[]): boolean {
  if (!flags.isEnabled("strict") || withoutNotes(warnings).length === 0) return false;
  console.error(`error: the result is incomplete. ${describeRemedies(warnings, "--no-strict")}`);
  return true;
}

/** If a --fail-on flag is set, wraps any error but a UsageError so that the CLI exits with 3. */
export function withExitCode(flags: Flags, error: unknown): unknown {
  return !isGate(flags) || error instanceof UsageError
    ? error
    : new ExitError(error, EXIT_GATE_ERROR);
}

export function isGate(flags: Flags): boolean {
  return flags.isEnabled("fail-on-match") || flags.isEnabled("fail-on-empty");
}

/** Throws if the query could not have matched, unless --allow-empty accepts the reason. */
export function rejectBlindSpot(flags: Flags, blindSpot: BlindSpot | undefined): void {
  if (blindSpot === undefined) return;
  const isEmpty = blindSpot.kind === "empty" || blindSpot.kind === "selector";
  if (isEmpty && flags.isEnabled("allow-empty")) return;
  throw new Error(
    escapeForTerminal(blindSpot.message) + (isEmpty ? " (--allow-empty accepts that)" : ""),
  );
}
