/**
 * What the exports of particular products mean but do not say: the zone of their times, their
 * codes for levels, and which fields hold the message and the request. An entry applies to CSV and
 * to JSON alike. To support another product, add an entry.
 */

import { isObject, type JsonObject } from "../../../lib/log-format/line-fields.ts";

/** Returns a column or a JSON field as text, or undefined if the record lacks it. */
export type FieldReader = (name: string) => string | undefined;

export interface Product {
  /** `isDownload` is false for JSON lines, which a program is more likely to have written. */
  readonly matches?: (field: FieldReader, isDownload: boolean) => boolean;
  /** For a log without a header: how its lines start, and its columns, separated by spaces. */
  readonly layout?: readonly [start: RegExp, names: string];
  /** The fields that may hold the time, the most precise first. */
  readonly timeFields?: readonly string[];
  /** Whether a time without a zone is in UTC. */
  readonly isUtc?: boolean;
  /** The JSON object that holds the event. */
  readonly payload?: string;
  /** Maps the product's names to further ones, such as `message` and `status`. */
  readonly aliases?: Readonly<Record<string, string>>;
  /** Returns undefined to leave the level to the general rules. */
  readonly level?: (field: FieldReader) => string | undefined;
}

const LOAD_BALANCER =
  "time elb client target request_processing_time target_processing_time response_processing_time elb_status_code target_status_code received_bytes sent_bytes request user_agent ssl_cipher ssl_protocol";
const AZURE_LEVELS = ["trace", "info", "warn", "error", "critical"];
const WINDOWS_LEVELS = ["info", "critical", "error", "warn", "info", "trace"];
const POSTGRES_LEVELS = new Map(
  Object.entries({
    LOG: "info",
    NOTICE: "info",
    WARNING: "warn",
    ERROR: "error",
    FATAL: "fatal",
    PANIC: "fatal",
  }),
);

/** Matches a record that has all the fields of one of the lists. */
const hasFields =
  (...lists: string[][]) =>
  (field: FieldReader) =>
    lists.some((names) => names.every((name) => field(name) !== undefined));

const byNumber = (levels: readonly string[], code: string | undefined) =>
  code ? levels[Number(code)] : undefined;

/** The first entry that matches applies. */
const PRODUCTS: Readonly<Record<string, Product>> = {
  "AWS Application Load Balancer": {
    layout: [
      /^(?:https?|h2|grpcs|wss?) \S{19,30}Z app\//,
      `type ${LOAD_BALANCER} target_group_arn trace_id domain_name chosen_cert_arn matched_rule_priority request_creation_time actions_executed redirect_url error_reason target_list target_status_code_list classification classification_reason conn_trace_id`,
    ],
  },
  "AWS Classic Load Balancer": {
    layout: [/^\S{19,30}Z [\w-]+ \S+:\d+ \S+ (?:[\d.-]+ ){7}"/, LOAD_BALANCER],
  },
  "AWS Network Load Balancer": {
    layout: [
      /^tls \d\.\d \S{19,30} net\//,
      "type version time elb listener client destination connection_time tls_handshake_time received_bytes sent_bytes incoming_tls_alert chosen_cert_arn chosen_cert_serial tls_cipher tls_protocol_version tls_named_group domain_name alpn_fe_protocol alpn_be_protocol alpn_client_preference_list tls_connection_creation_time",
    ],
    aliases: { tls_named_group: "tls_keyexchange" },
    isUtc: true,
  },
  "AWS VPC flow log": {
    layout: [
      /^2 \w+ eni-\w+ (?:\S+ ){7}\d{10} \d{10} /,
      "version account-id interface-id srcaddr dstaddr srcport dstport protocol packets bytes start end action log-status",
    ],
  },
  // Its times are in the zone of the browser, unless `dateFormat:tz` is set.
  Kibana: {
    matches: (field) => field("@timestamp")?.includes(" @ ") === true,
    timeFields: ["@timestamp"],
  },
  "CloudWatch Logs Insights": {
    matches: (field, isDownload) =>
      field("@timestamp") !== undefined && (isDownload || field("@message") !== undefined),
    timeFields: ["@timestamp"],
    isUtc: true,
    payload: "@message",
  },
  "CloudTrail's event history": {
    matches: hasFields(["Event name", "Error code"], ["Event source", "Error code"]),
    level: (field) => (field("Error code") ? "error" : "info"),
  },
  "Azure Application Insights": {
    matches: hasFields(
      ["severityLevel"],
      ["SeverityLevel"],
      ["resultCode", "success"],
      ["ResultCode", "Success"],
    ),
    aliases: { resultCode: "status", ResultCode: "status", outerMessage: "message" },
    level: (field) =>
      byNumber(AZURE_LEVELS, field("severityLevel") ?? field("SeverityLevel")) ??
      (/^false$/i.test(field("success") ?? field("Success") ?? "") ||
      field("itemType") === "exception"
        ? "error"
        : undefined),
  },
  "Google Cloud Logging": {
    matches: (field, isDownload) => isDownload && hasFields(["insertId", "timestamp"])(field),
    aliases: {
      "jsonPayload.message": "message",
      "httpRequest.status": "status",
      "httpRequest.requestMethod": "method",
    },
  },
  Vercel: {
    matches: hasFields(["TimeUTC", "responseStatusCode"]),
    timeFields: ["timestampInMs", "TimeUTC"],
    isUtc: true,
    aliases: { responseStatusCode: "status", requestMethod: "method", requestPath: "path" },
  },
  Supabase: {
    matches: hasFields(["event_message", "timestamp"]),
    timeFields: ["timestamp"],
    isUtc: true,
    aliases: { event_message: "message", pathname: "path" },
    level: (field) =>
      POSTGRES_LEVELS.get(field("error_severity") ?? "") ??
      (/^(?:success|log)$/.test(field("level") ?? "") ? "info" : undefined),
  },
  // The operator passes on all of PostgreSQL's records at level info.
  CloudNativePG: {
    matches: hasFields(["logger", "record.error_severity"], ["logging_pod", "ts"]),
    payload: "record",
    level: (field) => POSTGRES_LEVELS.get(field("record.error_severity") ?? ""),
  },
  // The names of levels are translated, but their numbers are not. .NET converts times to local time.
  "Windows event log": {
    matches: hasFields(
      ["TimeCreated", "LevelDisplayName"],
      ["TimeCreated", "ProviderName"],
      ["TimeGenerated", "EntryType"],
      ["Keywords", "Event ID"],
    ),
    timeFields: ["TimeCreated", "TimeGenerated"],
    level: (field) =>
      byNumber(WINDOWS_LEVELS, field("Level")) ??
      ((field("EntryType") ?? field("Keywords"))?.includes("Audit") ? "info" : undefined),
  },
};

const NO_PRODUCT: Product = {};

export function getProduct(name: string | undefined): Product {
  return name === undefined ? NO_PRODUCT : PRODUCTS[name]!;
}

/** Returns the name of the first product that passes the test. */
export function findProduct(test: (product: Product) => boolean | undefined): string | undefined {
  return Object.keys(PRODUCTS).find((name) => test(PRODUCTS[name]!));
}

const columnsByHeader = new WeakMap<readonly string[], Map<string, number>>();

/** Returns the index of a column or −1. Case, spaces and underscores do not matter. */
export function findColumn(names: readonly string[], name: string): number {
  if (!columnsByHeader.has(names)) columnsByHeader.set(names, new Map());
  const simplify = (text: string) => text.toLowerCase().replace(/[ _]/g, "");
  return columnsByHeader
    .get(names)!
    .getOrInsertComputed(name, () => names.map(simplify).indexOf(simplify(name)));
}

export function createCellReader(names: readonly string[], cells: readonly string[]): FieldReader {
  return (name) => {
    const column = findColumn(names, name);
    return column < 0 ? undefined : (cells[column]?.trim() ?? "");
  };
}

/** A name with a dot is a nested field. Null, objects and lists are read as "". */
export function createObjectReader(object: JsonObject): FieldReader {
  return (name) => {
    const dot = name.indexOf(".");
    const parent = dot < 0 ? object : object[name.slice(0, dot)];
    const value = isObject(parent) ? parent[name.slice(dot + 1)] : undefined;
    if (value === undefined) return undefined;
    return typeof value === "object" ? "" : String(value);
  };
}
