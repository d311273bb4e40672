/**
 * Declares the settings of the web UI, a lokits extension. Its block in the file is named `page`.
 */
import { type KeyDefinition, setting, withFlagPrefix } from "../key-definition.ts";

const flagged = withFlagPrefix("page.");

const QUERY: readonly KeyDefinition[] = [
  setting("name", "string", {
    description: "Title of the saved query",
  }),
  setting("query", "string", {
    description: "LogQL text of the saved query",
  }),
];

const LINK: readonly KeyDefinition[] = [
  setting("name", "string", { description: "Text of the link" }),
  setting("field", "string", {
    description: "Label, structured metadata or parsed field that gets the link",
  }),
  setting("url", "string", {
    description: "HTTP or HTTPS URL, in which `{{name}}` stands for the value of a field",
  }),
];

export const PAGE: readonly KeyDefinition[] = [
  flagged("enabled", "bool", {
    default: "true",
    description: "Serves the web UI at `/`",
  }),
  flagged("ask_above", "size", {
    default: "2GB",
    description:
      "The web UI asks for confirmation before a query that may read more than this; 0 for never",
  }),
  setting(
    "queries",
    { list: QUERY },
    {
      default: [],
      description: "Saved queries that the web UI offers to all users",
    },
  ),
  setting(
    "links",
    { list: LINK },
    {
      default: [],
      description:
        "Links that the web UI shows beside fields, such as from a trace ID to a tracing UI",
    },
  ),
  flagged("grafana_url", "url", {
    default: "",
    description:
      "Grafana URL that the web UI links to; append `?datasource=UID` to select the data source",
  }),
];
