/** Extracts the queries from the `metrics.go` lines that Loki and lokits log, as logfmt or JSON. */
import { goDurationSeconds } from "../../../core/lib/go/duration.ts";
import type { ComparedQuery } from "./compared-query.ts";

type Fields = Readonly<Record<string, unknown>>;

const LOGQL_TYPES = ["metric", "filter", "limited"];
const LOGFMT_PAIR = /(?:^|\s)(\w+)=("(?:[^"\\]|\\.)*"|\S*)/g;

/** Returns each distinct query once, the most frequent first. */
export function readQueryLog(text: string, file: string): ComparedQuery[] {
  const entries = text
    .split("\n")
    .flatMap((line, index) =>
      line.includes("query_type") ? [{ fields: parseLine(line), number: index + 1 }] : [],
    )
    .filter(({ fields }) => "query_type" in fields && "latency" in fields && "duration" in fields);
  // Behind a frontend, queriers log the pieces of each query again.
  const hasFrontend = entries.some(({ fields }) => fields["component"] === "frontend");
  const found = new Map<string, { query: ComparedQuery; count: number }>();
  for (const { fields, number } of entries) {
    if (hasFrontend && fields["component"] === "querier") continue;
    const query = toQuery(fields, `${file}:${number}`);
    const key = JSON.stringify([query.text, query.tenant, query.isInstant, query.skipReason]);
    const entry = found.get(key) ?? { query, count: 0 };
    entry.count++;
    found.set(key, entry);
  }
  return [...found.values()]
    .sort((a, b) => b.count - a.count)
    .map(({ query }) =>
      query.skipReason ? query : { ...query, owner: { kind: "logged query", file } },
    );
}

function toQuery(
  { query, query_type: type, range_type, step, limit, org_id }: Fields,
  source: string,
): ComparedQuery {
  if (!LOGQL_TYPES.includes(String(type)) || typeof query !== "string")
    return { source, text: "", skipReason: `requests of the type "${type}" are not compared` };
  return {
    source,
    text: query,
    isInstant: range_type === "instant",
    stepMs: Math.ceil(goDurationSeconds(String(step)) ?? 0) * 1000 || undefined,
    limit: Number(limit) || undefined,
    tenant: org_id === undefined ? undefined : String(org_id),
  };
}

/** The line may have a prefix, as from `kubectl logs`, or be wrapped in the JSON of Docker or logcli. */
function parseLine(line: string): Fields {
  const object = tryParseJson(line.slice(line.indexOf('{"'))) as Fields | undefined;
  if (typeof object === "object" && object !== null) {
    const wrapped = object["log"] ?? object["line"];
    return typeof wrapped === "string" ? parseLine(wrapped) : object;
  }
  const pairs = [...line.matchAll(LOGFMT_PAIR)].map(([, name, value = ""]) => [
    name,
    value.startsWith('"') ? tryParseJson(value) : value,
  ]);
  // Query tags come last, and can repeat a name.
  return Object.fromEntries(pairs.reverse());
}

function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
