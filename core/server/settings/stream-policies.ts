/**
 * Reads two parts of a tenant's limits, and rejects invalid values when the file is loaded:
 * - Stream policies. A policy is a named group of streams, chosen by selectors, that can be blocked
 *   or required to have certain labels.
 * - `discover_generic_fields`: the fields of log lines to copy into structured metadata.
 */
import type { Config } from "../../config/config.ts";
import type { Value } from "../../config/value.ts";
import { parseSelector } from "../../logql/syntax/parse.ts";
import { BadRequest } from "../../model/errors.ts";
import type { DiscoveredField, StreamPolicies, StreamPolicy } from "../../model/limits.ts";
import type { Matcher } from "../../model/matcher.ts";

const LIMITS = "limits_config";
const DEFAULT_MAPPING = "distributor.default_policy_stream_mappings";

/** Throws BadRequest, naming the key, for an invalid value. */
export function readStreamPolicies(config: Config): StreamPolicies {
  const mapping = new Map([
    ...readMapping(config, DEFAULT_MAPPING),
    ...readMapping(config, `${LIMITS}.policy_stream_mapping`),
  ]);
  const until = readMap(config, `${LIMITS}.block_ingestion_policy_until`);
  return {
    mapping: [...mapping.values()].flat(),
    enforcedLabels: new Map(readLists(config, `${LIMITS}.policy_enforced_labels`)),
    blockedUntilMs: new Map(
      until.map(([policy, text]) => [
        policy,
        parseConfigTimestamp(`block_ingestion_policy_until of ${policy}`, String(text)),
      ]),
    ),
  };
}

export function readDiscoveredFields(config: Config): readonly DiscoveredField[] {
  return readLists(config, `${LIMITS}.discover_generic_fields.fields`).map(([name, names]) => ({
    name,
    names,
  }));
}

/**
 * Reads a mapping from policy names to stream selectors. A tenant's entry for a policy replaces the
 * distributor's default entry.
 */
function readMapping(config: Config, path: string): [string, readonly StreamPolicy[]][] {
  return readMap(config, path).map(([name, streams]) => {
    if (!Array.isArray(streams))
      throw invalidValue(`${path}.${name}`, streams, "a list of selectors");
    return [name, streams.map((item: Value) => parsePolicy(name, item, path))];
  });
}

function parsePolicy(name: string, item: Value, path: string): StreamPolicy {
  if (!isMap(item) || typeof item["selector"] !== "string") {
    throw invalidValue(`${path}.${name}`, item, "a selector and a priority in each item");
  }
  const { selector, priority = 0 } = item;
  if (typeof priority !== "number")
    throw invalidValue(`${path}.${name}.priority`, priority, "a number");
  return { name, selector: parseConfigSelector(selector), priority };
}

function readLists(config: Config, path: string): [string, readonly string[]][] {
  return readMap(config, path).map(([name, names]) => {
    if (!Array.isArray(names)) throw invalidValue(`${path}.${name}`, names, "a list of names");
    return [name, names.map(String)];
  });
}

function readMap(config: Config, path: string): [string, Value][] {
  const value = config.value(path) ?? "";
  if (value === "") return [];
  if (!isMap(value)) throw invalidValue(path, value, "a block of names");
  return Object.entries(value);
}

function isMap(value: Value): value is Readonly<Record<string, Value>> {
  return typeof value === "object" && !Array.isArray(value);
}

function invalidValue(path: string, actual: Value, want: string): BadRequest {
  return new BadRequest(`${path} is ${JSON.stringify(actual)}, want ${want}`);
}

export function parseConfigSelector(text: string): readonly Matcher[] {
  try {
    return parseSelector(text, { checked: true });
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new BadRequest(`invalid labels matchers: ${reason}`, { cause: error });
  }
}

/** Parses `2026-11-23` or `2026-11-23T10:00:00Z` to Unix milliseconds. `0` means unset. */
export function parseConfigTimestamp(key: string, text: string): number {
  if (text === "" || text === "0") return 0;
  const dateWithOptionalTime = /^\d{4}-\d\d-\d\d(T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)?)?$/;
  const lacksTimeZone = /T[^Z+-]*$/.test(text);
  const zonedText = lacksTimeZone ? `${text}Z` : text;
  const ms = dateWithOptionalTime.test(text) ? Date.parse(zonedText) : Number.NaN;
  if (Number.isNaN(ms)) {
    throw new BadRequest(`${key} is ${JSON.stringify(text)}, want a time in RFC 3339`);
  }
  return ms;
}
