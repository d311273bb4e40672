/** The keys of a ring: its key-value store and this member's identity. */
import { type KeyDefinition, setting, under } from "../key-definition.ts";
import { tls } from "./grpc-client.ts";
import { IPV6_ALWAYS_ON } from "./shared-reasons.ts";

const SINGLE_RING_STORE = "a ring has one store, and Consul and etcd are read once a second";

/** The standard ring block, without a token count. */
export function ring(flagPrefix: string): readonly KeyDefinition[] {
  return [
    ...under("kvstore", kvstore(flagPrefix)),
    setting("heartbeat_period", "duration", "15s", `${flagPrefix}heartbeat-period`, {
      description: "How often this member refreshes its ring entry",
    }),
    setting("heartbeat_timeout", "duration", "1m", `${flagPrefix}heartbeat-timeout`, {
      description: "Age of its last heartbeat at which a member counts as unhealthy",
    }),
    setting("tokens_file_path", "string", "", `${flagPrefix}tokens-file-path`, {
      description: "File that keeps this member's ring tokens across restarts",
    }),
    setting("zone_awareness_enabled", "bool", "false", `${flagPrefix}zone-awareness-enabled`, {
      description: "Places replicas in different zones",
    }),
    setting("instance_id", "string", "", `${flagPrefix}instance-id`, {
      description: "This member's name in the ring; the host name unless set",
    }),
    setting("instance_interface_names", "strings", [], `${flagPrefix}instance-interface-names`, {
      description: "Network interfaces searched for the address to advertise",
    }),
    setting("instance_port", "int", "0", `${flagPrefix}instance-port`, {
      description: "Port advertised to other members; 0 for the gRPC port",
    }),
    setting("instance_addr", "string", "", `${flagPrefix}instance-addr`, {
      description:
        "Address advertised to other members; taken from the network interfaces unless set",
    }),
    setting("instance_availability_zone", "string", "", `${flagPrefix}instance-availability-zone`, {
      description: "This member's zone",
    }),
    setting("instance_enable_ipv6", "bool", "false", `${flagPrefix}instance-enable-ipv6`, {
      ignored: IPV6_ALWAYS_ON,
    }),
  ];
}

/** The instance keys of the distributor and ruler rings, which Loki does not document. */
export function hiddenMember(flagPrefix: string): readonly KeyDefinition[] {
  return [
    setting("instance_id", "string", "", `${flagPrefix}instance-id`, {
      description: "This member's name in the ring; the host name unless set",
      hidden: true,
    }),
    setting("instance_port", "int", "0", `${flagPrefix}instance-port`, {
      description: "Port advertised to other members; 0 for the gRPC port",
      hidden: true,
    }),
    setting("instance_addr", "string", "", `${flagPrefix}instance-addr`, {
      description:
        "Address advertised to other members; taken from the network interfaces unless set",
      hidden: true,
    }),
    setting("instance_enable_ipv6", "bool", "false", `${flagPrefix}instance-enable-ipv6`, {
      ignored: IPV6_ALWAYS_ON,
      hidden: true,
    }),
  ];
}

/** The ingester's flags have a prefix for the store and none for the backends. */
export function kvstore(
  flagPrefix: string,
  prefix = "collectors/",
  backendFlags: string = flagPrefix,
): readonly KeyDefinition[] {
  return [
    setting("store", "string", "consul", `${flagPrefix}store`, {
      description: "Where the ring is kept: `inmemory`, `memberlist`, `consul` or `etcd`",
    }),
    setting("prefix", "string", prefix, `${flagPrefix}prefix`, {
      description: "Prefix of the ring's key in that store",
    }),
    ...under("consul", consul(`${backendFlags}consul.`)),
    ...under("etcd", etcd(`${backendFlags}etcd.`)),
    setting("multi.primary", "string", "", `${backendFlags}multi.primary`, {
      ignored: SINGLE_RING_STORE,
    }),
    setting("multi.secondary", "string", "", `${backendFlags}multi.secondary`, {
      ignored: SINGLE_RING_STORE,
    }),
    setting("multi.mirror_enabled", "bool", "false", `${backendFlags}multi.mirror-enabled`, {
      ignored: SINGLE_RING_STORE,
    }),
    setting("multi.mirror_timeout", "duration", "2s", `${backendFlags}multi.mirror-timeout`, {
      ignored: SINGLE_RING_STORE,
    }),
  ];
}

function consul(flagPrefix: string): readonly KeyDefinition[] {
  return [
    setting("host", "string", "localhost:8500", `${flagPrefix}hostname`, {
      description: "Consul's `host:port`",
    }),
    setting("acl_token", "secret", "", `${flagPrefix}acl-token`, {
      description: "Consul ACL token; empty to take it from Consul's environment variables",
    }),
    setting("http_client_timeout", "duration", "20s", `${flagPrefix}client-timeout`, {
      description: "Timeout of a request to Consul",
    }),
    setting("consistent_reads", "bool", "false", `${flagPrefix}consistent-reads`, {
      description: "Uses Consul's consistent read mode",
    }),
    setting("watch_rate_limit", "float", "1", `${flagPrefix}watch-rate-limit`, {
      ignored: SINGLE_RING_STORE,
    }),
    setting("watch_burst_size", "int", "1", `${flagPrefix}watch-burst-size`, {
      ignored: SINGLE_RING_STORE,
    }),
    setting("cas_retry_delay", "duration", "1s", `${flagPrefix}cas-retry-delay`, {
      ignored: SINGLE_RING_STORE,
    }),
  ];
}

function etcd(flagPrefix: string): readonly KeyDefinition[] {
  return [
    setting("endpoints", "strings", [], `${flagPrefix}endpoints`, {
      description: "Addresses of the etcd servers",
    }),
    setting("dial_timeout", "duration", "10s", `${flagPrefix}dial-timeout`, {
      description: "Timeout of a request to etcd",
    }),
    setting("max_retries", "int", "10", `${flagPrefix}max-retries`, { ignored: SINGLE_RING_STORE }),
    setting("tls_enabled", "bool", "false", `${flagPrefix}tls-enabled`, {
      description: "Connects with TLS",
    }),
    ...tls(flagPrefix, SINGLE_RING_STORE),
    setting("username", "string", "", `${flagPrefix}username`, {
      description: "User name for etcd",
    }),
    setting("password", "secret", "", `${flagPrefix}password`, {
      description: "Password for etcd",
    }),
  ];
}
