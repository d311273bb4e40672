/** `lokits series MATCHER`: lists matching streams, or analyzes their label cardinality. */

import type { ArgsDef } from "citty";
import { createLabels, printLabels } from "../../../core/lib/labels/labels.ts";
import { getListField } from "../../client/response.ts";
import type { Flags } from "../../terminal/flags.ts";
import { print } from "../../terminal/output.ts";
import { formatTextTable } from "../../terminal/text-table.ts";
import { API_ARGS, defineApiCommand, openApi } from "./loki-api.ts";

const args: ArgsDef = {
  matcher: { type: "positional", description: "Selector, such as '{app=\"x\"}'", required: true },
  ...API_ARGS,
  "analyze-labels": {
    type: "boolean",
    description: "Count the values and streams of each label instead",
  },
};

export const command = defineApiCommand({
  description: `List the streams that match a selector

Examples:
  lokits series '{namespace="shop"}' --since 24h
  lokits series '{}' --analyze-labels
  lokits series '{}' --analyze-labels --store file:///srv/loki`,
  args,
  run: series,
});

type LabelSet = Readonly<Record<string, string>>;

async function series(flags: Flags): Promise<number> {
  const [matcher = ""] = flags.positionals;
  const api = await openApi(flags);
  const body = await api.get("/loki/api/v1/series", { match: matcher });
  const sets = getListField<LabelSet>(body, "data");
  const isJson = flags.text("output") === "jsonl";
  if (flags.isEnabled("analyze-labels")) await print(analyze(sets, isJson));
  else
    await print(sets.map((set) => (isJson ? JSON.stringify(set) : printLabels(createLabels(set)))));
  return api.finish();
}

/** Lists labels by descending cardinality. */
function analyze(sets: readonly LabelSet[], isJson: boolean): string[] {
  const statsByLabel = new Map<string, { values: Set<string>; streams: number }>();
  for (const set of sets) {
    for (const [name, value] of Object.entries(set)) {
      let label = statsByLabel.get(name);
      if (label === undefined) statsByLabel.set(name, (label = { values: new Set(), streams: 0 }));
      label.values.add(value);
      label.streams++;
    }
  }
  const rows = [...statsByLabel]
    .map(([label, { values, streams }]) => ({ label, values: values.size, streams }))
    .sort((a, b) => b.values - a.values);
  if (isJson) return rows.map((row) => JSON.stringify(row));
  const table = rows.map(({ label, values, streams }) => [label, String(values), String(streams)]);
  return [
    `Total Streams:  ${sets.length}`,
    `Unique Labels:  ${rows.length}`,
    "",
    ...formatTextTable(["Label Name", "Unique Values", "Found In Streams"], table),
  ];
}
