/**
 * `lokits mcp` offers an AI assistant tools for reading logs, over the Model Context Protocol. This
 * interface hides from those tools whether the logs are in files, in a bucket or on a server. The
 * source is chosen at startup, so a tool call cannot reach other files, servers or tenants.
 */

import type { Outliers } from "../../../core/ports/analysis.ts";
import type { OutlierQuery } from "../../query/outliers.ts";
import type { LineBatches } from "../../query/read-lines.ts";
import type { QueryRunner, QuerySource, UserQuery } from "../../query/user-query.ts";
import type { Window } from "../../terminal/time-flags.ts";

export interface LogSource {
  readonly kind: QuerySource["kind"];
  /**
   * Opens a session for one tool call. The callback receives warnings for the result, and `signal`
   * cancels the call.
   */
  open(addWarning: (text: string) => void, signal: AbortSignal): Promise<ToolCallSession>;
}

export interface ToolCallSession {
  readonly runQuery: QueryRunner;
  /** Translates the search syntax to LogQL. */
  translateSearch(text: string, window: Window): Promise<string>;
  /** Says why a query found nothing, if that can be determined. */
  explainEmpty(query: UserQuery): Promise<string | undefined>;
  /**
   * Lists the label names, or the values of `name` if it is given. An implementation may stop after
   * `limit` results.
   */
  labels(name: string | undefined, window: Window, limit: number): Promise<readonly string[]>;
  /**
   * Streams log lines. For files, `selection` is a file name, or undefined for all files. For a
   * server or bucket it is a log query.
   */
  lines(selection: string | undefined, window: Partial<Window>): LineBatches;
  /** Only servers and buckets have it. */
  findOutliers?(query: OutlierQuery): Promise<Outliers | undefined>;
  /** Throws if files could not be read. A server or bucket fails during the query instead. */
  checkComplete?(): void;
  close(): void;
}
