/** Fetches the result of a log query from a server in pages of `--batch` lines, as logcli does. */
import { byName, compareLabels, printLabels } from "../../../core/lib/labels/labels.ts";
import { EmittedLines } from "../../../core/model/emitted-lines.ts";
import type { Client } from "../../client/client.ts";
import { parseQueryResult, type QueryStatsJson } from "../../client/query-result.ts";
import type { OutputEntry } from "../../terminal/output.ts";
import type { Diagnostics, Page, QueryResponse, UserQuery } from "../user-query.ts";

/** A query whose time range is resolved to [start, end), in Unix nanoseconds. */
export type BoundedQuery = UserQuery & { readonly start: bigint; readonly end: bigint };

export interface PagingOptions {
  readonly diagnostics: ServerDiagnostics;
  readonly quiet: boolean;
  /** The first page, if it has already been fetched. */
  readonly firstPage?: unknown;
}

/** Gathers warnings and statistics of a server's responses. */
export class ServerDiagnostics implements Diagnostics {
  readonly warnings: string[] = [];
  readonly #stats: QueryStatsJson[] = [];

  record(body: unknown): void {
    const { warnings = [], data } = body as {
      warnings?: string[];
      data?: { stats?: QueryStatsJson };
    };
    this.warnings.push(...warnings);
    if (data?.stats !== undefined) this.#stats.push(data.stats);
  }

  stats(): readonly QueryStatsJson[] {
    return this.#stats;
  }
}

/**
 * Returns a response that fetches its pages as it is read. Pages may overlap, but `lines` yields
 * each entry only once.
 */
export function createPagedResponse(
  client: Client,
  userQuery: BoundedQuery,
  options: PagingOptions,
): Extract<QueryResponse, { kind: "lines" }> {
  const pages = fetchPages(client, userQuery, options);
  return { kind: "lines", lines: readNewEntries(pages), pages, diagnostics: options.diagnostics };
}

async function* readNewEntries(pages: AsyncIterable<Page>): AsyncGenerator<readonly OutputEntry[]> {
  for await (const { newEntries } of pages) yield newEntries;
}

/**
 * Yields the result page by page. Each request starts at the timestamp of the previous page's last
 * line, because more lines may share that timestamp.
 */
async function* fetchPages(
  client: Client,
  userQuery: BoundedQuery,
  { diagnostics, quiet, firstPage }: PagingOptions,
): AsyncGenerator<Page> {
  let prefetched = firstPage;
  const forward = userQuery.direction === "forward";
  let { start, end } = userQuery;
  let remaining = userQuery.limit;
  const boundaryLines = new EmittedLines();
  // The number of lines at the boundary timestamp, which the next page will repeat.
  let overlap = 0;
  while (remaining > 0) {
    const size = Math.min(userQuery.batch, remaining + overlap);
    if (overlap >= size) throw overlapError(userQuery.batch, overlap);
    const body =
      prefetched ?? (await fetchPage(client, { ...userQuery, start, end }, { size, quiet }));
    prefetched = undefined;
    const pageEntries = parseEntries(body, forward);
    diagnostics.record(body);
    const newEntries: OutputEntry[] = [];
    const repeatedEntries: OutputEntry[] = [];
    for (const entry of pageEntries) {
      if (boundaryLines.consume(entryKey(entry))) repeatedEntries.push(entry);
      else if (newEntries.length < remaining) newEntries.push(entry);
    }
    if (newEntries.length > 0) yield { newEntries, repeatedEntries };
    remaining -= newEntries.length;
    if (pageEntries.length < size) return;
    if (newEntries.length === 0) throw overlapError(userQuery.batch, pageEntries.length);
    const last = pageEntries.at(-1)!.time;
    if (forward) start = last;
    else end = last + 1n;
    const overlapEntries = pageEntries.filter(({ time }) => time === last);
    overlap = overlapEntries.length;
    boundaryLines.clear();
    for (const entry of overlapEntries) boundaryLines.add(entryKey(entry));
  }
}

/** Fetches one page. For a query that only the server can parse, the result may be metrics. */
export async function fetchPage(
  client: Client,
  userQuery: BoundedQuery,
  { size = Math.min(userQuery.batch, userQuery.limit), quiet }: { size?: number; quiet: boolean },
): Promise<unknown> {
  const params = buildLogQueryParams(userQuery);
  params.set("limit", String(size));
  return await getAndLogUrl(
    client,
    "/loki/api/v1/query_range",
    params,
    quiet,
    buildLogRequestInit(userQuery),
  );
}

export function buildLogRequestInit({ categorize }: UserQuery): RequestInit {
  return categorize ? { headers: { "X-Loki-Response-Encoding-Flags": "categorize-labels" } } : {};
}

/** Repeats logcli's message, including its typo, and adds a hint. */
function overlapError(batch: number, lines: number): Error {
  return new Error(
    `Invalid batch size ${batch}, the next query will have ${lines} overlapping entries (lines with the same timestamp cannot be split across pages). ` +
      `Please increase your batch size to at least ${lines + 1} to account for overlapping entryes, or take all lines with --limit 0`,
  );
}

/** Flattens the streams of a response into one list of entries, sorted by time. */
export function parseEntries(body: unknown, forward: boolean): OutputEntry[] {
  const result = parseQueryResult(body);
  if (result.kind !== "streams")
    throw new Error(`the server returned a ${result.kind} instead of log lines`);
  const entries = result.streams.flatMap(({ labels, entries: list }) =>
    list.map(({ parsed = [], ...entry }) => {
      const extraLabels = [...(entry.metadata ?? []), ...parsed];
      return {
        ...entry,
        labels:
          extraLabels.length === 0
            ? labels
            : [...new Map([...labels, ...extraLabels])].sort(byName),
      };
    }),
  );
  const sign = forward ? 1 : -1;
  return entries.sort((a, b) => {
    if (a.time === b.time) return compareLabels(a.labels, b.labels);
    return a.time < b.time ? -sign : sign;
  });
}

function entryKey({ time, line, labels }: OutputEntry): string {
  return `${time} ${printLabels(labels)} ${line}`;
}

/** Builds the `query_range` URL parameters of a log query. */
export function buildLogQueryParams({
  text,
  direction,
  start,
  end,
  interval,
  step,
}: BoundedQuery): URLSearchParams {
  return new URLSearchParams({
    query: text,
    direction: direction.toUpperCase(),
    start: String(start),
    end: String(end),
    ...durationParams({ interval, step }),
  });
}

/** Converts the positive durations to parameters in seconds. */
export function durationParams(
  durations: Readonly<Record<string, bigint | undefined>>,
): Record<string, string> {
  const positive = Object.entries(durations).filter(([, ns]) => ns !== undefined && ns > 0n);
  return Object.fromEntries(positive.map(([name, ns]) => [name, String(Number(ns) / 1e9)]));
}

/** Sends a request and, unless `quiet`, logs its URL as logcli does. */
export async function getAndLogUrl(
  client: Client,
  path: string,
  params: URLSearchParams,
  quiet: boolean,
  init: RequestInit = {},
): Promise<unknown> {
  if (!quiet) client.logRequest(path, params);
  return await client.get(path, params, init);
}
