/** Addresses that open the query of an alert. */
import { jsonText } from "../../golang/json-text.ts";
import { escapeQuery } from "../../golang/template/escape.ts";
import type { LineQuery } from "./sample-lines.ts";

export interface LinkSettings {
  /** Grafana's. */
  readonly externalUrl: string;
  readonly datasourceUid: string;
  /** That of our own page; "" when nobody said it. */
  readonly pageUrl: string;
}

/** Explore, letter for letter as Loki 3.7 links it. */
export function grafanaLink(query: string, { externalUrl, datasourceUid }: LinkSettings): string {
  const source =
    datasourceUid === "" ? "" : `,"datasource":{"type":"loki","uid":${jsonText(datasourceUid)}}`;
  const asked = `{"expr":${jsonText(query)},"queryType":"range"${source}}`;
  return `${externalUrl}/explore?left=${escapeQuery(`{"queries":[${asked}]}`)}`;
}

export function pageLink(
  tenant: string,
  { query, start, end }: LineQuery,
  { pageUrl }: LinkSettings,
): string {
  // The page takes a plus for a plus.
  const escaped = (text: string) => escapeQuery(text).replaceAll("+", "%20");
  return `${pageUrl.replace(/\/$/, "")}/#tenant=${escaped(tenant)}&q=${escaped(query)}&from=${start}&to=${end}`;
}
