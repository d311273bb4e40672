/** Asks a server or a bucket for the field values that set some lines of a query apart. */
import { TRAITS } from "../../core/logql/stages/traits.ts";
import { parseLogQuery } from "../../core/logql/syntax/parse.ts";
import type { Outliers } from "../../core/ports/analysis.ts";
import { ResponseError } from "../client/client.ts";
import type { Window } from "../terminal/time-flags.ts";
import { buildWindowParams } from "./remote-source.ts";
import type { RemoteSource } from "./user-query.ts";

export interface OutlierQuery {
  readonly query: string;
  readonly window: Window;
  /** Without it, the lines that pass the query's filters are compared with the others. */
  readonly baseline?: Window | undefined;
}

/**
 * Returns undefined if there is nothing to compare with. A failure becomes a note, because the
 * result only adds to a summary, which must also work on Loki.
 */
export async function fetchOutliers(
  source: RemoteSource,
  { query, window, baseline }: OutlierQuery,
  addNote: (text: string) => void,
  signal?: AbortSignal,
): Promise<Outliers | undefined> {
  if (!baseline && !parseLogQuery(query).stages.some(({ kind }) => TRAITS[kind].isFilter))
    return undefined;
  const params = await buildWindowParams(source, window);
  params.set("query", query);
  for (const [name, value] of baseline ? await buildWindowParams(source, baseline) : [])
    params.set(`baseline_${name}`, value);
  try {
    const body = (await source.get("/loki/api/v1/outliers", params, signal)) as {
      data: Outliers;
      warnings?: string[];
    };
    for (const warning of body.warnings ?? []) addNote(`comparing field values: ${warning}`);
    return body.data;
  } catch (error) {
    signal?.throwIfAborted();
    const isUnsupported = error instanceof ResponseError && error.status === 404;
    const reason = error instanceof ResponseError ? error.body : (error as Error).message;
    addNote(
      `field values were not compared: ${isUnsupported ? "that needs a lokits server" : reason}`,
    );
    return undefined;
  }
}
