/** Rejects the flags of `query` that do not apply, so that none is ignored. */
import { type Flags, rejectFlags, UsageError } from "../../terminal/flags.ts";
import { GREP_FLAGS, SERVER_FLAGS, STORE_ARGS } from "./query-flags.ts";

/** `situation` ends the message, as in "--step does not work on a log query". */
type Rule = readonly [applies: boolean, situation: string, names: readonly string[]];

const FAIL_ON_FLAGS = ["fail-on-match", "fail-on-empty"];
const COUNT_FLAGS = ["count", "files-with-matches"];
const CONTEXT_FLAGS = ["context", "after-context", "before-context"];
const PART_FLAGS = [
  "parallel-duration",
  "part-path-prefix",
  "merge-parts",
  "keep-parts",
  "overwrite-completed-parts",
];
const FILE_FLAGS = [
  "files-with-matches",
  "line-number",
  "time-format",
  "timestamp-field",
  "multiline",
  "plain",
  "encoding",
  "label",
];

export interface QueryKind {
  readonly source: "files" | "bucket" | "server";
  readonly isMetric: boolean;
  /** True for `instant-query`. */
  readonly isInstant: boolean;
}

/** Throws UsageError for the first flag that the query cannot honour. */
export function checkUnusedFlags(flags: Flags, { source, isMetric, isInstant }: QueryKind): void {
  const isFiles = source === "files";
  const isFollowed = flags.isEnabled("follow") || flags.isEnabled("tail");
  const isParallel = Number(flags.text("parallel-max-workers")) > 1;
  const isCsv = flags.text("output") === "csv";
  // Each part of a parallel download would repeat the header.
  if (isParallel && isCsv)
    throw new UsageError("--output csv does not work with --parallel-max-workers");
  const rules: readonly Rule[] = [
    [!isFiles, `on a ${source}, only on files`, FILE_FLAGS],
    [!isFiles, "with a selector, only with text", GREP_FLAGS.filter(flags.isEnabled)],
    [
      isFiles,
      "on files and standard input",
      [...SERVER_FLAGS, ...Object.keys(STORE_ARGS), "org-id", "delay-for"],
    ],
    [source === "bucket", "on a bucket", ["follow", "tail"]],
    [
      isFollowed,
      "with --follow",
      [...FAIL_ON_FLAGS, ...COUNT_FLAGS, "explain", "analyze", "stats", "now"],
    ],
    [isFollowed && source === "files", "with --follow", ["strict"]],
    [
      isFollowed && source === "server",
      "with --follow",
      ["to", "backward", "interval", ...CONTEXT_FLAGS],
    ],
    [!isFollowed, "without --follow", ["delay-for"]],
    [
      ["explain", "analyze", "format"].some(flags.isEnabled),
      "when only the query is shown",
      [...FAIL_ON_FLAGS, ...(isFiles ? [] : ["count"])],
    ],
    [isParallel, "with --parallel-max-workers", [...FAIL_ON_FLAGS, "count", "stats"]],
    [!isParallel, "without --parallel-max-workers", PART_FLAGS],
    [isCsv, "with --output csv", ["table", "line-number", "output-timestamp-format"]],
    [
      isMetric,
      "on a metric query",
      [...CONTEXT_FLAGS, ...COUNT_FLAGS, "line-number", "interval", "parallel-max-workers"],
    ],
    // A server may know metric queries that this program cannot parse.
    [!isMetric && source !== "server", "on a log query", ["step", "now", "table"]],
    [isInstant || flags.wasPassed("now"), "on an instant query", ["from", "to", "since", "step"]],
    [
      COUNT_FLAGS.some(flags.isEnabled),
      "with -c and -l",
      ["output", "stats", "line-number", "now", ...CONTEXT_FLAGS],
    ],
    [flags.isEnabled("fail-on-empty"), "with --fail-on-empty", ["allow-empty"]],
    [!flags.isEnabled("fail-on-match"), "without --fail-on-match", ["allow-empty"]],
  ];
  for (const [applies, situation, names] of rules)
    if (applies) rejectFlags(flags, names, situation);
}
