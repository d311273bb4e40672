/** Builds the URLs that open an alert's query in Grafana or the web UI. */
import { quoteJson } from "../../lib/go/json-text.ts";
import { escapeQuery } from "../../lib/template/escape.ts";
import type { LineQuery } from "./sample-lines.ts";

export interface LinkSettings {
  /** Grafana's base URL. */
  readonly externalUrl: string;
  readonly datasourceUid: string;
  /** The web UI's base URL, or "" if it is not configured. */
  readonly pageUrl: string;
  /** A guess at that URL, for chat messages that would otherwise have no link. */
  readonly fallbackPageUrl?: string | undefined;
}

/** Returns a Grafana Explore link, identical to that of Loki 3.7. */
export function grafanaLink(query: string, { externalUrl, datasourceUid }: LinkSettings): string {
  const source =
    datasourceUid === "" ? "" : `,"datasource":{"type":"loki","uid":${quoteJson(datasourceUid)}}`;
  const queryJson = `{"expr":${quoteJson(query)},"queryType":"range"${source}}`;
  return `${externalUrl}/explore?left=${escapeQuery(`{"queries":[${queryJson}]}`)}`;
}

export function webUiLink(
  tenant: string,
  { query, start, end }: LineQuery,
  { pageUrl }: LinkSettings,
): string {
  // The web UI does not decode "+" as a space.
  const encode = (text: string) => escapeQuery(text).replaceAll("+", "%20");
  return `${pageUrl.replace(/\/$/, "")}/#tenant=${encode(tenant)}&q=${encode(query)}&from=${start}&to=${end}`;
}
