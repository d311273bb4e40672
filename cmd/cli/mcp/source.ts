/** What the MCP tools read from. It is fixed at the start: no argument of a tool is a path, an address or a tenant. */
import type { Window } from "../../terminal/time-flags.ts";
import type { UserQuery } from "../query/user-query.ts";
import type { Batches, QueryRunner } from "../summary/read-lines.ts";

export interface Source {
  readonly kind: "files" | "bucket" | "server";
  /** Opens a session for one tool call. `note` receives warnings, and `signal` cancels the call. */
  open(note: (text: string) => void, signal: AbortSignal): Promise<Session>;
}

export interface Session {
  readonly ask: QueryRunner;
  /** Says why a query found nothing, if that can be determined. */
  explainEmpty(query: UserQuery): Promise<string | undefined>;
  /** The names of labels, or the values of one; it may stop after `limit`. */
  labels(name: string | undefined, window: Window, limit: number): Promise<readonly string[]>;
  /** `selection` is the name of a file (all without it), or a log query. */
  lines(selection: string | undefined, window: Partial<Window>): Batches;
  close(): void;
}
