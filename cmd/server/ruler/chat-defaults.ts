/** The defaults that change when the webhook is read by people, and warnings about its settings. */

import { hostname } from "node:os";
import type { Config } from "../../../core/config/config.ts";
import {
  chooseWebhookFormat,
  DEFAULT_WEBHOOK_FORMAT,
} from "../../../core/ruler/send/webhook-format.ts";
import { findRingBackend, sharesRings } from "../../../core/server/settings/ring-settings.ts";
import { formatHostPort } from "../cluster/member-address.ts";
import { ruleStorageOpener } from "./rule-storage.ts";

/**
 * Unlike an Alertmanager, a webhook does not deduplicate the alerts of several rulers. Folders may
 * differ between rulers, so sharding them could leave a rule unevaluated.
 */
export function isShardedByDefault(config: Config): boolean {
  const hasSharedRing = sharesRings(config) && findRingBackend(config, "ruler") !== undefined;
  const mustSendOnce = config.isDefaultServer || config.text("ruler.webhook_url") !== "";
  return mustSendOnce && hasSharedRing && ruleStorageOpener(config)?.isShared === true;
}

/** Returns this server's own address, if chat messages would otherwise have no link. */
export function guessPageUrl(config: Config): string | undefined {
  const hasPage = config.bool("page.enabled") && config.text("target") === "all";
  const port = config.number("server.http_listen_port");
  if (!sendsMessages(config) || !hasPage || port === 0 || config.value("ruler.external_url"))
    return undefined;
  const address = config.text("server.http_listen_address");
  const host = ["", "0.0.0.0", "::"].includes(address) ? hostname() : address;
  const hasTls = ["cert_file", "cert"].some(
    (key) => !config.isDefault(`server.http_tls_config.${key}`),
  );
  return `${hasTls ? "https" : "http"}://${formatHostPort(host, port)}${config.text("server.http_path_prefix")}`;
}

export function listWebhookWarnings(config: Config): string[] {
  if (config.text("ruler.webhook_url") === "") {
    return listWebhookOptions(config).map(
      (key) => `${key} has no effect without ruler.webhook_url`,
    );
  }
  if (!sharesRings(config) || config.bool("ruler.enable_sharding") || isShardedByDefault(config))
    return [];
  return [
    "if the cluster has several rulers, each sends every alert to ruler.webhook_url: give them the same rules and set ruler.enable_sharding",
  ];
}

/** Returns the webhook's keys that are set, other than its URL. */
function listWebhookOptions(config: Config): string[] {
  return [
    "ruler.webhook_format",
    "ruler.webhook_template",
    "ruler.webhook_headers",
    "ruler.webhook_repeat_interval",
  ].filter((key) => !config.isDefault(key));
}

function sendsMessages(config: Config): boolean {
  const read = (key: string) => config.text(`ruler.${key}`);
  return read("webhook_url") !== "" && chooseWebhookFormat(read) !== DEFAULT_WEBHOOK_FORMAT;
}
