/**
 * Defines the keys of an entry in promtail's `scrape_configs`. Each row is [YAML path, type,
 * default, command-line flag]. The type "free" accepts any YAML.
 */
import { type KeyDefinition, under } from "../../config/key-definition.ts";
import { HTTP_CLIENT, serverKeys, TLS } from "./http-keys.ts";

const RELABEL: readonly KeyDefinition[] = [
  ["source_labels", "strings", undefined, ""],
  ["separator", "string", undefined, ""],
  ["regex", "string", undefined, ""],
  ["modulus", "int", undefined, ""],
  ["target_label", "string", undefined, ""],
  ["replacement", "string", undefined, ""],
  ["action", "string", undefined, ""],
];

const STATIC: readonly KeyDefinition[] = [
  ["targets", "strings", undefined, ""],
  ["labels", "free", undefined, ""],
];

const KUBERNETES: readonly KeyDefinition[] = [
  ["api_server", "string", "", ""],
  ["role", "string", "", ""],
  ["kubeconfig_file", "string", "", ""],
  ...HTTP_CLIENT,
  ["namespaces.own_namespace", "bool", "false", ""],
  ["namespaces.names", "strings", undefined, ""],
  [
    "selectors",
    {
      list: [
        ["role", "string", "", ""],
        ["label", "string", "", ""],
        ["field", "string", "", ""],
      ],
    },
    undefined,
    "",
  ],
  ["attach_metadata.node", "bool", "false", ""],
];

const DOCKER: readonly KeyDefinition[] = [
  ["host", "string", "unix:///var/run/docker.sock", ""],
  ["port", "int", "80", ""],
  [
    "filters",
    {
      list: [
        ["name", "string", "", ""],
        ["values", "strings", undefined, ""],
      ],
    },
    undefined,
    "",
  ],
  ["match_first_network", "bool", undefined, ""],
  ["host_networking_host", "string", "localhost", ""],
  ["refresh_interval", "span", "60s", ""],
  ...HTTP_CLIENT,
];

const FILE_SD: readonly KeyDefinition[] = [
  ["files", "strings", undefined, ""],
  ["refresh_interval", "span", "5m", ""],
];

const JOURNAL: readonly KeyDefinition[] = [
  ["max_age", "string", "7h", ""],
  ["json", "bool", "false", ""],
  ["labels", "free", undefined, ""],
  ["path", "string", "", ""],
  ["matches", "string", "", ""],
];

const SYSLOG: readonly KeyDefinition[] = [
  ["listen_address", "string", "", ""],
  ["listen_protocol", "string", "tcp", ""],
  ["idle_timeout", "duration", "120s", ""],
  ["label_structured_data", "bool", "false", ""],
  ["labels", "free", undefined, ""],
  ["use_incoming_timestamp", "bool", "false", ""],
  ["use_rfc5424_message", "bool", "false", ""],
  ["syslog_format", "string", "", ""],
  ["max_message_length", "int", "0", ""],
  ...under("tls_config", TLS),
];

const PUSH: readonly KeyDefinition[] = [
  ...under("server", serverKeys("3100")),
  ["labels", "free", undefined, ""],
  ["use_incoming_timestamp", "bool", "false", ""],
];

/** Promtail sources that lokits does not implement. Using one is an error that names the source. */
export const UNSUPPORTED_SOURCES: readonly string[] = [
  "gcplog",
  "kafka",
  "azure_event_hubs",
  "gelf",
  "cloudflare",
  "heroku_drain",
  "windows_events",
  "consul_sd_configs",
  "consulagent_sd_configs",
  "dns_sd_configs",
  "ec2_sd_configs",
  "gce_sd_configs",
  "azure_sd_configs",
  "openstack_sd_configs",
  "digitalocean_sd_configs",
  "dockerswarm_sd_configs",
  "marathon_sd_configs",
  "serverset_sd_configs",
  "nerve_sd_configs",
  "triton_sd_configs",
];

export const SCRAPE: readonly KeyDefinition[] = [
  ["job_name", "string", "", ""],
  ["pipeline_stages", "free", undefined, ""],
  ["relabel_configs", { list: RELABEL }, undefined, ""],
  ["static_configs", { list: STATIC }, undefined, ""],
  ["file_sd_configs", { list: FILE_SD }, undefined, ""],
  ["kubernetes_sd_configs", { list: KUBERNETES }, undefined, ""],
  ["docker_sd_configs", { list: DOCKER }, undefined, ""],
  ...under("journal", JOURNAL),
  ...under("syslog", SYSLOG),
  ...under("loki_push_api", PUSH),
  ["encoding", "string", "", ""],
  ["decompression.enabled", "bool", "false", ""],
  ["decompression.initial_delay", "duration", "0s", ""],
  ["decompression.format", "string", "", ""],
  ...UNSUPPORTED_SOURCES.map((name): KeyDefinition => [name, "free", undefined, ""]),
];
