/** The keys of a ring: its key-value store and this member's identity. */
import { type KeyDefinition, under } from "../key-definition.ts";
import { tls } from "./grpc-client.ts";

/** The standard ring block, without a token count. */
export function ring(flagPrefix: string): readonly KeyDefinition[] {
  return [
    ...under("kvstore", kvstore(flagPrefix)),
    ["heartbeat_period", "duration", "15s", `${flagPrefix}heartbeat-period`],
    ["heartbeat_timeout", "duration", "1m", `${flagPrefix}heartbeat-timeout`],
    ["tokens_file_path", "string", "", `${flagPrefix}tokens-file-path`],
    ["zone_awareness_enabled", "bool", "false", `${flagPrefix}zone-awareness-enabled`],
    ["instance_id", "string", "", `${flagPrefix}instance-id`],
    ["instance_interface_names", "strings", [], `${flagPrefix}instance-interface-names`],
    ["instance_port", "int", "0", `${flagPrefix}instance-port`],
    ["instance_addr", "string", "", `${flagPrefix}instance-addr`],
    ["instance_availability_zone", "string", "", `${flagPrefix}instance-availability-zone`],
    ["instance_enable_ipv6", "bool", "false", `${flagPrefix}instance-enable-ipv6`],
  ];
}

/** The instance keys of the distributor and ruler rings, which Loki does not document. */
export function hiddenMember(flagPrefix: string): readonly KeyDefinition[] {
  return [
    ["instance_id", "string", "", `${flagPrefix}instance-id`, { hidden: true }],
    ["instance_port", "int", "0", `${flagPrefix}instance-port`, { hidden: true }],
    ["instance_addr", "string", "", `${flagPrefix}instance-addr`, { hidden: true }],
    [
      "instance_enable_ipv6",
      "bool",
      "false",
      `${flagPrefix}instance-enable-ipv6`,
      { hidden: true },
    ],
  ];
}

/** The ingester's flags have a prefix for the store and none for the backends. */
export function kvstore(
  flagPrefix: string,
  prefix = "collectors/",
  backendFlags: string = flagPrefix,
): readonly KeyDefinition[] {
  return [
    ["store", "string", "consul", `${flagPrefix}store`],
    ["prefix", "string", prefix, `${flagPrefix}prefix`],
    ...under("consul", consul(`${backendFlags}consul.`)),
    ...under("etcd", etcd(`${backendFlags}etcd.`)),
    ["multi.primary", "string", "", `${backendFlags}multi.primary`],
    ["multi.secondary", "string", "", `${backendFlags}multi.secondary`],
    ["multi.mirror_enabled", "bool", "false", `${backendFlags}multi.mirror-enabled`],
    ["multi.mirror_timeout", "duration", "2s", `${backendFlags}multi.mirror-timeout`],
  ];
}

function consul(flagPrefix: string): readonly KeyDefinition[] {
  return [
    ["host", "string", "localhost:8500", `${flagPrefix}hostname`],
    ["acl_token", "secret", "", `${flagPrefix}acl-token`],
    ["http_client_timeout", "duration", "20s", `${flagPrefix}client-timeout`],
    ["consistent_reads", "bool", "false", `${flagPrefix}consistent-reads`],
    ["watch_rate_limit", "float", "1", `${flagPrefix}watch-rate-limit`],
    ["watch_burst_size", "int", "1", `${flagPrefix}watch-burst-size`],
    ["cas_retry_delay", "duration", "1s", `${flagPrefix}cas-retry-delay`],
  ];
}

function etcd(flagPrefix: string): readonly KeyDefinition[] {
  return [
    ["endpoints", "strings", [], `${flagPrefix}endpoints`],
    ["dial_timeout", "duration", "10s", `${flagPrefix}dial-timeout`],
    ["max_retries", "int", "10", `${flagPrefix}max-retries`],
    ["tls_enabled", "bool", "false", `${flagPrefix}tls-enabled`],
    ...tls(flagPrefix),
    ["username", "string", "", `${flagPrefix}username`],
    ["password", "secret", "", `${flagPrefix}password`],
  ];
}
