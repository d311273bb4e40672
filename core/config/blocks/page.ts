/** `page`: the page that a browser gets at `/`. Loki has none. */
import type { Row } from "../row.ts";

const QUERY: readonly Row[] = [
  ["name", "string", "", "", { ours: "title of the saved query" }],
  ["query", "string", "", "", { ours: "its LogQL text" }],
];

export const PAGE: readonly Row[] = [
  ["enabled", "bool", "true", "page.enabled", { ours: "serves the web UI at `/`" }],
  [
    "ask_above",
    "size",
    "2GB",
    "page.ask-above",
    {
      ours: "the web UI asks for confirmation before a query that may read more than this; 0 for never",
    },
  ],
  [
    "queries",
    { list: QUERY },
    [],
    "",
    { ours: "saved queries that the web UI offers to all users" },
  ],
  [
    "grafana_url",
    "url",
    "",
    "page.grafana-url",
    {
      ours: "Grafana URL that the web UI links to; append `?datasource=UID` to select the data source",
    },
  ],
];
