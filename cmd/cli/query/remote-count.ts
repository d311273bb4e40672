/** `query -c` on a server or bucket. */
import { isExtensionStage } from "../../../core/logql/stages/reorder.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { printExpr } from "../../../core/logql/syntax/print.ts";
import type { RemoteSource, UserQuery } from "../../query/user-query.ts";
import type { CountResponse } from "./print.ts";

const NS_PER_MS = 1_000_000n;

/** Returns the number of lines that the log query would print. */
export async function countRemoteLines(
  userQuery: UserQuery,
  source: RemoteSource,
): Promise<CountResponse> {
  const { start, end } = await source.resolveWindow(userQuery);
  // A range of LogQL is whole milliseconds, so an end that the user left open is rounded up.
  const padding =
    userQuery.end === undefined ? (NS_PER_MS - ((end - start) % NS_PER_MS)) % NS_PER_MS : 0n;
  const boundedQuery = { ...userQuery, start, end: end + padding };
  const response = await source.runQuery(toCountQuery(boundedQuery) ?? boundedQuery);
  let count = 0;
  if (response.kind === "lines") for await (const batch of response.lines) count += batch.length;
  else if (response.kind === "metric" && response.result.kind === "vector")
    count = response.result.samples[0]?.value ?? 0;
  else throw new Error("the server did not return a count");
  return { kind: "count", count, diagnostics: response.diagnostics };
}

/** Returns a metric query that spares fetching the lines, or undefined if none is equivalent. */
function toCountQuery(
  userQuery: UserQuery & { start: bigint; end: bigint },
): UserQuery | undefined {
  const { text, start, end, limit, interval } = userQuery;
  const expr = parseQuery(text);
  const takesAll = !Number.isFinite(limit) && interval === 0n;
  if (expr.kind !== "log" || !takesAll || expr.stages.some(isExtensionStage)) return undefined;
  if (end <= start || (end - start) % NS_PER_MS !== 0n) return undefined;
  // A line that a parser rejects is printed by a log query, but would fail a metric query.
  const log = printExpr(expr) + (expr.stages.length > 0 ? " | drop __error__" : "");
  // A metric's range includes its end and not its start, whereas a log query's does the opposite.
  const count = `sum(count_over_time(${log} [${(end - start) / NS_PER_MS}ms]))`;
  return { ...userQuery, text: count, instantTime: end - 1n };
}
