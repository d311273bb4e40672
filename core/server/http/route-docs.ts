/**
 * The building blocks from which routes describe themselves for the API reference and
 * `/openapi.json`: descriptions of common parameters and responses, and route groups. A group is a
 * documentation heading together with the access rules that its routes share.
 */
import type { ParameterDoc, ResponseDoc, RouteDoc } from "./route.ts";

type Group = Pick<RouteDoc, "group" | "tenants" | "access" | "supportsLabelPolicy">;

export const WRITE_GROUP: Group = { group: "Writing", tenants: "one", access: "write" };
export const READ_GROUP: Group = {
  group: "Reading",
  tenants: "many",
  access: "read",
  supportsLabelPolicy: true,
};
/** Metadata routes: labels, series, fields and sizes. */
export const METADATA_GROUP: Group = {
  group: "Labels, fields, sizes",
  tenants: "many",
  access: "read",
  supportsLabelPolicy: true,
};
export const DELETE_GROUP: Group = {
  group: "Deleting",
  tenants: "one",
  access: { reading: "read", changing: "admin" },
};
/** Legacy read paths. */
export const LEGACY_GROUP: Group = {
  group: "Legacy routes",
  tenants: "many",
  access: "read",
  supportsLabelPolicy: true,
};
/** Status pages. */
export const STATUS_GROUP: Group = {
  group: "Operating",
  tenants: "none",
  access: { reading: "page", changing: "operate" },
};
/** The static files of the web UI. */
export const PUBLIC_GROUP: Group = { ...STATUS_GROUP, access: "open" };
export const OPERATOR_GROUP: Group = { ...STATUS_GROUP, access: "operate" };
export const MEMBERSHIP_GROUP: Group = { ...STATUS_GROUP, group: "Members" };

export function parameter(
  name: string,
  text: string,
  options: Partial<Omit<ParameterDoc, "name" | "text">> = {},
): ParameterDoc {
  return { name, text, type: "string", ...options };
}

const TIME_FORMATS = "nanoseconds, seconds (up to 10 digits, or with a fraction) or RFC 3339";

export const QUERY = parameter("query", "A LogQL query.", { required: true });
export const SELECTOR = parameter("query", 'A stream selector, `{app="x"}`.', { required: true });
export const OPTIONAL_SELECTOR = parameter("query", "Restricts the result to matching streams.", {
  defaultValue: "every stream",
});
export const START = parameter("start", `Begin: ${TIME_FORMATS}.`, {
  defaultValue: "`since` before `end`",
});
const END = parameter("end", "End time, in the same formats as `start`.", { defaultValue: "now" });
const SINCE = parameter("since", "Start time relative to `end`, such as `1h`.", {
  defaultValue: "1h",
});
export const BOUNDS: readonly ParameterDoc[] = [START, END, SINCE];
export const TIME = parameter("time", `Timestamp: ${TIME_FORMATS}.`, { defaultValue: "now" });
export const LIMIT = parameter("limit", "Maximum number of lines to return.", {
  type: "integer",
  defaultValue: "100",
});
export const DIRECTION = parameter("direction", "Order of the lines in time.", {
  defaultValue: "backward",
  allowedValues: ["forward", "backward"],
});
export const STEP = parameter("step", "Interval between points, in seconds or as a duration.", {
  defaultValue: "1/250 of the time range",
});
const INTERVAL = parameter("interval", "Minimum interval between returned lines.", {
  defaultValue: "0",
});
export const STRICT = parameter("strict", "`false`: return an incomplete result with warnings.", {
  type: "boolean",
  defaultValue: "true",
});
export const CONTEXT_PARAMETERS: readonly ParameterDoc[] = [
  parameter("before", "Lines of the same stream before each line.", { type: "integer" }),
  parameter("after", "Lines of the same stream after each line.", { type: "integer" }),
];
export const NAME = parameter("name", "The name of a label or a field.", { required: true });
export const REGEXP = parameter("regexp", "A regular expression that lines must match.");
/** The parameters of a range query. */
export const RANGE: readonly ParameterDoc[] = [QUERY, ...BOUNDS, LIMIT, DIRECTION, STEP, INTERVAL];

export function jsonResponseDoc(text: string, example?: string): ResponseDoc {
  return { text, type: "application/json", ...(example === undefined ? {} : { example }) };
}

export function textResponseDoc(text: string, example?: string): ResponseDoc {
  return { text, type: "text/plain", ...(example === undefined ? {} : { example }) };
}

export const QUERY_ERROR_DOCS: RouteDoc["responses"] = {
  400: textResponseDoc("Invalid parameter or query, or a limit was exceeded."),
  504: textResponseDoc("`query_timeout` was exceeded."),
};
