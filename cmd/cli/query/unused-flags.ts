/** Rejects or warns about flags of `query` that do not apply, so that none is silently ignored. */
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { warn } from "../../terminal/stderr-log.ts";

interface Rule {
  readonly applies: boolean;
  /** Describes the situation in the message, as in "--step has no effect on a log query". */
  readonly situation: string;
  /**
   * Flags that cause a usage error, because ignoring them would make the result or exit code wrong.
   */
  readonly rejected?: readonly string[];
  /** Flags that only cause a warning. */
  readonly warned?: readonly string[];
}

const FAIL_ON_FLAGS = ["fail-on-match", "fail-on-empty"];
const COUNT_FLAGS = ["count", "files-with-matches"];
const CONTEXT_FLAGS = ["context", "after-context", "before-context"];

/**
 * Throws UsageError if ignoring an inapplicable flag would give a wrong result, and warns about
 * other inapplicable flags.
 */
export function checkUnusedFlags(
  flags: Flags,
  { source, isMetric }: { source: "files" | "bucket" | "server"; isMetric: boolean },
): void {
  const isFollowed = flags.isEnabled("follow") || flags.isEnabled("tail");
  const isParallel = Number(flags.text("parallel-max-workers")) > 1;
  // Each part of a parallel download would repeat the header.
  if (isParallel && !isMetric && flags.text("output") === "csv")
    throw new UsageError("--output csv does not work with --parallel-max-workers");
  const rules: readonly Rule[] = [
    {
      applies: source !== "files",
      situation: `on a ${source}, only on files`,
      rejected: [
        "ignore-case",
        "word-regexp",
        "invert-match",
        "fixed-strings",
        "extended-regexp",
        ...COUNT_FLAGS,
      ],
      warned: ["line-number", "time-format", "timestamp-field", "multiline", "plain", "label"],
    },
    {
      applies: source === "files",
      situation: "on files and standard input",
      warned: ["addr", "org-id", "store", "config.file", "delay-for"],
    },
    {
      applies: source === "bucket",
      situation: "on a bucket",
      rejected: ["follow", "tail"],
      warned: ["addr"],
    },
    {
      applies: source !== "bucket",
      situation: "without a bucket",
      warned: ["remote-schema", "schema-store"],
    },
    {
      applies: isFollowed,
      situation: "with --follow",
      rejected: [...FAIL_ON_FLAGS, ...COUNT_FLAGS, "explain", "analyze"],
      warned: [
        "stats",
        "strict",
        "now",
        ...(source === "server" ? ["to", "backward", "interval", ...CONTEXT_FLAGS] : []),
      ],
    },
    {
      applies: !isFollowed && source !== "files",
      situation: "without --follow",
      warned: ["delay-for"],
    },
    {
      applies: ["explain", "analyze", "format"].some(flags.isEnabled),
      situation: "when only the query is shown",
      rejected: FAIL_ON_FLAGS,
    },
    {
      applies: isParallel && !isMetric,
      situation: "with --parallel-max-workers",
      rejected: FAIL_ON_FLAGS,
    },
    {
      applies: flags.text("output") === "csv",
      situation: "with --output csv",
      warned: ["table", "line-number", "output-timestamp-format"],
    },
    {
      applies: !isParallel,
      situation: "without --parallel-max-workers",
      warned: ["parallel-duration", "merge-parts", "keep-parts", "overwrite-completed-parts"],
    },
    {
      applies: isMetric,
      situation: "on a metric query",
      warned: [...CONTEXT_FLAGS, "line-number", "interval", "parallel-max-workers"],
    },
    {
      applies: !isMetric && source !== "server",
      situation: "on a log query",
      warned: ["step", "now", "table"],
    },
    {
      applies: COUNT_FLAGS.some(flags.isEnabled),
      situation: "with -c and -l",
      warned: ["output", "stats", "line-number", ...CONTEXT_FLAGS],
    },
    {
      applies: flags.isEnabled("fail-on-empty"),
      situation: "with --fail-on-empty",
      rejected: ["allow-empty"],
    },
    { applies: flags.wasPassed("from"), situation: "with --from", warned: ["since"] },
    {
      applies: !flags.isEnabled("fail-on-match"),
      situation: "without --fail-on-match",
      warned: ["allow-empty"],
    },
  ];
  for (const { applies, situation, rejected = [], warned = [] } of rules) {
    if (!applies) continue;
    const name = rejected.find(flags.isEnabled);
    if (name !== undefined) throw new UsageError(`--${name} does not work ${situation}`);
    for (const flag of warned.filter(flags.wasPassed)) warn(`--${flag} has no effect ${situation}`);
  }
}
