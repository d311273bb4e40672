/** `ruler`: recording and alerting rules. */

import { ignored, type KeyDefinition, setting, under } from "../key-definition.ts";
import { azure } from "./azure.ts";
import { gcs } from "./gcs.ts";
import { grpcClient, tls } from "./grpc-client.ts";
import { hiddenMember, kvstore } from "./kvstore.ts";

import { s3 } from "./s3.ts";

const UNUSED_BY_RULER = "the ruler does not use it";

const NO_CLIENT = "rules are read from a folder, S3, GCS or Azure";

export const RULER: readonly KeyDefinition[] = [
  setting("external_url", "url", undefined, "ruler.external.url", {
    description: "Grafana's URL, for the links in alerts",
  }),
  setting("datasource_uid", "string", "", "ruler.datasource-uid", {
    description: "UID of the Grafana data source in those links",
  }),
  setting("external_labels", "free", undefined, "", { description: "Labels added to every alert" }),
  ...under("ruler_client", grpcClient("ruler.client.", UNUSED_BY_RULER)),
  setting("evaluation_interval", "duration", "1m", "ruler.evaluation-interval", {
    description: "Interval of rule groups that set none",
  }),
  setting("poll_interval", "duration", "1m", "ruler.poll-interval", {
    description: "How often rules are reloaded from their storage",
  }),
  setting("storage.type", "string", "", "ruler.storage.type", {
    description: "Where rules are stored: `local`, `s3`, `gcs` or `azure`",
  }),
  ...under("storage.azure", azure("ruler.storage.")),
  ignored("storage.alibabacloud", NO_CLIENT),
  ...under("storage.gcs", gcs("ruler.storage.")),
  ...under("storage.s3", s3("ruler.storage.")),
  ignored("storage.bos", NO_CLIENT),
  ignored("storage.swift", NO_CLIENT),
  ignored("storage.cos", NO_CLIENT),
  setting("storage.local.directory", "string", "", "ruler.storage.local.directory", {
    description: "Directory of rule files, with one subdirectory per tenant",
  }),
  setting("rule_path", "string", "/rules", "ruler.rule-path", { ignored: UNUSED_BY_RULER }),
  setting("alertmanager_url", "string", "", "ruler.alertmanager-url", {
    description: "Alertmanager URLs, separated by commas; each receives every alert",
  }),
  setting("enable_alertmanager_discovery", "bool", "false", "ruler.alertmanager-discovery", {
    description: "Resolves the hosts of those URLs as SRV records",
  }),
  setting(
    "alertmanager_refresh_interval",
    "duration",
    "1m",
    "ruler.alertmanager-refresh-interval",
    { description: "How often Alertmanager names are resolved" },
  ),
  setting("enable_alertmanager_v2", "bool", "false", "ruler.alertmanager-use-v2", {
    description: "Uses Alertmanager's API v2 at once, instead of after v1 answers 410",
    newer: "true",
  }),
  setting("alert_relabel_configs", "free", undefined, "", {
    description: "Prometheus relabeling rules applied to alerts before they are sent",
  }),
  setting("notification_queue_capacity", "int", "10000", "ruler.notification-queue-capacity", {
    description: "Alerts queued per receiver before some are dropped",
  }),
  setting("notification_timeout", "duration", "10s", "ruler.notification-timeout", {
    description: "Timeout of a request to a receiver",
  }),
  ...under("alertmanager_client", tls("ruler.alertmanager-client.", UNUSED_BY_RULER)),
  setting(
    "alertmanager_client.basic_auth_username",
    "string",
    "",
    "ruler.alertmanager-client.basic-auth-username",
    { description: "User name for Alertmanager" },
  ),
  setting(
    "alertmanager_client.basic_auth_password",
    "secret",
    "",
    "ruler.alertmanager-client.basic-auth-password",
    { description: "Password for Alertmanager" },
  ),
  setting("alertmanager_client.type", "string", "Bearer", "ruler.alertmanager-client.type", {
    description: "Scheme of the `Authorization` header",
  }),
  setting(
    "alertmanager_client.credentials",
    "secret",
    "",
    "ruler.alertmanager-client.credentials",
    { description: "Token in that header" },
  ),
  setting(
    "alertmanager_client.credentials_file",
    "string",
    "",
    "ruler.alertmanager-client.credentials-file",
    { description: "File with that token" },
  ),
  setting("for_outage_tolerance", "duration", "1h", "ruler.for-outage-tolerance", {
    description: "Longest ruler outage after which alert state is restored",
  }),
  setting("for_grace_period", "duration", "10m", "ruler.for-grace-period", {
    description:
      "Without saved state, alerts whose `for` is at least this long are restored by querying the past",
  }),
  setting("resend_delay", "duration", "1m", "ruler.resend-delay", {
    description: "Minimum time before a firing alert is sent to Alertmanager again",
  }),
  setting("enable_sharding", "bool", "false", "ruler.enable-sharding", {
    description: "Divides rules among rulers through a ring; otherwise each ruler evaluates all",
  }),
  setting("sharding_strategy", "string", "default", "ruler.sharding-strategy", {
    description: "`default`, or `shuffle-sharding` to apply `ruler_tenant_shard_size`",
  }),
  setting("sharding_algo", "string", "by-group", "ruler.sharding-algo", {
    description: "Unit of sharding: `by-group` or `by-rule`",
  }),
  setting("search_pending_for", "duration", "5m", "ruler.search-pending-for", {
    ignored: UNUSED_BY_RULER,
  }),
  ...under("ring.kvstore", kvstore("ruler.ring.", "rulers/")),
  setting("ring.heartbeat_period", "duration", "5s", "ruler.ring.heartbeat-period", {
    description: "How often this member refreshes its ring entry",
  }),
  setting("ring.heartbeat_timeout", "duration", "1m", "ruler.ring.heartbeat-timeout", {
    description: "Age of its last heartbeat at which a member counts as unhealthy",
  }),
  setting("ring.instance_interface_names", "strings", [], "ruler.ring.instance-interface-names", {
    description: "Network interfaces searched for the address to advertise",
  }),
  setting("ring.num_tokens", "int", "128", "ruler.ring.num-tokens", {
    description:
      "Ring positions per member. Applies to ingesters and rulers; other rings use a fixed number",
  }),
  ...under("ring", hiddenMember("ruler.ring.")),
  setting("flush_period", "duration", "1m", "ruler.flush-period", { ignored: UNUSED_BY_RULER }),
  setting("enable_api", "bool", "true", "ruler.enable-api", {
    description: "Serves the rules API",
  }),
  setting("enabled_tenants", "string", "", "ruler.enabled-tenants", {
    description: "If set, only these tenants' rules are evaluated",
  }),
  setting("disabled_tenants", "string", "", "ruler.disabled-tenants", {
    description: "Tenants whose rules are not evaluated",
  }),
  setting("query_stats_enabled", "bool", "false", "ruler.query-stats-enabled", {
    description: "Reports the time that rule queries take",
  }),
  setting("disable_rule_group_label", "bool", "false", "ruler.disable-rule-group-label", {
    description: "Omits the `rule_group` label from metrics",
  }),
  setting("wal.dir", "string", "ruler-wal", "ruler.wal.dir", {
    description: "Directory where recorded samples wait for remote write",
  }),
  setting("wal.truncate_frequency", "duration", "1h", "ruler.wal.truncate-frequency", {
    ignored: UNUSED_BY_RULER,
  }),
  setting("wal.min_age", "duration", "5m", "ruler.wal.min-age", { ignored: UNUSED_BY_RULER }),
  setting("wal.max_age", "duration", "4h", "ruler.wal.max-age", {
    description: "Age at which unsent samples are dropped",
  }),
  setting("wal.tenant", "string", "", "", { ignored: UNUSED_BY_RULER, hidden: true }),
  setting("wal.name", "string", "", "", { ignored: UNUSED_BY_RULER, hidden: true }),
  setting("wal.remotewrite", "free", undefined, "", { ignored: UNUSED_BY_RULER, hidden: true }),
  setting("wal_cleaner.min_age", "duration", "12h", "ruler.wal-cleaner.min-age", {
    ignored: UNUSED_BY_RULER,
  }),
  setting("wal_cleaner.period", "duration", "0s", "ruler.wal-cleaner.period", {
    ignored: UNUSED_BY_RULER,
  }),
  setting("wal_cleaner.deprecatedperiod", "duration", "0s", "", {
    ignored: UNUSED_BY_RULER,
    removed: true,
    hidden: true,
  }),
  setting("remote_write.enabled", "bool", "false", "ruler.remote-write.enabled", {
    description: "Sends the samples of recording rules by Prometheus remote write",
  }),
  setting("remote_write.client", "free", undefined, "", {
    description: "A single receiver; older form of `clients`",
    removed: true,
  }),
  setting("remote_write.clients", "free", undefined, "", {
    description: "Receivers by name, each a Prometheus `remote_write` block",
  }),
  setting(
    "remote_write.config_refresh_period",
    "duration",
    "10s",
    "ruler.remote-write.config-refresh-period",
    { ignored: UNUSED_BY_RULER },
  ),
  setting("evaluation.mode", "string", "local", "ruler.evaluation.mode", {
    description: "`local` runs rule queries in the ruler; `remote` sends them to a query frontend",
  }),
  setting("evaluation.max_jitter", "duration", "0s", "ruler.evaluation.max-jitter", {
    description: "Longest delay added before a rule's query, to spread load",
  }),
  setting(
    "evaluation.query_frontend.address",
    "string",
    "",
    "ruler.evaluation.query-frontend.address",
    { description: "gRPC address of the frontend for remote evaluation" },
  ),
  ...under(
    "evaluation.query_frontend",
    grpcClient("ruler.evaluation.query-frontend.", UNUSED_BY_RULER),
  ),
  setting(
    "remote_write.add_org_id_header",
    "bool",
    "true",
    "ruler.remote-write.add-org-id-header",
    { description: "Sends the tenant in `X-Scope-OrgID`", added: true },
  ),
  setting("storage.local.writable", "bool", "false", "ruler.storage.local.writable", {
    description: "Lets the rules API change the rule files",
    lokitsOnly: true,
  }),
  setting("webhook_url", "secret", "", "ruler.webhook-url", {
    description:
      "URL that receives Alertmanager's request body when an alert fires and when it resolves",
    lokitsOnly: true,
  }),
  setting("max_text_per_tenant", "size", "16MB", "ruler.max-text-per-tenant", {
    description:
      "Characters of labels and annotations that one tenant's rules may hold; a rule that needs more fails; 0 for no limit",
    lokitsOnly: true,
  }),
  setting("max_text", "size", "64MB", "ruler.max-text", {
    description: "The same for all tenants of this process together",
    lokitsOnly: true,
  }),
  setting("sample_lines", "int", "0", "ruler.sample-lines", {
    description: "Number of recent log lines attached to every alert",
    lokitsOnly: true,
  }),
  setting("page_url", "url", "", "ruler.page-url", {
    description: "Public URL of the web UI, for links from alerts to their lines",
    lokitsOnly: true,
  }),
  setting("allowed_targets", "strings", [], "ruler.allowed-targets", {
    description: "When set, the only hosts that overrides of tenants may send to",
    lokitsOnly: true,
  }),
  setting("evaluation.max_concurrent", "int", "8", "ruler.evaluation.max-concurrent", {
    description: "Concurrent rule queries",
    lokitsOnly: true,
  }),
];
