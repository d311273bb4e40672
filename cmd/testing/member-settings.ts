/** What has to differ between the members of a cluster on one machine: names, addresses, folders. */

export type Settings = Readonly<Record<string, unknown>>;

/** The port is that of HTTP; gRPC and memberlist have the next two. */
export interface Place {
  readonly host: string;
  readonly port: number;
}

interface Machine {
  readonly folder: string;
  readonly roles: readonly string[];
  readonly placeOf: (name: string) => Place;
}

const MESSAGE_BYTES = 8_938_360;
const PERIOD = {
  ...{ from: "2020-01-01", store: "tsdb", object_store: "filesystem", schema: "v13" },
  index: { prefix: "index_", period: "24h" },
};

export function memberSettings(name: string, { folder, roles, placeOf }: Machine): Settings {
  const { host, port } = placeOf(name);
  const data = `${folder}/${name}`;
  /** "" for a role that is not there. */
  const at = (role: string, offset = 1) =>
    roles.includes(role) ? `${placeOf(role).host}:${placeOf(role).port + offset}` : "";
  const url = (role: string) => at(role) && `http://${at(role, 0)}`;
  const scheduler_address = at("query-scheduler");
  const ring = { instance_id: name };
  return {
    target: name.replace(/-\d+$/, ""),
    auth_enabled: false,
    server: {
      ...{ http_listen_address: host, http_listen_port: port },
      ...{ grpc_listen_address: host, grpc_listen_port: port + 1 },
      grpc_server_max_recv_msg_size: MESSAGE_BYTES,
      grpc_server_max_send_msg_size: MESSAGE_BYTES,
    },
    common: {
      ...{ path_prefix: data, instance_addr: host },
      ...{ compactor_address: url("compactor"), compactor_grpc_address: at("backend") },
    },
    memberlist: {
      ...{ bind_addr: [host], bind_port: port + 2, advertise_addr: host, advertise_port: port + 2 },
      join_members: [at(roles[0]!, 2), at(roles[3] ?? roles.at(-1)!, 2)],
    },
    ingester: { lifecycler: { id: name, min_ready_duration: "0s" }, wal: { dir: `${data}/wal` } },
    distributor: { ring },
    compactor: {
      working_directory: `${data}/compactor`,
      retention_enabled: true,
      compactor_ring: ring,
    },
    query_scheduler: { scheduler_ring: ring },
    index_gateway: { ring },
    ruler: { ring, rule_path: `${data}/rules` },
    ingester_client: { grpc_client_config: { grpc_compression: "gzip" } },
    frontend_worker: {
      id: name,
      scheduler_address,
      frontend_address: scheduler_address ? "" : at("query-frontend"),
    },
    frontend: { scheduler_address, address: host, tail_proxy_url: url("querier") },
    gateway: {
      distributor_url: url("distributor"),
      querier_url: url("querier"),
      query_frontend_url: url("query-frontend"),
    },
    schema_config: { configs: [PERIOD] },
    storage_config: {
      filesystem: { directory: `${folder}/store` },
      tsdb_shipper: {
        ...{ active_index_directory: `${data}/index`, cache_location: `${data}/cache` },
        index_gateway_client: { server_address: at("index-gateway") || at("backend") },
      },
    },
    analytics: { reporting_enabled: false },
  };
}

/** Blocks key by key; everything else of `over` replaces what is below. */
export function merged(below: Settings, over: Settings): Settings {
  const isBlock = (value: unknown): value is Settings => value?.constructor === Object;
  const all = { ...below };
  for (const [key, value] of Object.entries(over)) {
    const known = all[key];
    all[key] = isBlock(known) && isBlock(value) ? merged(known, value) : value;
  }
  return all;
}
