/** The commands whose first argument names labels, which the shells complete from the logs. */
export const LABEL_COMMANDS: readonly string[] = [
  "query",
  "instant-query",
  "tail",
  "outliers",
  "cost",
  "labels",
  "series",
  "stats",
  "volume",
  "volume_range",
  "detected-fields",
];
