/** What several routes say alike: their groups, parameters (params.ts reads them) and answers. */
import type { AnswerDoc, ParameterDoc, RouteDoc } from "./route.ts";

type Group = Pick<RouteDoc, "group" | "tenants" | "access">;

export const WRITING: Group = { group: "Writing", tenants: "one", access: "write" };
export const READING: Group = { group: "Reading", tenants: "many", access: "read" };
/** Which streams there are, what they are made of, how much they hold. */
export const CONTENTS: Group = { group: "Labels, fields, sizes", tenants: "many", access: "read" };
export const DELETING: Group = {
  group: "Deleting",
  tenants: "one",
  access: { reading: "read", changing: "admin" },
};
/** Old names of what is read. */
export const LEGACY: Group = { group: "Old paths", tenants: "many", access: "read" };
/** Pages that tell how the process is. */
export const PAGE: Group = {
  group: "Operating",
  tenants: "none",
  access: { reading: "page", changing: "operate" },
};
/** What the program brings along for browsers. */
export const OPEN: Group = { ...PAGE, access: "open" };
export const OPERATING: Group = { ...PAGE, access: "operate" };
export const MEMBERS: Group = { ...PAGE, group: "Members" };

export function parameter(
  name: string,
  text: string,
  more: Partial<Omit<ParameterDoc, "name" | "text">> = {},
): ParameterDoc {
  return { name, text, type: "string", ...more };
}

const MOMENT = "nanoseconds, seconds (up to 10 digits, or with a fraction) or RFC 3339";

export const QUERY = parameter("query", "A LogQL query.", { required: true });
export const SELECTOR = parameter("query", 'A stream selector, `{app="x"}`.', { required: true });
export const SOME_SELECTOR = parameter("query", "Narrows the streams that are looked at.", {
  otherwise: "every stream",
});
export const START = parameter("start", `Begin: ${MOMENT}.`, { otherwise: "`since` before `end`" });
const END = parameter("end", `End, likewise.`, { otherwise: "now" });
const SINCE = parameter("since", "How long before `end` it begins, `1h`.", {
  otherwise: "1h",
});
export const BOUNDS: readonly ParameterDoc[] = [START, END, SINCE];
export const TIME = parameter("time", `Timestamp: ${MOMENT}.`, { otherwise: "now" });
export const LIMIT = parameter("limit", "Most lines in the answer.", {
  type: "integer",
  otherwise: "100",
});
export const DIRECTION = parameter("direction", "Order of the lines in time.", {
  otherwise: "backward",
  among: ["forward", "backward"],
});
export const STEP = parameter("step", "Between two points: seconds or a duration.", {
  otherwise: "1/250 of the time asked for",
});
export const INTERVAL = parameter("interval", "Least time between two lines.", { otherwise: "0" });
export const STRICT = parameter("strict", "`true`: an incomplete result is an error.", {
  type: "boolean",
  otherwise: "false",
});
export const AROUND: readonly ParameterDoc[] = [
  parameter("before", "Lines of the same stream before each line.", { type: "integer" }),
  parameter("after", "Lines of the same stream after each line.", { type: "integer" }),
];
export const NAME = parameter("name", "The name of a label or a field.", { required: true });
export const REGEXP = parameter("regexp", "Lines must match it.");
/** Of a query over a time. */
export const RANGE: readonly ParameterDoc[] = [QUERY, ...BOUNDS, LIMIT, DIRECTION, STEP, INTERVAL];

export function jsonAnswer(text: string, example?: string): AnswerDoc {
  return { text, type: "application/json", ...(example === undefined ? {} : { example }) };
}

export function textAnswer(text: string, example?: string): AnswerDoc {
  return { text, type: "text/plain", ...(example === undefined ? {} : { example }) };
}

/** What a query may be refused with. */
export const REFUSED: RouteDoc["answers"] = {
  400: textAnswer("Invalid parameter or query, or a limit was exceeded."),
  504: textAnswer("`query_timeout` was exceeded."),
};
