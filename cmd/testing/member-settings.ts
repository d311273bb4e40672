/**
 * Generates the configuration of each member of a local test cluster: its name, addresses and
 * directories.
 */

export type Settings = Readonly<Record<string, unknown>>;

/** A member's host and HTTP port. gRPC uses `port + 1` and memberlist uses `port + 2`. */
export interface MemberAddress {
  readonly host: string;
  readonly port: number;
}

export interface ClusterLayout {
  readonly folder: string;
  readonly roles: readonly string[];
  readonly getAddress: (name: string) => MemberAddress;
}

const PORT_OFFSETS = { http: 0, grpc: 1, memberlist: 2 };
/** This is the limit in fixtures/config/seed-rendered.yaml. */
const MAX_GRPC_MESSAGE_BYTES = 8_938_360;
const PERIOD = {
  from: "2020-01-01",
  store: "tsdb",
  object_store: "filesystem",
  schema: "v13",
  index: { prefix: "index_", period: "24h" },
};

/**
 * Returns the configuration of the member `name`, such as "ingester-0". All members share one
 * store, and join the gossip cluster through two seed members.
 */
export function memberSettings(
  name: string,
  { folder, roles, getAddress }: ClusterLayout,
): Settings {
  const { host, port } = getAddress(name);
  const dataDir = `${folder}/${name}`;
  /** Returns a role's `host:port`, by default for gRPC, or "" if the cluster has no such role. */
  const address = (role: string, portOffset = PORT_OFFSETS.grpc) =>
    roles.includes(role) ? `${getAddress(role).host}:${getAddress(role).port + portOffset}` : "";
  const url = (role: string) =>
    roles.includes(role) ? `http://${address(role, PORT_OFFSETS.http)}` : "";
  const schedulerAddress = address("query-scheduler");
  const ring = { instance_id: name };
  return {
    target: name.replace(/-\d+$/, ""),
    auth_enabled: false,
    server: {
      http_listen_address: host,
      http_listen_port: port,
      grpc_listen_address: host,
      grpc_listen_port: port + PORT_OFFSETS.grpc,
      grpc_server_max_recv_msg_size: MAX_GRPC_MESSAGE_BYTES,
      grpc_server_max_send_msg_size: MAX_GRPC_MESSAGE_BYTES,
    },
    common: {
      path_prefix: dataDir,
      instance_addr: host,
      compactor_address: url("compactor"),
      compactor_grpc_address: address("backend"),
    },
    memberlist: {
      bind_addr: [host],
      bind_port: port + PORT_OFFSETS.memberlist,
      advertise_addr: host,
      advertise_port: port + PORT_OFFSETS.memberlist,
      join_members: [
        address(roles[0]!, PORT_OFFSETS.memberlist),
        // The second seed is the fourth member, or the last one in a smaller cluster.
        address(roles[3] ?? roles.at(-1)!, PORT_OFFSETS.memberlist),
      ],
    },
    ingester: {
      lifecycler: { id: name, min_ready_duration: "0s" },
      wal: { dir: `${dataDir}/wal` },
    },
    distributor: { ring },
    compactor: {
      working_directory: `${dataDir}/compactor`,
      retention_enabled: true,
      compactor_ring: ring,
    },
    query_scheduler: { scheduler_ring: ring },
    index_gateway: { ring },
    ruler: { ring, rule_path: `${dataDir}/rules` },
    ingester_client: { grpc_client_config: { grpc_compression: "gzip" } },
    frontend_worker: {
      id: name,
      scheduler_address: schedulerAddress,
      frontend_address: schedulerAddress ? "" : address("query-frontend"),
    },
    frontend: {
      scheduler_address: schedulerAddress,
      address: host,
      tail_proxy_url: url("querier"),
    },
    gateway: {
      distributor_url: url("distributor"),
      querier_url: url("querier"),
      query_frontend_url: url("query-frontend"),
    },
    schema_config: { configs: [PERIOD] },
    storage_config: {
      filesystem: { directory: `${folder}/store` },
      tsdb_shipper: {
        active_index_directory: `${dataDir}/index`,
        cache_location: `${dataDir}/cache`,
        index_gateway_client: { server_address: address("index-gateway") || address("backend") },
      },
    },
    analytics: { reporting_enabled: false },
  };
}

/** Merges objects recursively; any other value of `overrides` replaces that of `base`. */
export function mergeSettings(base: Settings, overrides: Settings): Settings {
  const isBlock = (value: unknown): value is Settings => value?.constructor === Object;
  const merged = { ...base };
  for (const [key, value] of Object.entries(overrides)) {
    const existing = merged[key];
    merged[key] = isBlock(existing) && isBlock(value) ? mergeSettings(existing, value) : value;
  }
  return merged;
}
