/** Fetches lines of a server page by page, as logcli does with `--batch`. */
import { byName, compareLabels, printLabels } from "../../core/labels/labels.ts";
import { Shown } from "../../core/model/shown.ts";
import type { Client } from "../client/client.ts";
import { parseQueryResult } from "../client/query-result.ts";
import type { OutputEntry } from "../common/output.ts";
import type { WireStats } from "./statistics.ts";
import type { Diagnostics, UserQuery } from "./user-query.ts";

export type BoundedQuery = UserQuery & { readonly start: bigint; readonly end: bigint };

export interface Paging {
  readonly diagnostics: ServerDiagnostics;
  readonly quiet: boolean;
  /** The first page, where it was asked for already. */
  readonly first?: unknown;
}

/** Gathers warnings and statistics of a server's responses. */
export class ServerDiagnostics implements Diagnostics {
  readonly warnings: string[] = [];
  readonly #stats: WireStats[] = [];

  take(body: unknown): void {
    const { warnings = [], data } = body as { warnings?: string[]; data?: { stats?: WireStats } };
    this.warnings.push(...warnings);
    if (data?.stats !== undefined) this.#stats.push(data.stats);
  }

  stats(): readonly WireStats[] {
    return this.#stats;
  }
}

/**
 * Page after page. The next one begins at the time of the last line, since more lines may share it;
 * those that were printed already are left out.
 */
export async function* pages(
  client: Client,
  userQuery: BoundedQuery,
  { diagnostics, quiet, first }: Paging,
): AsyncGenerator<OutputEntry[]> {
  let known = first;
  const forward = userQuery.direction === "forward";
  let { start, end } = userQuery;
  let left = userQuery.limit;
  const edge = new Shown();
  let overlap = 0;
  while (left > 0) {
    const size = Math.min(userQuery.batch, left + overlap);
    if (overlap >= size) throw overlapping(userQuery.batch, overlap);
    const body = known ?? (await page(client, { ...userQuery, start, end }, { size, quiet }));
    known = undefined;
    const all = entriesOf(body, forward);
    diagnostics.take(body);
    const fresh: OutputEntry[] = [];
    const before: OutputEntry[] = [];
    for (const entry of all) {
      if (edge.takes(keyOf(entry))) before.push({ ...entry, isPrinted: true });
      else if (fresh.length < left) fresh.push(entry);
    }
    if (fresh.length > 0) yield [...before, ...fresh];
    left -= fresh.length;
    if (all.length < size) return;
    if (fresh.length === 0) throw overlapping(userQuery.batch, all.length);
    const last = all.at(-1)!.time;
    if (forward) start = last;
    else end = last + 1n;
    const again = all.filter(({ time }) => time === last);
    overlap = again.length;
    edge.clear();
    for (const entry of again) edge.add(keyOf(entry));
  }
}

/** The answer of one request; of a server that knows more of the language than we do perhaps numbers. */
export async function page(
  client: Client,
  userQuery: BoundedQuery,
  { size = Math.min(userQuery.batch, userQuery.limit), quiet }: { size?: number; quiet: boolean },
): Promise<unknown> {
  const params = linesParams(userQuery);
  params.set("limit", String(size));
  return await get(client, "/loki/api/v1/query_range", params, quiet, linesRequest(userQuery));
}

export function linesRequest({ categorize }: UserQuery): RequestInit {
  return categorize ? { headers: { "X-Loki-Response-Encoding-Flags": "categorize-labels" } } : {};
}

/** logcli's words, slip included; what to do besides is ours. */
function overlapping(batch: number, lines: number): Error {
  return new Error(
    `Invalid batch size ${batch}, the next query will have ${lines} overlapping entries (lines of one time, which no page can be set between). ` +
      `Please increase your batch size to at least ${lines + 1} to account for overlapping entryes, or take all lines with --limit 0`,
  );
}

export function entriesOf(body: unknown, forward: boolean): OutputEntry[] {
  const result = parseQueryResult(body);
  if (result.kind !== "streams")
    throw new Error(`the server answered with a ${result.kind} where lines were asked for`);
  const entries = result.streams.flatMap(({ labels, entries: list }) =>
    list.map(({ parsed = [], ...entry }) => {
      const others = [...(entry.metadata ?? []), ...parsed];
      return {
        ...entry,
        labels: others.length === 0 ? labels : [...new Map([...labels, ...others])].sort(byName),
      };
    }),
  );
  const sign = forward ? 1 : -1;
  return entries.sort((a, b) =>
    a.time === b.time ? compareLabels(a.labels, b.labels) : a.time < b.time ? -sign : sign,
  );
}

function keyOf({ time, line, labels }: OutputEntry): string {
  return `${time} ${printLabels(labels)} ${line}`;
}

/** Parameters of `query_range` for a query of lines. */
export function linesParams({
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
    ...seconds({ interval, step }),
  });
}

/** Durations that were given, as seconds. */
export function seconds(
  durations: Readonly<Record<string, bigint | undefined>>,
): Record<string, string> {
  const given = Object.entries(durations).filter(([, ns]) => ns !== undefined && ns > 0n);
  return Object.fromEntries(given.map(([name, ns]) => [name, String(Number(ns) / 1e9)]));
}

/** Sends a request and, unless it is to be quiet, prints its address, as logcli does. */
export async function get(
  client: Client,
  path: string,
  params: URLSearchParams,
  quiet: boolean,
  init: RequestInit = {},
): Promise<unknown> {
  if (!quiet) client.logRequest(path, params);
  return await client.get(path, params, init);
}
