/** `lokits labels [NAME]`: lists all label names, or the values of the given label. */
import { type ArgsDef, defineCommand } from "citty";
import { getListField } from "../../client/response.ts";
import { print } from "../../terminal/output.ts";
import { API_ARGS, openApi, parseApiFlags } from "./loki-api.ts";

const args: ArgsDef = {
  label: { type: "positional", description: "Print the values of this label", required: false },
  selector: {
    type: "positional",
    description: "Only consider streams that match this selector",
    required: false,
  },
  ...API_ARGS,
};

export const command = defineCommand({
  meta: {
    name: "labels",
    description: `List label names, or the values of one label

Examples:
  lokits labels
  lokits labels app --since 24h
  lokits labels pod '{app="shop"}'
  lokits labels app --store file:///srv/loki`,
  },
  args,
  run: ({ rawArgs }) => labels(rawArgs),
});

async function labels(rawArgs: readonly string[]): Promise<number> {
  const flags = parseApiFlags(rawArgs, args);
  const [label, selector] = flags.positionals;
  const api = await openApi(flags);
  const path =
    label === undefined
      ? "/loki/api/v1/labels"
      : `/loki/api/v1/label/${encodeURIComponent(label)}/values`;
  const params = api.timeRangeParams();
  if (selector !== undefined) params.set("query", selector);
  const body = await api.get(path, params);
  const isJson = flags.text("output") === "jsonl";
  const formatValue = (value: string) =>
    isJson ? JSON.stringify(label === undefined ? { label: value } : { label, value }) : value;
  await print(getListField<string>(body, "data").map(formatValue));
  return api.finish();
}
