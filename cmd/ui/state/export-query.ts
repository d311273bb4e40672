/** Formats a search as a shell command or as a Grafana link. */
import { formatRfc3339 } from "../text/format-time.ts";
import type { TimeBounds } from "./time-range.ts";

export interface QueryRequest extends TimeBounds {
  readonly server: string;
  readonly tenant: string;
  readonly query: string;
}

/** A `limit` of 0 makes the lokits command print every line. */
export function formatCommand(
  kind: "lokits" | "logcli" | "curl",
  { server, tenant, query, start, end }: QueryRequest,
  limit = 1000,
): string {
  const args =
    kind === "curl"
      ? [
          `${server}/loki/api/v1/query_range`,
          ...(tenant ? ["-H", `X-Scope-OrgID: ${tenant}`] : []),
          "--data-urlencode",
          `query=${query}`,
          "-d",
          `start=${start}&end=${end}&limit=${limit}`,
        ]
      : [
          "query",
          query,
          `--addr=${server}`,
          ...(tenant ? [`--org-id=${tenant}`] : []),
          `--from=${formatRfc3339(start)}`,
          `--to=${formatRfc3339(end)}`,
          `--limit=${limit}`,
        ];
  return [kind, ...args].map(shellQuote).join(" ");
}

export function shellQuote(text: string): string {
  return /^[\w./:=-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * Builds a link that opens the query in Grafana Explore. `grafana` is Grafana's base URL,
 * optionally with a `datasource` parameter. Returns undefined if it is not an HTTP URL.
 */
export function grafanaLink(
  grafana: string,
  { query, start, end }: QueryRequest,
): string | undefined {
  if (!/^https?:/.test(grafana) || !URL.canParse(grafana)) return undefined;
  const url = new URL(grafana);
  const uid = url.searchParams.get("datasource") ?? undefined;
  const pane = {
    datasource: uid,
    queries: [{ refId: "A", expr: query, datasource: uid && { uid, type: "loki" } }],
    range: { from: String(start / 1_000_000n), to: String(end / 1_000_000n) },
  };
  url.pathname = url.pathname.replace(/\/?$/, "/explore");
  url.searchParams.delete("datasource");
  url.searchParams.set("schemaVersion", "1");
  url.searchParams.set("panes", JSON.stringify({ a: pane }));
  return url.href;
}
