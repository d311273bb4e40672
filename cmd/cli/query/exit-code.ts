/**
 * Exit codes of `query`: 0 for success, 1 for a failure, 2 for a usage error.
 *
 * With `--fail-on-match` or `--fail-on-empty`, the query is a "gate" that decides whether a CI job
 * passes. Then 1 means that the flag's condition was met, and other failures exit with 3.
 */
import { ExitError } from "../../platform/exit-error.ts";
import { escapeForTerminal } from "../../platform/terminal-escape.ts";
import type { BlindSpot } from "../../query/gate-check.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { warn } from "../../terminal/stderr-log.ts";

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
  // When both flags are set, --fail-on-empty refers to empty input instead of an empty result. The
  // caller has already checked the input.
  return flags.isEnabled("fail-on-empty") && !flags.isEnabled("fail-on-match") && found === 0
    ? 1
    : 0;
}

/**
 * Returns true if both --fail-on flags are set. The command then also fails when the query could
 * not have matched, for example because of a misspelt label.
 */
export function isStrictGate(flags: Flags): boolean {
  return flags.isEnabled("fail-on-match") && flags.isEnabled("fail-on-empty");
}

/** If a --fail-on flag is set, wraps any error but a UsageError so that the CLI exits with 3. */
export function withExitCode(flags: Flags, error: unknown): unknown {
  return !isGate(flags) || error instanceof UsageError
    ? error
    : new ExitError(error, EXIT_GATE_ERROR);
}

function isGate(flags: Flags): boolean {
  return flags.isEnabled("fail-on-match") || flags.isEnabled("fail-on-empty");
}

/** Warns, or throws if the gate must fail. */
export function reportBlindSpot(flags: Flags, blindSpot: BlindSpot | undefined): void {
  if (blindSpot === undefined || (blindSpot.kind === "empty" && flags.isEnabled("allow-empty")))
    return;
  const message = escapeForTerminal(blindSpot.message);
  const isFatalSelector = blindSpot.kind === "selector" && !flags.isEnabled("allow-empty");
  if (flags.isEnabled("fail-on-empty") || isFatalSelector) throw new Error(message);
  const allowEmptyHint = blindSpot.kind === "empty" ? ", --allow-empty accepts it" : "";
  warn(`${message} (--fail-on-empty fails on that${allowEmptyHint})`);
}
