/**
 * Parses and validates the `clients` blocks of the agent's (promtail's) configuration. Each block
 * describes a server to push logs to.
 */

import { maskUrls } from "../../config/mask.ts";
import type { Item } from "../../config/value.ts";
import type { YamlNode } from "../../config/yaml.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { xxhash64 } from "../../lib/bytes/xxhash64.ts";
import { GoError } from "../../lib/go/go-error.ts";
import type { Label } from "../../model/labels.ts";
import { asMillis, asString, nodeAt, readLabels } from "./values.ts";

export interface ClientConfig {
  /** The configured name, or a hash of the settings that identify the client. */
  readonly name: string;
  readonly url: string;
  /** Host and port, used as a metric label. */
  readonly host: string;
  readonly batchWaitMs: number;
  readonly batchBytes: number;
  readonly timeoutMs: number;
  readonly minBackoffMs: number;
  readonly maxBackoffMs: number;
  /** The total number of attempts per batch; 0 is unlimited. */
  readonly maxAttempts: number;
  readonly tenant: string;
  readonly externalLabels: readonly Label[];
  readonly headers: Readonly<Record<string, string>>;
  readonly httpHeaders: readonly HttpHeader[];
  readonly dropsRateLimited: boolean;
  /** Prometheus' authentication, TLS and proxy settings, keyed by their path in the block. */
  readonly http: Item;
}

/** One value of a header in `http_headers`. */
export interface HttpHeader {
  readonly name: string;
  readonly text: string;
  /** Whether `text` is the path of a file with the value. */
  readonly isFile: boolean;
}

function readHttpHeaders(node: YamlNode | undefined): HttpHeader[] {
  if (node === undefined || (node.kind === "scalar" && node.tag === "null")) return [];
  const invalid = () =>
    new GoError(
      "http_headers expects lists by header name: {X-Name: {values: [], secrets: [], files: []}}",
    );
  if (node.kind !== "map") throw invalid();
  return node.entries.flatMap(({ key: name, value: lists }) => {
    // The regex lists the characters that HTTP allows in a header name.
    if (lists.kind !== "map" || !/^[\w!#$%&'*+.^`|~-]+$/.test(name)) throw invalid();
    return lists.entries.flatMap(({ key, value: list }) => {
      if (list.kind !== "list" || !["values", "secrets", "files"].includes(key)) throw invalid();
      return list.items.map((item) => {
        if (item.kind !== "scalar") throw invalid();
        return { name, text: item.text, isFile: key === "files" };
      });
    });
  });
}

/**
 * Builds a client from the typed settings of its block. Headers and labels have user-defined keys,
 * so they are read from the block's YAML `node`. Throws GoError for an invalid block.
 */
export function parseClient(item: Item, node: YamlNode | undefined): ClientConfig {
  if (item["stream_lag_labels"] !== undefined) {
    throw new GoError(
      "client config stream_lag_labels is deprecated in favour of the config file options block field, and will be ignored",
    );
  }
  const url = asString(item["url"]);
  if (url === "") throw new GoError("client needs target URL");
  if (!/^https?:\/\//i.test(url) || !URL.canParse(url)) {
    throw new GoError(
      `client has the URL "${maskUrls(url)}", want one such as http://loki:3100/loki/api/v1/push`,
    );
  }
  const headersNode = nodeAt(node, "headers");
  const headers = Object.fromEntries(
    (headersNode?.kind === "map" ? headersNode.entries : []).map(({ key, value }) => [
      key,
      value.kind === "scalar" ? value.text : "",
    ]),
  );
  const tenant = asString(item["tenant_id"]);
  const externalLabels = readLabels(nodeAt(node, "external_labels"));
  const authSettings = Object.entries(item).filter(([path]) => /auth|bearer/.test(path));
  const httpHeaders = readHttpHeaders(nodeAt(node, "http_headers"));
  const identity = JSON.stringify([
    url,
    tenant,
    externalLabels,
    headers,
    authSettings,
    ...httpHeaders,
  ]);
  return {
    name: asString(item["name"]) || xxhash64(utf8(identity)).toString(16).slice(-6),
    url,
    host: new URL(url).host,
    batchWaitMs: asMillis(item["batchwait"]),
    batchBytes: Number(item["batchsize"]),
    timeoutMs: asMillis(item["timeout"]),
    minBackoffMs: asMillis(item["backoff_config.min_period"]),
    maxBackoffMs: asMillis(item["backoff_config.max_period"]),
    maxAttempts: Number(item["backoff_config.max_retries"] ?? 0),
    tenant,
    externalLabels,
    headers,
    httpHeaders,
    dropsRateLimited: item["drop_rate_limited_batches"] === true,
    http: item,
  };
}

/** Throws GoError if there are no clients or two have the same name. */
export function checkClients(clients: readonly ClientConfig[]): void {
  if (clients.length === 0) throw new GoError("at least one client config must be provided");
  const names = clients.map(({ name }) => name);
  const duplicate = names.find((name, index) => names.indexOf(name) !== index);
  if (duplicate === undefined) return;
  throw new GoError(
    `duplicate client configs are not allowed, found duplicate for name: ${duplicate}`,
  );
}
