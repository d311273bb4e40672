/** `page`: the web UI, a lokits extension. */
import type { KeyDefinition } from "../key-definition.ts";

const QUERY: readonly KeyDefinition[] = [
  ["name", "string", "", "", { ours: "title of the saved query" }],
  ["query", "string", "", "", { ours: "its LogQL text" }],
];

export const PAGE: readonly KeyDefinition[] = [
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
