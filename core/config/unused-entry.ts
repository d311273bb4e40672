/** An entry of unused-blocks.ts, and the lists of keys that several entries are made of. */

export interface UnusedBlock {
  /** Each path covers a key or a whole block. A trailing `*` matches by prefix. */
  readonly paths: readonly string[];
  /** Keys below these do have an effect. */
  readonly except?: readonly string[];
  readonly why: string;
}

/** The keys of gRPC clients and caches that do have an effect. */
export const TLS_KEYS = [
  ...["tls_enabled", "tls_ca_path", "tls_cert_path", "tls_key_path", "tls_server_name"],
  "tls_insecure_skip_verify",
];
export const CLIENT_KEYS = [
  "max_recv_msg_size",
  "max_send_msg_size",
  "grpc_compression",
  ...TLS_KEYS,
];
export const MEMCACHED_KEYS = [
  "default_validity",
  ...["memcached.batch_size", "memcached.expiration"],
  ...[
    "addresses",
    "host",
    "service",
    "timeout",
    "max_item_size",
    "update_interval",
    ...TLS_KEYS,
  ].map((key) => `memcached_client.${key}`),
  ...["consecutive_failures", "timeout"].map((key) => `memcached_client.circuit_breaker_${key}`),
];

export const SHIPPERS = ["storage_config.tsdb_shipper", "storage_config.boltdb_shipper"];
