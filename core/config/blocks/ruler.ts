/**
 * Declares the settings of the ruler, which periodically evaluates recording and alerting rules.
 */

import { ignored, type KeyDefinition, setting, under } from "../key-definition.ts";
import { azure } from "./azure.ts";
import { gcs } from "./gcs.ts";
import { grpcClient, tls } from "./grpc-client.ts";
import { basicRing } from "./kvstore.ts";

import { s3 } from "./s3.ts";

const UNUSED_BY_RULER = "the ruler does not use it";

const UNSUPPORTED_PROVIDER = "rules are read from a folder, S3, GCS or Azure";

export const RULER: readonly KeyDefinition[] = [
  setting("external_url", "url", {
    flag: "ruler.external.url",
    description: "Grafana's URL, for the links in alerts",
  }),
  setting("datasource_uid", "string", {
    default: "",
    flag: "ruler.datasource-uid",
    description: "UID of the Grafana data source, for the links in alerts",
  }),
  setting("external_labels", "free", { description: "Labels added to every alert" }),
  ...under("ruler_client", grpcClient("ruler.client.", UNUSED_BY_RULER)),
  setting("evaluation_interval", "duration", {
    default: "1m",
    flag: "ruler.evaluation-interval",
    description: "Default evaluation interval of rule groups",
  }),
  setting("poll_interval", "duration", {
    default: "1m",
    flag: "ruler.poll-interval",
    description: "How often rules are reloaded from their storage",
  }),
  setting("storage.type", "string", {
    default: "",
    flag: "ruler.storage.type",
    description: "Where rules are stored: `local`, `s3`, `gcs` or `azure`",
  }),
  ...under("storage.azure", azure("ruler.storage.")),
  ignored("storage.alibabacloud", UNSUPPORTED_PROVIDER),
  ...under("storage.gcs", gcs("ruler.storage.")),
  ...under("storage.s3", s3("ruler.storage.")),
  ignored("storage.bos", UNSUPPORTED_PROVIDER),
  ignored("storage.swift", UNSUPPORTED_PROVIDER),
  ignored("storage.cos", UNSUPPORTED_PROVIDER),
  setting("storage.local.directory", "string", {
    default: "",
    flag: "ruler.storage.local.directory",
    description: "Directory of rule files, with one subdirectory per tenant",
  }),
  setting("rule_path", "string", {
    default: "/rules",
    flag: "ruler.rule-path",
    ignored: UNUSED_BY_RULER,
  }),
  setting("alertmanager_url", "string", {
    default: "",
    flag: "ruler.alertmanager-url",
    description: "Alertmanager URLs, separated by commas; each receives every alert",
  }),
  setting("enable_alertmanager_discovery", "bool", {
    default: "false",
    flag: "ruler.alertmanager-discovery",
    description: "Resolves the hosts in `alertmanager_url` as SRV records",
  }),
  setting("alertmanager_refresh_interval", "duration", {
    default: "1m",
    flag: "ruler.alertmanager-refresh-interval",
    description: "How often Alertmanager names are resolved",
  }),
  setting("enable_alertmanager_v2", "bool", {
    default: "false",
    flag: "ruler.alertmanager-use-v2",
    description:
      "Always uses Alertmanager's API v2. Otherwise v1 is used until it returns status 410",
    loki3Default: "true",
  }),
  setting("alert_relabel_configs", "free", {
    description: "Prometheus relabeling rules applied to alerts before they are sent",
  }),
  setting("notification_queue_capacity", "int", {
    default: "10000",
    flag: "ruler.notification-queue-capacity",
    description: "Alerts queued per receiver before some are dropped",
  }),
  setting("notification_timeout", "duration", {
    default: "10s",
    flag: "ruler.notification-timeout",
    description: "Timeout of a request to a receiver",
  }),
  ...under("alertmanager_client", tls("ruler.alertmanager-client.", UNUSED_BY_RULER)),
  setting("alertmanager_client.basic_auth_username", "string", {
    default: "",
    flag: "ruler.alertmanager-client.basic-auth-username",
    description: "User name for Alertmanager",
  }),
  setting("alertmanager_client.basic_auth_password", "secret", {
    default: "",
    flag: "ruler.alertmanager-client.basic-auth-password",
    description: "Password for Alertmanager",
  }),
  setting("alertmanager_client.type", "string", {
    default: "Bearer",
    flag: "ruler.alertmanager-client.type",
    description: "Scheme of the `Authorization` header",
  }),
  setting("alertmanager_client.credentials", "secret", {
    default: "",
    flag: "ruler.alertmanager-client.credentials",
    description: "Token to send in the `Authorization` header",
  }),
  setting("alertmanager_client.credentials_file", "string", {
    default: "",
    flag: "ruler.alertmanager-client.credentials-file",
    description: "File with the token for the `Authorization` header",
  }),
  setting("for_outage_tolerance", "duration", {
    default: "1h",
    flag: "ruler.for-outage-tolerance",
    description: "Longest ruler outage after which alert state is restored",
  }),
  setting("for_grace_period", "duration", {
    default: "10m",
    flag: "ruler.for-grace-period",
    description:
      "Without saved state, alerts whose `for` is at least this long are restored by querying the past",
  }),
  setting("resend_delay", "duration", {
    default: "1m",
    flag: "ruler.resend-delay",
    description: "Minimum time before a firing alert is sent to Alertmanager again",
  }),
  setting("enable_sharding", "bool", {
    default: "false",
    flag: "ruler.enable-sharding",
    description:
      "Divides rules among rulers through a ring; otherwise each ruler evaluates all. Unless it is set, a cluster with rules in a bucket does so if it has a webhook or no `schema_config`",
  }),
  setting("sharding_strategy", "string", {
    default: "default",
    flag: "ruler.sharding-strategy",
    description: "`default`, or `shuffle-sharding` to apply `ruler_tenant_shard_size`",
  }),
  setting("sharding_algo", "string", {
    default: "by-group",
    flag: "ruler.sharding-algo",
    description: "Unit of sharding: `by-group` or `by-rule`",
  }),
  setting("search_pending_for", "duration", {
    default: "5m",
    flag: "ruler.search-pending-for",
    ignored: UNUSED_BY_RULER,
  }),
  ...under("ring", basicRing("ruler.ring.", "rulers/")),
  setting("ring.num_tokens", "int", {
    default: "128",
    flag: "ruler.ring.num-tokens",
    description:
      "Ring positions per member. Applies to ingesters and rulers; other rings use a fixed number",
  }),
  setting("flush_period", "duration", {
    default: "1m",
    flag: "ruler.flush-period",
    ignored: UNUSED_BY_RULER,
  }),
  setting("enable_api", "bool", {
    default: "true",
    flag: "ruler.enable-api",
    description: "Serves the rules API",
  }),
  setting("enabled_tenants", "string", {
    default: "",
    flag: "ruler.enabled-tenants",
    description: "If set, only these tenants' rules are evaluated",
  }),
  setting("disabled_tenants", "string", {
    default: "",
    flag: "ruler.disabled-tenants",
    description: "Tenants whose rules are not evaluated",
  }),
  setting("query_stats_enabled", "bool", {
    default: "false",
    flag: "ruler.query-stats-enabled",
    description: "Reports the time that rule queries take",
  }),
  setting("disable_rule_group_label", "bool", {
    default: "false",
    flag: "ruler.disable-rule-group-label",
    description: "Omits the `rule_group` label from metrics",
  }),
  setting("wal.dir", "string", {
    default: "ruler-wal",
    flag: "ruler.wal.dir",
    description: "Directory where recorded samples wait for remote write",
  }),
  setting("wal.truncate_frequency", "duration", {
    default: "1h",
    flag: "ruler.wal.truncate-frequency",
    ignored: UNUSED_BY_RULER,
  }),
  setting("wal.min_age", "duration", {
    default: "5m",
    flag: "ruler.wal.min-age",
    ignored: UNUSED_BY_RULER,
  }),
  setting("wal.max_age", "duration", {
    default: "4h",
    flag: "ruler.wal.max-age",
    description: "Age at which unsent samples are dropped",
  }),
  setting("wal.tenant", "string", { default: "", ignored: UNUSED_BY_RULER, undocumented: true }),
  setting("wal.name", "string", { default: "", ignored: UNUSED_BY_RULER, undocumented: true }),
  setting("wal.remotewrite", "free", { ignored: UNUSED_BY_RULER, undocumented: true }),
  setting("wal_cleaner.min_age", "duration", {
    default: "12h",
    flag: "ruler.wal-cleaner.min-age",
    ignored: UNUSED_BY_RULER,
  }),
  setting("wal_cleaner.period", "duration", {
    default: "0s",
    flag: "ruler.wal-cleaner.period",
    ignored: UNUSED_BY_RULER,
  }),
  setting("wal_cleaner.deprecatedperiod", "duration", {
    default: "0s",
    ignored: UNUSED_BY_RULER,
    removedInLoki3: true,
    undocumented: true,
  }),
  setting("remote_write.enabled", "bool", {
    default: "false",
    flag: "ruler.remote-write.enabled",
    description: "Sends the samples of recording rules by Prometheus remote write",
  }),
  setting("remote_write.client", "free", {
    description: "A single receiver; older form of `clients`",
    removedInLoki3: true,
  }),
  setting("remote_write.clients", "free", {
    description: "Receivers by name, each a Prometheus `remote_write` block",
  }),
  setting("remote_write.config_refresh_period", "duration", {
    default: "10s",
    flag: "ruler.remote-write.config-refresh-period",
    ignored: UNUSED_BY_RULER,
  }),
  setting("evaluation.mode", "string", {
    default: "local",
    flag: "ruler.evaluation.mode",
    description: "`local` runs rule queries in the ruler; `remote` sends them to a query frontend",
  }),
  setting("evaluation.max_jitter", "duration", {
    default: "0s",
    flag: "ruler.evaluation.max-jitter",
    description: "Longest delay added before a rule's query, to spread load",
  }),
  setting("evaluation.query_frontend.address", "string", {
    default: "",
    flag: "ruler.evaluation.query-frontend.address",
    description: "gRPC address of the frontend for remote evaluation",
  }),
  ...under(
    "evaluation.query_frontend",
    grpcClient("ruler.evaluation.query-frontend.", UNUSED_BY_RULER),
  ),
  setting("remote_write.add_org_id_header", "bool", {
    default: "true",
    flag: "ruler.remote-write.add-org-id-header",
    description: "Sends the tenant in `X-Scope-OrgID`",
    addedInLoki3: true,
  }),
  setting("storage.local.writable", "bool", {
    default: "false",
    flag: "ruler.storage.local.writable",
    description: "Lets the rules API change the rule files",
    lokitsOnly: true,
  }),
  setting("webhook_url", "secret", {
    default: "",
    flag: "ruler.webhook-url",
    description:
      "URL of a chat service or other webhook, which is called when an alert fires and when it resolves",
    lokitsOnly: true,
  }),
  setting("webhook_format", "string", {
    default: "",
    flag: "ruler.webhook-format",
    description:
      "Body for the webhook: `slack`, `discord`, `ntfy` or `alertmanager`. The last is the default, except for Slack's and Discord's own URLs",
    lokitsOnly: true,
  }),
  setting("webhook_template", "secret", {
    default: "",
    flag: "ruler.webhook-template",
    description: "Go template for the webhook's body, instead of a format",
    lokitsOnly: true,
  }),
  setting("webhook_headers", "free", {
    description: "HTTP headers for the webhook, by name",
    lokitsOnly: true,
  }),
  setting("webhook_repeat_interval", "span", {
    flag: "ruler.webhook-repeat-interval",
    description:
      "How often the webhook is reminded of a firing alert; 0 for never. By default 4h, but never with the format `alertmanager`",
    lokitsOnly: true,
  }),
  setting("max_text_per_tenant", "size", {
    default: "16MB",
    flag: "ruler.max-text-per-tenant",
    description:
      "Characters of labels and annotations that one tenant's rules may hold; a rule that needs more fails; 0 for no limit",
    lokitsOnly: true,
  }),
  setting("max_text", "size", {
    default: "64MB",
    flag: "ruler.max-text",
    description: "Like `max_text_per_tenant`, but for all tenants of this process together",
    lokitsOnly: true,
  }),
  setting("sample_lines", "int", {
    default: "0",
    flag: "ruler.sample-lines",
    description: "Number of recent log lines attached to every alert",
    lokitsOnly: true,
  }),
  setting("page_url", "url", {
    default: "",
    flag: "ruler.page-url",
    description:
      "Public URL of the web UI, for links from alerts to their lines; by default `auth.oidc.ui_url`",
    lokitsOnly: true,
  }),
  setting("allowed_targets", "strings", {
    default: [],
    flag: "ruler.allowed-targets",
    description: "If set, per-tenant overrides may send alerts and samples only to these hosts",
    lokitsOnly: true,
  }),
  setting("evaluation.max_concurrent", "int", {
    default: "8",
    flag: "ruler.evaluation.max-concurrent",
    description: "Maximum number of concurrent rule queries",
    lokitsOnly: true,
  }),
];
