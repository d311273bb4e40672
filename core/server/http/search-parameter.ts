/** The parameter `search`, which takes the search syntax in place of LogQL in `query`. */
import { splitInput } from "../../logql/search/input.ts";
import { translateForStreams } from "../../logql/search/stream-labels.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Matcher } from "../../model/matcher.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { QueryService } from "../../ports/query-service.ts";
import type { Form } from "./form.ts";
import { parseBounds } from "./params.ts";

const FIRST_LINE = {
  kind: "range",
  stepMs: DAY_MS,
  interval: 0n,
  limit: 1,
  direction: "backward",
} as const;

interface SearchRequest {
  readonly form: Form;
  readonly now: bigint;
  readonly tenants: readonly Tenant[];
  readonly service: QueryService;
  execute<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T>;
}

/** Returns the LogQL of the request's search. */
export async function translateSearchParameter(request: SearchRequest): Promise<string> {
  const { form, now, service, tenants, execute } = request;
  // A server that does not know `search` would run `query` alone, and return too many lines.
  if (form.get("query") !== "")
    throw new BadRequest("use either query or search; a search may start with a log query");
  const bounds = parseBounds(form, now);
  let isIncomplete = false;
  const warn = () => {
    isIncomplete = true;
  };
  const input = splitInput(form.get("search"));
  const listLabelNames = (matchers: readonly Matcher[]) =>
    execute((signal) => service.labelNames(tenants, { ...bounds, matchers, warn }, signal));
  const hasLines = async (query: string) => {
    const firstLine = service.prepare(tenants, { ...FIRST_LINE, ...bounds, query });
    const { result, warnings } = await execute((signal) => firstLine.run(signal));
    return warnings.length > 0 || (result.kind === "streams" && result.streams.length > 0);
  };
  const logql = await translateForStreams(input, listLabelNames, hasLines);
  // Without the full list of labels, every field is looked for in the lines, which is only slower.
  return isIncomplete ? await translateForStreams(input, async () => []) : logql;
}
