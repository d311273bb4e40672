/**
 * Declares the settings of a hash ring, through which the processes of one component find each
 * other: the key-value store that holds the ring, and this process's identity in it.
 */
import { type KeyDefinition, markAll, setting, under, withFlagPrefix } from "../key-definition.ts";
import { tls } from "./grpc-client.ts";
import { IPV6_ALWAYS_ON } from "./shared-reasons.ts";

const SINGLE_RING_STORE = "a ring has one store, and Consul and etcd are read once a second";

/** The standard ring block, without a token count. */
export function ring(flagPrefix: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(flagPrefix);
  return [
    ...under("kvstore", kvstore(flagPrefix)),
    ...heartbeat(flagPrefix, "15s"),
    flagged("tokens_file_path", "string", {
      description: "File that keeps this member's ring tokens across restarts",
    }),
    flagged("zone_awareness_enabled", "bool", {
      description: "Places replicas in different zones",
    }),
    ...instance(flagPrefix),
    interfaceNames(flagPrefix),
    flagged("instance_availability_zone", "string", {
      description: "This member's zone",
    }),
  ];
}

/** The ring of the distributors or the rulers, which has neither zones nor a tokens file. */
export function basicRing(flagPrefix: string, defaultKeyPrefix?: string): readonly KeyDefinition[] {
  return [
    ...under("kvstore", kvstore(flagPrefix, defaultKeyPrefix)),
    ...heartbeat(flagPrefix, "5s"),
    interfaceNames(flagPrefix),
    ...markAll({ undocumented: true }, instance(flagPrefix)),
  ];
}

/** The keys that Loki 3 accepts for a ring with one token per member. */
export function undocumentedRingSizes(replicationFactor: string): readonly KeyDefinition[] {
  return markAll({ addedInLoki3: true, undocumented: true }, [
    setting("num_tokens", "int", {
      default: "1",
      description:
        "Ring positions per member. Applies to ingesters and rulers; other rings use a fixed number",
    }),
    setting("replication_factor", "int", {
      default: replicationFactor,
      description:
        "Number of ring members responsible for each key; for ingesters, the copies of each line",
    }),
  ]);
}

function heartbeat(flagPrefix: string, period: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(flagPrefix);
  return [
    flagged("heartbeat_period", "duration", {
      default: period,
      description: "How often this member refreshes its ring entry",
    }),
    flagged("heartbeat_timeout", "duration", {
      default: "1m",
      description: "Time without a heartbeat after which a member is considered unhealthy",
    }),
  ];
}

function instance(flagPrefix: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(flagPrefix);
  return [
    flagged("instance_id", "string", {
      description: "This member's name in the ring; the host name unless set",
    }),
    flagged("instance_port", "int", {
      default: "0",
      description: "Port advertised to other members; 0 for the gRPC port",
    }),
    flagged("instance_addr", "string", {
      description:
        "Address advertised to other members; taken from the network interfaces unless set",
    }),
    flagged("instance_enable_ipv6", "bool", {
      ignored: IPV6_ALWAYS_ON,
    }),
  ];
}

function interfaceNames(flagPrefix: string): KeyDefinition {
  return setting("instance_interface_names", "strings", {
    flag: `${flagPrefix}instance-interface-names`,
    description: "Network interfaces searched for the address to advertise",
  });
}

/**
 * The settings of a ring's key-value store. `backendFlagPrefix` applies to the Consul, etcd and
 * multi flags. It differs from `flagPrefix` only for the ingester's ring.
 */
export function kvstore(
  flagPrefix: string,
  defaultKeyPrefix = "collectors/",
  backendFlagPrefix: string = flagPrefix,
): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(backendFlagPrefix);
  return [
    setting("store", "string", {
      default: "consul",
      flag: `${flagPrefix}store`,
      description: "Where the ring is kept: `inmemory`, `memberlist`, `consul` or `etcd`",
    }),
    setting("prefix", "string", {
      default: defaultKeyPrefix,
      flag: `${flagPrefix}prefix`,
      description: "Prefix of the ring's key in the key-value store",
    }),
    ...under("consul", consul(`${backendFlagPrefix}consul.`)),
    ...under("etcd", etcd(`${backendFlagPrefix}etcd.`)),
    flagged("multi.primary", "string", {
      ignored: SINGLE_RING_STORE,
    }),
    flagged("multi.secondary", "string", {
      ignored: SINGLE_RING_STORE,
    }),
    flagged("multi.mirror_enabled", "bool", {
      ignored: SINGLE_RING_STORE,
    }),
    flagged("multi.mirror_timeout", "duration", {
      default: "2s",
      ignored: SINGLE_RING_STORE,
    }),
  ];
}

function consul(flagPrefix: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(flagPrefix);
  return [
    setting("host", "string", {
      default: "localhost:8500",
      flag: `${flagPrefix}hostname`,
      description: "Consul's `host:port`",
    }),
    flagged("acl_token", "secret", {
      description: "Consul ACL token; empty to take it from Consul's environment variables",
    }),
    setting("http_client_timeout", "duration", {
      default: "20s",
      flag: `${flagPrefix}client-timeout`,
      description: "Timeout of a request to Consul",
    }),
    flagged("consistent_reads", "bool", {
      description: "Uses Consul's consistent read mode",
    }),
    flagged("watch_rate_limit", "float", {
      default: "1",
      ignored: SINGLE_RING_STORE,
    }),
    flagged("watch_burst_size", "int", {
      default: "1",
      ignored: SINGLE_RING_STORE,
    }),
    flagged("cas_retry_delay", "duration", {
      default: "1s",
      ignored: SINGLE_RING_STORE,
    }),
  ];
}

function etcd(flagPrefix: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(flagPrefix);
  return [
    flagged("endpoints", "strings", {
      description: "Addresses of the etcd servers",
    }),
    flagged("dial_timeout", "duration", {
      default: "10s",
      description: "Timeout of a request to etcd",
    }),
    flagged("max_retries", "int", {
      default: "10",
      ignored: SINGLE_RING_STORE,
    }),
    flagged("tls_enabled", "bool", {
      description: "Connects with TLS",
    }),
    ...tls(flagPrefix, SINGLE_RING_STORE),
    flagged("username", "string", {
      description: "User name for etcd",
    }),
    flagged("password", "secret", {
      description: "Password for etcd",
    }),
  ];
}
