/** Groups and orders the options in help. An option has the same group in every command. */

/** The most used options of each command, which are shown first. */
export const COMMON_OPTIONS: Readonly<Record<string, readonly string[]>> = {
  query: [
    ...["ignore-case", "context", "since", "from", "to", "limit", "output", "follow"],
    ...["store", "addr"],
  ],
  "instant-query": ["now", "output", "table", "store", "addr"],
  summary: ["baseline", "baseline-offset", "top", "output", "since", "from", "to", "store", "addr"],
  mcp: ["store", "addr", "org-id"],
  tail: ["limit", "since", "output", "no-labels", "addr", "org-id"],
  ingest: ["label", "store", "addr", "org-id", "timestamp-field", "timestamp-format", "from-json"],
  labels: ["since", "from", "to", "output", "store", "addr"],
  series: ["since", "from", "to", "analyze-labels", "output", "store", "addr"],
  stats: ["since", "from", "to", "output", "store", "addr"],
  volume: ["since", "from", "to", "limit", "targetLabels", "table", "output", "store", "addr"],
  volume_range: ["since", "from", "to", "step", "limit", "targetLabels", "table", "store", "addr"],
  "detected-fields": ["since", "from", "to", "limit", "line-limit", "output", "store", "addr"],
  delete: ["from", "to", "since", "request-id", "force", "addr", "org-id"],
  "rules diff": ["prune", "fail-on-diff", "output", "addr", "org-id"],
  "rules sync": ["prune", "output", "addr", "org-id"],
  "rules backfill": [
    "since",
    "from",
    "to",
    "remote-write",
    "remote-write-token-file",
    "store",
    "addr",
  ],
  "wal-replay": ["verify", "store", "output", "org-id"],
};

/** Commands with fewer options list them ungrouped, in definition order. */
export const GROUPING_THRESHOLD = 15;

export const GROUPS: Readonly<Record<string, readonly string[]>> = {
  "What to read": [
    ...["store", "config.file", "store-config", "remote-schema", "schema-store", "stdin", "label"],
    ...[
      "from-json",
      "timestamp-field",
      "timestamp-format",
      "time-format",
      "multiline",
      "detect-level",
      "verify",
    ],
  ],
  "Text search": [
    ...["ignore-case", "word-regexp", "invert-match", "fixed-strings", "extended-regexp"],
    ...["count", "files-with-matches", "line-number"],
  ],
  "Time range": [
    "since",
    "from",
    "to",
    "now",
    "step",
    "interval",
    "timezone",
    "baseline-from",
    "baseline-to",
  ],
  "Limits and grouping": [...["limit", "line-limit", "batch", "targetLabels", "aggregateByLabels"]],
  "Context and following": [
    ...["context", "after-context", "before-context", "follow", "tail", "delay-for"],
  ],
  Output: [
    ...["output", "forward", "backward", "table", "no-labels", "include-label", "exclude-label"],
    ...[
      "include-common-labels",
      "labels-length",
      "output-timestamp-format",
      "colored-output",
      "pager",
    ],
    ...["stats", "quiet", "analyze-labels"],
  ],
  "Query analysis": ["format", "explain", "analyze"],
  "In scripts": ["fail-on-match", "fail-on-empty", "allow-empty", "strict"],
  "Parallel download": [
    ...["parallel-max-workers", "parallel-duration", "part-path-prefix"],
    ...["overwrite-completed-parts", "merge-parts", "keep-parts"],
  ],
  "Delete requests": ["request-id", "max-interval", "force"],
  Server: [
    ...["addr", "org-id", "username", "password", "bearer-token", "bearer-token-file"],
    ...["auth-header", "header", "query-tags", "proxy-url", "envproxy", "compress", "nocache"],
    ...["retries", "min-backoff", "max-backoff"],
  ],
  "TLS to the server": ["ca-cert", "cert", "key", "tls-skip-verify"],
  "Accepted for logcli compatibility": ["log.level", "cpuprofile", "memprofile"],
};
