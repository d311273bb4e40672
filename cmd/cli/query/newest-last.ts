/** Orders the lines of a server or bucket for a terminal, where the eye rests on the last line. */
import { isExtensionStage } from "../../../core/logql/stages/reorder.ts";
import {
  type QueryResponse,
  type QueryRunner,
  tryParseQuery,
  type UserQuery,
} from "../../query/user-query.ts";
import type { OutputEntry } from "../../terminal/output.ts";

/** Runs a query for the newest lines, and returns them oldest first. */
export async function runNewestLast(
  runQuery: QueryRunner,
  userQuery: UserQuery,
): Promise<QueryResponse> {
  const expr = tryParseQuery(userQuery.text);
  // A stage such as `sort` has its own order.
  if (expr?.kind !== "log" || expr.stages.some(isExtensionStage)) return await runQuery(userQuery);
  if (!Number.isFinite(userQuery.limit))
    return await runQuery({ ...userQuery, direction: "forward" });
  const response = await runQuery(userQuery);
  if (response.kind !== "lines") return response;
  return { kind: "lines", lines: reverseLines(response.lines), diagnostics: response.diagnostics };
}

async function* reverseLines(
  batches: AsyncIterable<readonly OutputEntry[]>,
): AsyncGenerator<readonly OutputEntry[]> {
  const received: (readonly OutputEntry[])[] = [];
  try {
    for await (const batch of batches) received.push(batch);
  } finally {
    // The lines that arrived before a failure are shown too.
    yield received.flat().reverse();
  }
}
