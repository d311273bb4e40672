/**
 * Declares the settings of the ruler, which periodically evaluates recording and alerting rules.
 */

import {
  ignored,
  type KeyDefinition,
  markAll,
  setting,
  under,
  withFlagPrefix,
} from "../key-definition.ts";
import { azure } from "./azure.ts";
import { gcs } from "./gcs.ts";
import { grpcClient, tls } from "./grpc-client.ts";
import { basicRing } from "./kvstore.ts";

import { s3 } from "./s3.ts";

const flagged = withFlagPrefix("ruler.");

const UNUSED_BY_RULER = "the ruler does not use it";

const UNSUPPORTED_PROVIDER = "rules are read from a folder, S3, GCS or Azure";

export const RULER: readonly KeyDefinition[] = [
  setting("external_url", "url", {
    flag: "ruler.external.url",
    description: "Grafana's URL, for the links in alerts",
  }),
  flagged("datasource_uid", "string", {
    description: "UID of the Grafana data source, for the links in alerts",
  }),
  setting("external_labels", "free", { description: "Labels added to every alert" }),
  ...under("ruler_client", grpcClient("ruler.client.", UNUSED_BY_RULER)),
  flagged("evaluation_interval", "duration", {
    default: "1m",
    description: "Default evaluation interval of rule groups",
  }),
  flagged("poll_interval", "duration", {
    default: "1m",
    description: "How often rules are reloaded from their storage",
  }),
  flagged("storage.type", "string", {
    description: "Where rules are stored: `local`, `s3`, `gcs` or `azure`",
  }),
  ...under("storage.azure", azure("ruler.storage.")),
  ignored("storage.alibabacloud", UNSUPPORTED_PROVIDER),
  ...under("storage.gcs", gcs("ruler.storage.")),
  ...under("storage.s3", s3("ruler.storage.")),
  ignored("storage.bos", UNSUPPORTED_PROVIDER),
  ignored("storage.swift", UNSUPPORTED_PROVIDER),
  ignored("storage.cos", UNSUPPORTED_PROVIDER),
  flagged("storage.local.directory", "string", {
    description: "Directory of rule files, with one subdirectory per tenant",
  }),
  flagged("rule_path", "string", {
    default: "/rules",
    ignored: UNUSED_BY_RULER,
  }),
  flagged("alertmanager_url", "string", {
    description: "Alertmanager URLs, separated by commas; each receives every alert",
  }),
  setting("enable_alertmanager_discovery", "bool", {
    flag: "ruler.alertmanager-discovery",
    description: "Resolves the hosts in `alertmanager_url` as SRV records",
  }),
  flagged("alertmanager_refresh_interval", "duration", {
    default: "1m",
    description: "How often Alertmanager names are resolved",
  }),
  setting("enable_alertmanager_v2", "bool", {
    flag: "ruler.alertmanager-use-v2",
    description:
      "Always uses Alertmanager's API v2. Otherwise v1 is used until it returns status 410",
    loki3Default: "true",
  }),
  setting("alert_relabel_configs", "free", {
    description: "Prometheus relabeling rules applied to alerts before they are sent",
  }),
  flagged("notification_queue_capacity", "int", {
    default: "10000",
    description: "Alerts queued per receiver before some are dropped",
  }),
  flagged("notification_timeout", "duration", {
    default: "10s",
    description: "Timeout of a request to a receiver",
  }),
  ...under("alertmanager_client", tls("ruler.alertmanager-client.", UNUSED_BY_RULER)),
  flagged("alertmanager_client.basic_auth_username", "string", {
    description: "User name for Alertmanager",
  }),
  flagged("alertmanager_client.basic_auth_password", "secret", {
    description: "Password for Alertmanager",
  }),
  flagged("alertmanager_client.type", "string", {
    default: "Bearer",
    description: "Scheme of the `Authorization` header",
  }),
  flagged("alertmanager_client.credentials", "secret", {
    description: "Token to send in the `Authorization` header",
  }),
  flagged("alertmanager_client.credentials_file", "string", {
    description: "File with the token for the `Authorization` header",
  }),
  flagged("for_outage_tolerance", "duration", {
    default: "1h",
    description: "Longest ruler outage after which alert state is restored",
  }),
  flagged("for_grace_period", "duration", {
    default: "10m",
    description:
      "Without saved state, alerts whose `for` is at least this long are restored by querying the past",
  }),
  flagged("resend_delay", "duration", {
    default: "1m",
    description: "Minimum time before a firing alert is sent to Alertmanager again",
  }),
  flagged("enable_sharding", "bool", {
    description:
      "Divides rules among rulers through a ring; otherwise each ruler evaluates all. Unless it is set, a cluster with rules in a bucket does so if it has a webhook or no `schema_config`",
  }),
  flagged("sharding_strategy", "string", {
    default: "default",
    description: "`default`, or `shuffle-sharding` to apply `ruler_tenant_shard_size`",
  }),
  flagged("sharding_algo", "string", {
    default: "by-group",
    description: "Unit of sharding: `by-group` or `by-rule`",
  }),
  flagged("search_pending_for", "duration", {
    default: "5m",
    ignored: UNUSED_BY_RULER,
  }),
  ...under("ring", basicRing("ruler.ring.", "rulers/")),
  flagged("ring.num_tokens", "int", {
    default: "128",
    description:
      "Ring positions per member. Applies to ingesters and rulers; other rings use a fixed number",
  }),
  flagged("flush_period", "duration", {
    default: "1m",
    ignored: UNUSED_BY_RULER,
  }),
  flagged("enable_api", "bool", {
    default: "true",
    description: "Serves the rules API",
  }),
  flagged("enabled_tenants", "string", {
    description: "If set, only these tenants' rules are evaluated",
  }),
  flagged("disabled_tenants", "string", {
    description: "Tenants whose rules are not evaluated",
  }),
  flagged("query_stats_enabled", "bool", {
    description: "Reports the time that rule queries take",
  }),
  flagged("disable_rule_group_label", "bool", {
    description: "Omits the `rule_group` label from metrics",
  }),
  flagged("wal.dir", "string", {
    default: "ruler-wal",
    description: "Directory where recorded samples wait for remote write",
  }),
  flagged("wal.truncate_frequency", "duration", {
    default: "1h",
    ignored: UNUSED_BY_RULER,
  }),
  flagged("wal.min_age", "duration", {
    default: "5m",
    ignored: UNUSED_BY_RULER,
  }),
  flagged("wal.max_age", "duration", {
    default: "4h",
    description: "Age at which unsent samples are dropped",
  }),
  setting("wal.tenant", "string", { ignored: UNUSED_BY_RULER, undocumented: true }),
  setting("wal.name", "string", { ignored: UNUSED_BY_RULER, undocumented: true }),
  setting("wal.remotewrite", "free", { ignored: UNUSED_BY_RULER, undocumented: true }),
  flagged("wal_cleaner.min_age", "duration", {
    default: "12h",
    ignored: UNUSED_BY_RULER,
  }),
  flagged("wal_cleaner.period", "duration", {
    default: "0s",
    ignored: UNUSED_BY_RULER,
  }),
  setting("wal_cleaner.deprecatedperiod", "duration", {
    default: "0s",
    ignored: UNUSED_BY_RULER,
    removedInLoki3: true,
    undocumented: true,
  }),
  flagged("remote_write.enabled", "bool", {
    description: "Sends the samples of recording rules by Prometheus remote write",
  }),
  setting("remote_write.client", "free", {
    description: "A single receiver; older form of `clients`",
    removedInLoki3: true,
  }),
  setting("remote_write.clients", "free", {
    description: "Receivers by name, each a Prometheus `remote_write` block",
  }),
  flagged("remote_write.config_refresh_period", "duration", {
    default: "10s",
    ignored: UNUSED_BY_RULER,
  }),
  flagged("evaluation.mode", "string", {
    default: "local",
    description: "`local` runs rule queries in the ruler; `remote` sends them to a query frontend",
  }),
  flagged("evaluation.max_jitter", "duration", {
    default: "0s",
    description: "Longest delay added before a rule's query, to spread load",
  }),
  flagged("evaluation.query_frontend.address", "string", {
    description: "gRPC address of the frontend for remote evaluation",
  }),
  ...under(
    "evaluation.query_frontend",
    grpcClient("ruler.evaluation.query-frontend.", UNUSED_BY_RULER),
  ),
  flagged("remote_write.add_org_id_header", "bool", {
    default: "true",
    description: "Sends the tenant in `X-Scope-OrgID`",
    addedInLoki3: true,
  }),
  ...markAll({ lokitsOnly: true }, [
    flagged("storage.local.writable", "bool", {
      description: "Lets the rules API change the rule files",
    }),
    flagged("webhook_url", "secret", {
      description:
        "URL of a chat service or other webhook, which is called when an alert fires and when it resolves",
    }),
    flagged("webhook_format", "string", {
      description:
        "Body for the webhook: `slack`, `discord`, `ntfy` or `alertmanager`. The last is the default, except for Slack's and Discord's own URLs",
    }),
    flagged("webhook_template", "secret", {
      description: "Go template for the webhook's body, instead of a format",
    }),
    setting("webhook_headers", "free", {
      description: "HTTP headers for the webhook, by name",
    }),
    flagged("webhook_repeat_interval", "span", {
      description:
        "How often the webhook is reminded of a firing alert; 0 for never. By default 4h, but never with the format `alertmanager`",
    }),
    flagged("max_text_per_tenant", "size", {
      default: "16MB",
      description:
        "Characters of labels and annotations that one tenant's rules may hold; a rule that needs more fails; 0 for no limit",
    }),
    flagged("max_text", "size", {
      default: "64MB",
      description: "Like `max_text_per_tenant`, but for all tenants of this process together",
    }),
    flagged("sample_lines", "int", {
      default: "0",
      description: "Number of recent log lines attached to every alert",
    }),
    flagged("page_url", "url", {
      default: "",
      description:
        "Public URL of the web UI, for links from alerts to their lines; by default `auth.oidc.ui_url`",
    }),
    flagged("allowed_targets", "strings", {
      description: "If set, per-tenant overrides may send alerts and samples only to these hosts",
    }),
    flagged("evaluation.max_concurrent", "int", {
      default: "8",
      description: "Maximum number of concurrent rule queries",
    }),
  ]),
];
