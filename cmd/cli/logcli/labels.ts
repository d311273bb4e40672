/** `lokits labels [NAME]`: lists all label names, or the values of the given label. */

import type { ArgsDef } from "citty";
import { getListField } from "../../client/response.ts";
import type { Flags } from "../../terminal/flags.ts";
import { print } from "../../terminal/output.ts";
import { API_ARGS, defineApiCommand, openApi } from "./loki-api.ts";

const args: ArgsDef = {
  label: { type: "positional", description: "Print the values of this label", required: false },
  selector: {
    type: "positional",
    description: "Only consider streams that match this selector",
    required: false,
  },
  ...API_ARGS,
};

export const command = defineApiCommand({
  description: `List label names, or the values of one label

Examples:
  lokits labels
  lokits labels app --since 24h
  lokits labels pod '{app="shop"}'
  lokits labels app --store file:///srv/loki`,
  args,
  run: labels,
});

async function labels(flags: Flags): Promise<number> {
  const [label, selector] = flags.positionals;
  const api = await openApi(flags);
  const path =
    label === undefined
      ? "/loki/api/v1/labels"
      : `/loki/api/v1/label/${encodeURIComponent(label)}/values`;
  const body = await api.get(path, selector === undefined ? {} : { query: selector });
  const isJson = flags.text("output") === "jsonl";
  const formatValue = (value: string) =>
    isJson ? JSON.stringify(label === undefined ? { label: value } : { label, value }) : value;
  await print(getListField<string>(body, "data").map(formatValue));
  return api.finish();
}
