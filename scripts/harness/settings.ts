/** The configuration of a measured server. Loki accepts it too. */
import type { Settings } from "../../cmd/testing/member-settings.ts";

export const HOST = "127.0.0.1";

export interface Storage {
  /** Holds the log, the WAL and, without S3, `bucket/`. */
  readonly folder: string;
  readonly s3Url?: string | undefined;
}

/** The client settings for the S3 stand-in. */
export function s3Settings(url: string): Settings {
  return {
    endpoint: url,
    bucketnames: "logs",
    region: "us-east-1",
    access_key_id: "test",
    secret_access_key: "test",
    s3forcepathstyle: true,
    insecure: true,
  };
}

/** Returns a mostly default configuration, with limits lifted. */
export function baseSettings({ folder, s3Url }: Storage, port: number): Settings {
  const filesystem = { chunks_directory: `${folder}/bucket`, rules_directory: `${folder}/rules` };
  return {
    auth_enabled: false,
    analytics: { reporting_enabled: false },
    server: {
      http_listen_address: HOST,
      http_listen_port: port,
      grpc_listen_address: HOST,
      grpc_listen_port: port + 1,
      log_level: "warn",
      http_server_write_timeout: "5m",
      grpc_server_max_recv_msg_size: 1e8,
      grpc_server_max_send_msg_size: 1e8,
    },
    common: {
      instance_addr: HOST,
      path_prefix: folder,
      replication_factor: 1,
      ring: { kvstore: { store: "inmemory" } },
      storage: s3Url ? { s3: s3Settings(s3Url) } : { filesystem },
    },
    ingester: {
      wal: { dir: `${folder}/wal` },
      lifecycler: { min_ready_duration: "0s" },
    },
    schema_config: {
      configs: [
        {
          from: "2020-01-01",
          store: "tsdb",
          object_store: s3Url ? "s3" : "filesystem",
          schema: "v13",
          index: { prefix: "index_", period: "24h" },
        },
      ],
    },
    limits_config: {
      reject_old_samples: false,
      max_query_length: 0,
      query_timeout: "4m",
      max_query_series: 100_000,
      max_global_streams_per_user: 0,
      ingestion_rate_mb: 1000,
      ingestion_burst_size_mb: 1000,
      per_stream_rate_limit: "1GB",
      per_stream_rate_limit_burst: "1GB",
      allow_structured_metadata: true,
      shard_streams: { enabled: false },
    },
  };
}
