/**
 * Reports the damaged or missing objects that a query skipped, in the response body and in a
 * header:
 *
 * `X-Lokits-Warnings: 2; chunk fake/c3a8…: no such object; index index/…`
 *
 * Unless the client accepts an incomplete result, such a response is an error instead.
 */
import { utf8 } from "../../lib/bytes/text.ts";
import { quoteJson } from "../../lib/go/json-text.ts";
import { BadRequest } from "../../model/errors.ts";
import {
  INCOMPLETE_RESULTS_METRIC,
  NO_SIZES_WARNING,
  PARTIAL_SERIES_SUFFIX,
  STRICT_HEADER,
  throwIfIncomplete,
  withoutNotes,
} from "../../model/warnings.ts";
import type { Meter } from "../../ports/meter.ts";
import { LOKITS_FRONTEND_HEADER } from "../../query/frontend/querier-api.ts";
import type { Form } from "./form.ts";
import { type Headers, JSON_TYPE, jsonResponse } from "./responses.ts";

export const WARNINGS_HEADER = "X-Lokits-Warnings";

/** Grafana sends this with the queries of its alerting and recording rules. */
const GRAFANA_ALERT_HEADER = "FromAlert";

/** By default, nginx has 4,096 bytes for all headers together. */
const MAX_HEADER_BYTES = 500;

/**
 * Builds the header: the number of warnings, followed by as many of them as fit. Returns no header
 * if there are no warnings.
 */
export function warningHeaders(warnings: readonly string[]): Headers {
  if (warnings.length === 0) return {};
  let value = String(warnings.length);
  for (const text of warnings) {
    const next = `${value}; ${escapeHeaderText(text)}`;
    if (next.length > MAX_HEADER_BYTES) return { [WARNINGS_HEADER]: truncateHeader(value, next) };
    value = next;
  }
  return { [WARNINGS_HEADER]: value };
}

/** Builds a read route's response from encoded JSON, with the warnings in a header. */
export function resultResponse(json: string, warnings: readonly string[] = []): Response {
  return jsonResponse(`${json}\n`, JSON_TYPE.upperCaseCharset, 200, warningHeaders(warnings));
}

/** Returns `"warnings":["…"]`, or "" if there are none. */
export function warningsMember(warnings: readonly string[]): string {
  return warnings.length === 0 ? "" : `"warnings":[${warnings.map(quoteJson).join(",")}]`;
}

/**
 * Returns the function that sees a request's warnings, at its end or repeatedly. It counts an
 * incomplete result once, and throws if the request is strict.
 */
export function createWarningCheck(
  { headers }: Pick<Request, "headers">,
  form: Form,
  { strictQueries, meter }: { strictQueries: boolean; meter: Meter },
): (warnings: readonly string[]) => void {
  // The frontend or ruler that has sent a subquery judges and counts the whole result.
  const isSubquery = headers.has(LOKITS_FRONTEND_HEADER);
  const isAlert = headers.get(GRAFANA_ALERT_HEADER) === "true";
  const isStrict = isStrictRequest(headers, form, strictQueries && !isSubquery);
  const isDemanded = form.get("strict") === "true";
  let isCounted = isSubquery;
  return (warnings) => {
    const problems = withoutNotes(warnings);
    const unrequested = problems.filter((text) => !text.endsWith(PARTIAL_SERIES_SUFFIX));
    if (!isCounted && unrequested.some((text) => text !== NO_SIZES_WARNING)) {
      isCounted = true;
      meter.count(INCOMPLETE_RESULTS_METRIC, 1, { source: "api" });
    }
    if (isAlert) throwIfIncomplete(problems);
    else if (isStrict) throwIfIncomplete(isDemanded ? problems : unrequested, "strict=false");
  };
}

/** The parameter overrides the header, and the header overrides the default. */
export function isStrictRequest(
  headers: Request["headers"],
  form: Form,
  byDefault: boolean,
): boolean {
  const parameter = parseStrict("the parameter strict", form.get("strict"));
  const header = parseStrict(`the header ${STRICT_HEADER}`, headers.get(STRICT_HEADER) ?? "");
  return parameter ?? header ?? byDefault;
}

function parseStrict(name: string, text: string): boolean | undefined {
  const value = text.toLowerCase();
  if (value === "") return undefined;
  if (value === "true" || value === "false") return value === "true";
  throw new BadRequest(`${name} is ${quoteJson(value)}, want true or false`);
}

/** Percent-encodes `;`, `%` and everything outside printable ASCII. */
function escapeHeaderText(text: string): string {
  return text.replace(/[^\x20-\x7e]+|[%;]/gu, (match) =>
    [...utf8(match)].map((byte) => `%${byte.toString(16).toUpperCase().padStart(2, "0")}`).join(""),
  );
}

/**
 * Truncates between warnings, unless the first one alone is too long. `fitting` is the header so
 * far, and `longer` is the header with the warning that did not fit.
 */
function truncateHeader(fitting: string, longer: string): string {
  // A semicolon means that at least one warning follows the count.
  if (fitting.includes(";")) return `${fitting}; ...`;
  // The replacement removes a percent escape that the cut left incomplete.
  return `${longer.slice(0, MAX_HEADER_BYTES).replace(/%[0-9A-F]?$/, "")}...`;
}
