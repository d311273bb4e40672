/** Reads a tenant's Alertmanagers and webhook from `ruler` and `ruler_alertmanager_config`. */

import type { Config } from "../../config/config.ts";
import type { Item } from "../../config/value.ts";
import type { RelabelRule } from "../../lib/labels/relabel.ts";
import { BadRequest } from "../../model/errors.ts";
import { type Endpoint, parseEndpoint } from "./endpoint.ts";
import { isBlock, UntypedBlock } from "./untyped-block.ts";
import { readWebhookSettings, type WebhookSettings } from "./webhook-settings.ts";

export interface AlertTarget {
  readonly endpoint: Endpoint;
  /** Undefined for an Alertmanager. A webhook does not deduplicate, so it gets each change once. */
  readonly webhook: WebhookSettings | undefined;
  readonly version: 1 | 2;
  /** How to expand the host into several receivers: by SRV records or by address records. */
  readonly lookup: "services" | "addresses" | undefined;
  readonly refreshMs: number;
  readonly capacity: number;
  readonly relabelling: readonly RelabelRule[];
}

/** Maps Loki's keys to Prometheus' HTTP client keys. */
const CLIENT_KEYS: Readonly<Record<string, string>> = {
  "alertmanager_client.tls_cert_path": "tls_config.cert_file",
  "alertmanager_client.tls_key_path": "tls_config.key_file",
  "alertmanager_client.tls_ca_path": "tls_config.ca_file",
  "alertmanager_client.tls_server_name": "tls_config.server_name",
  "alertmanager_client.tls_insecure_skip_verify": "tls_config.insecure_skip_verify",
  "alertmanager_client.basic_auth_username": "basic_auth.username",
  "alertmanager_client.basic_auth_password": "basic_auth.password",
  "alertmanager_client.type": "authorization.type",
  "alertmanager_client.credentials": "authorization.credentials",
  "alertmanager_client.credentials_file": "authorization.credentials_file",
};

const KEYS = [
  "alertmanager_url",
  "webhook_url",
  "webhook_format",
  "webhook_template",
  "webhook_headers",
  "webhook_repeat_interval",
  "enable_alertmanager_discovery",
  "alertmanager_refresh_interval",
  "enable_alertmanager_v2",
  "alert_relabel_configs",
  "notification_queue_capacity",
  "notification_timeout",
  ...Object.keys(CLIENT_KEYS),
];

/** Returns the configured receivers. Throws BadRequest if a setting is invalid. */
export function readAlertTargets(config: Config): AlertTarget[] {
  const override = config.value("limits_config.ruler_alertmanager_config");
  // The operator's headers and template may hold secrets, and suit only the operator's webhook.
  const hasOwnWebhook = isBlock(override) && Boolean(override["webhook_url"]);
  const inherited = KEYS.filter((key) => !(hasOwnWebhook && key.startsWith("webhook_")));
  const defaults = Object.fromEntries(
    inherited.map((key) => [key, config.value(`ruler.${key}`) ?? ""]),
  );
  const block = new UntypedBlock(
    override ? "ruler_alertmanager_config" : "ruler",
    defaults,
    override,
  );
  const timeoutMs = block.getDurationMs("notification_timeout") || 10_000;
  const sharedSettings = {
    version: block.values["enable_alertmanager_v2"] === true ? 2 : 1,
    refreshMs: block.getDurationMs("alertmanager_refresh_interval"),
    capacity: block.getInteger("notification_queue_capacity") || 10_000,
    relabelling: block.relabelling("alert_relabel_configs"),
  } as const;
  const urls = block
    .text("alertmanager_url")
    .split(",")
    .map((text) => text.trim())
    .filter((text) => text !== "");
  const parseAlertmanager = (text: string): AlertTarget => {
    // The prefix `dns+` requests an address lookup, and `dnssrv+` or `dnssrvnoa+` an SRV lookup.
    const [prefix = ""] = /^dns(srv(noa)?)?\+/.exec(text) ?? [];
    const endpoint = parseEndpoint(text.slice(prefix.length), {
      http: readHttpConfig(block),
      timeoutMs,
    });
    const isService =
      prefix.startsWith("dnssrv") || block.values["enable_alertmanager_discovery"] === true;
    const addressLookup = prefix === "" ? undefined : "addresses";
    const { host } = new URL(endpoint.url);
    if (isService && !/^_[^.]+\._[^.]+\./.test(host)) {
      throw new BadRequest(
        `with discovery the host must be an SRV name, _port._tcp.service; got ${host}`,
      );
    }
    return {
      ...sharedSettings,
      endpoint,
      webhook: undefined,
      lookup: isService ? "services" : addressLookup,
    };
  };
  const targets = block.withKeyContext("alertmanager_url", () => urls.map(parseAlertmanager));
  if (block.text("webhook_url") === "") return targets;
  const endpoint = block.withKeyContext("webhook_url", () =>
    parseEndpoint(block.text("webhook_url"), { http: {}, timeoutMs }),
  );
  return [
    ...targets,
    { ...sharedSettings, endpoint, webhook: readWebhookSettings(block), lookup: undefined },
  ];
}

function readHttpConfig({ values }: UntypedBlock): Item {
  const setting = (key: string) => values[`alertmanager_client.${key}`];
  const hasToken = (setting("credentials") ?? setting("credentials_file")) !== undefined;
  // The authorization type, such as `Bearer`, is passed on only together with a token.
  const keys = Object.keys(CLIENT_KEYS).filter(
    (key) => values[key] !== undefined && (!key.endsWith(".type") || hasToken),
  );
  return Object.fromEntries(keys.map((key) => [CLIENT_KEYS[key]!, values[key]!]));
}
