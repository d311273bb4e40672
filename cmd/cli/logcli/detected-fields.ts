/**
 * `lokits detected-fields QUERY [FIELD]`: lists the fields found in a sample of matching lines, or
 * the values of one field.
 */

import type { ArgsDef } from "citty";
import { getListField } from "../../client/response.ts";
import type { Flags } from "../../terminal/flags.ts";
import { print, wantsColour } from "../../terminal/output.ts";
import { warn } from "../../terminal/stderr-log.ts";
import { parseDuration } from "../../terminal/time-flags.ts";
import { API_ARGS, defineApiCommand, openApi } from "./loki-api.ts";

const args: ArgsDef = {
  query: { type: "positional", description: "Log query", required: true },
  field: { type: "positional", description: "Print the values of this field", required: false },
  ...API_ARGS,
  limit: {
    type: "string",
    valueHint: "N",
    description: "Maximum fields or values to print",
    default: "10000",
  },
  "line-limit": {
    type: "string",
    valueHint: "N",
    description: "Number of lines to sample",
    default: "1000",
  },
  step: {
    type: "string",
    description: "Query step, passed to the server",
    default: "10s",
    valueHint: "DURATION",
  },
};

export const command = defineApiCommand({
  description: `List the fields of sampled lines, with type and cardinality

Examples:
  lokits detected-fields '{app="shop"}'
  lokits detected-fields '{app="shop"}' status --since 24h
  lokits detected-fields '{app="shop"}' --store file:///srv/loki`,
  args,
  run: detectedFields,
});

interface Field {
  readonly label: string;
  readonly type: string;
  readonly cardinality: number;
}

async function detectedFields(flags: Flags): Promise<number> {
  const [query = "", field] = flags.positionals;
  const api = await openApi(flags);
  const limit = flags.integer("limit", 1)!;
  const params = {
    query,
    limit: String(limit),
    line_limit: String(flags.integer("line-limit", 1)),
    step: String(Number(parseDuration("step", flags.text("step")!)) / 1e9),
  };
  const path =
    field === undefined
      ? "/loki/api/v1/detected_fields"
      : `/loki/api/v1/detected_field/${encodeURIComponent(field)}/values`;
  const body = await api.get(path, params);
  if (!flags.isEnabled("quiet"))
    console.error(`Sampling the newest ${params.line_limit} lines. For more, add --line-limit.`);
  if (getListField(body, field === undefined ? "fields" : "values").length >= limit)
    warn(`the list stops at ${limit} entries: raise --limit for more`);
  const mode = flags.text("output");
  await print(
    mode === "raw" ? [JSON.stringify(body)] : formatFields(body, field, mode === "jsonl"),
  );
  return api.finish();
}

function formatFields(body: unknown, field: string | undefined, isJson: boolean): string[] {
  if (field !== undefined) {
    const values = getListField<string>(body, "values");
    return values.map((value) => (isJson ? JSON.stringify({ label: field, value }) : value));
  }
  const bold = (value: string | number) => (wantsColour() ? `\x1b[1m${value}\x1b[0m` : value);
  const fields = [...getListField<Field>(body, "fields")].sort((a, b) =>
    a.label < b.label ? -1 : 1,
  );
  return fields.map((detected) => {
    if (isJson) return JSON.stringify(detected);
    const { label, type, cardinality } = detected;
    return `label: ${bold(label)}\t\ttype: ${bold(type)}\t\tcardinality: ${bold(cardinality)}`;
  });
}
