/**
 * Declares the settings of the `server` block: the HTTP and gRPC listeners, their TLS and request
 * limits, and the server's own log. `ignored` gives the reason why a Loki setting has no effect.
 */
import { type KeyDefinition, markAll, setting, under, withFlagPrefix } from "../key-definition.ts";

const flagged = withFlagPrefix("server.");

const GRPC_DEFAULTS = "gRPC connections use the library's defaults";
const NO_REQUEST_DETAILS = "request headers and addresses are not logged or traced";
const NO_CLUSTER_LABEL = "requests carry no cluster label; use auth and cluster_auth";

export const SERVER: readonly KeyDefinition[] = [
  flagged("http_listen_network", "string", {
    default: "tcp",
    ignored: "the listener takes TCP, IPv4 and IPv6",
  }),
  flagged("http_listen_address", "string", {
    description: "Address of the HTTP listener; empty for all interfaces",
  }),
  flagged("http_listen_port", "int", {
    default: "3100",
    description: "HTTP port; 0 picks a free one",
  }),
  setting("http_listen_conn_limit", "int", {
    default: "0",
    flag: "server.http-conn-limit",
    ignored: "connections are not limited; pushes and queries have their own limits",
  }),
  flagged("grpc_listen_network", "string", {
    default: "tcp",
    ignored: GRPC_DEFAULTS,
  }),
  flagged("grpc_listen_address", "string", {
    description: "Address of the gRPC listener between cluster members; empty for all interfaces",
  }),
  flagged("grpc_listen_port", "int", {
    default: "9095",
    description: "gRPC port",
  }),
  setting("grpc_listen_conn_limit", "int", {
    default: "0",
    flag: "server.grpc-conn-limit",
    ignored: GRPC_DEFAULTS,
  }),
  flagged("tls_cipher_suites", "string", {
    description: "Allowed cipher suites by their Go names, separated by commas",
  }),
  flagged("tls_min_version", "string", {
    description: "Oldest TLS version allowed: `VersionTLS12` or `VersionTLS13`",
  }),
  ...under("http_tls_config", listenerTls("server.http-tls-")),
  ...under("grpc_tls_config", listenerTls("server.grpc-tls-")),
  flagged("register_instrumentation", "bool", {
    default: "true",
    ignored: "/metrics is always served; auth.open_paths controls access to it",
  }),
  flagged("graceful_shutdown_timeout", "duration", {
    default: "30s",
    description: "Time allowed for an orderly shutdown",
  }),
  setting("http_server_read_timeout", "duration", {
    default: "30s",
    flag: "server.http-read-timeout",
    description: "Time allowed for receiving a request",
  }),
  setting("http_server_write_timeout", "duration", {
    default: "30s",
    flag: "server.http-write-timeout",
    description: "Timeout for writing a response to a client",
  }),
  setting("http_server_idle_timeout", "duration", {
    default: "2m",
    flag: "server.http-idle-timeout",
    description: "Idle time after which an HTTP connection is closed",
  }),
  setting("grpc_server_max_recv_msg_size", "int", {
    default: "4194304",
    flag: "server.grpc-max-recv-msg-size-bytes",
    description: "Largest gRPC request accepted, in bytes, also after decompression",
  }),
  setting("grpc_server_max_send_msg_size", "int", {
    default: "4194304",
    flag: "server.grpc-max-send-msg-size-bytes",
    description: "Largest gRPC response sent, in bytes",
  }),
  setting("grpc_server_max_concurrent_streams", "int", {
    default: "100",
    flag: "server.grpc-max-concurrent-streams",
    description: "Concurrent calls allowed on one gRPC connection",
  }),
  // This default and the next two are Go's largest duration, which means no limit.
  setting("grpc_server_max_connection_idle", "duration", {
    default: "2562047h47m16.854775807s",
    flag: "server.grpc.keepalive.max-connection-idle",
    ignored: GRPC_DEFAULTS,
  }),
  setting("grpc_server_max_connection_age", "duration", {
    default: "2562047h47m16.854775807s",
    flag: "server.grpc.keepalive.max-connection-age",
    ignored: GRPC_DEFAULTS,
  }),
  setting("grpc_server_max_connection_age_grace", "duration", {
    default: "2562047h47m16.854775807s",
    flag: "server.grpc.keepalive.max-connection-age-grace",
    ignored: GRPC_DEFAULTS,
  }),
  setting("grpc_server_keepalive_time", "duration", {
    default: "2h",
    flag: "server.grpc.keepalive.time",
    ignored: GRPC_DEFAULTS,
  }),
  setting("grpc_server_keepalive_timeout", "duration", {
    default: "20s",
    flag: "server.grpc.keepalive.timeout",
    ignored: GRPC_DEFAULTS,
  }),
  setting("grpc_server_min_time_between_pings", "duration", {
    default: "10s",
    flag: "server.grpc.keepalive.min-time-between-pings",
    ignored: GRPC_DEFAULTS,
  }),
  setting("grpc_server_ping_without_stream_allowed", "bool", {
    default: "true",
    flag: "server.grpc.keepalive.ping-without-stream-allowed",
    ignored: GRPC_DEFAULTS,
  }),
  setting("log_format", "string", {
    default: "logfmt",
    flag: "log.format",
    description: "Format of the server's own log: `logfmt` or `json`",
  }),
  setting("log_level", "string", {
    default: "info",
    flag: "log.level",
    description: "Lowest level logged: `debug`, `info`, `warn` or `error`",
  }),
  flagged("log_source_ips_enabled", "bool", {
    ignored: "client addresses are logged only for failed authentication",
  }),
  flagged("log_source_ips_header", "string", {
    ignored: NO_REQUEST_DETAILS,
  }),
  flagged("log_source_ips_regex", "string", {
    ignored: NO_REQUEST_DETAILS,
  }),
  flagged("log_request_headers", "bool", {
    ignored: "request headers are not logged",
  }),
  flagged("log_request_at_info_level_enabled", "bool", {
    description: "Logs successful requests at `info` instead of `debug`",
  }),
  setting("log_request_exclude_headers_list", "string", {
    flag: "server.log-request-headers-exclude-list",
    ignored: NO_REQUEST_DETAILS,
  }),
  setting("http_path_prefix", "string", {
    flag: "server.path-prefix",
    description: "URL prefix of all routes, such as `/logs`",
  }),
  ...markAll({ addedInLoki3: true }, [
    flagged("grpc_collect_max_streams_by_conn", "bool", {
      default: "true",
      ignored: GRPC_DEFAULTS,
    }),
    flagged("proxy_protocol_enabled", "bool", {
      ignored: "list proxies in server.trusted_proxies",
    }),
    flagged("report_grpc_codes_in_instrumentation_label_enabled", "bool", {
      ignored: "the status labels of gRPC metrics are not configurable",
    }),
    setting("http_server_read_header_timeout", "duration", {
      default: "0s",
      flag: "server.http-read-header-timeout",
      ignored: "server.http_server_read_timeout covers both the headers and the body",
    }),
    flagged("http_log_closed_connections_without_response_enabled", "bool", {
      ignored: NO_REQUEST_DETAILS,
    }),
    setting("grpc_server_num_workers", "int", {
      default: "0",
      flag: "server.grpc.num-workers",
      ignored: GRPC_DEFAULTS,
    }),
    setting("grpc_server_stats_tracking_enabled", "bool", {
      default: "true",
      flag: "server.grpc.stats-tracking-enabled",
      ignored: GRPC_DEFAULTS,
    }),
    setting("grpc_server_recv_buffer_pools_enabled", "bool", {
      flag: "server.grpc.recv-buffer-pools-enabled",
      ignored: GRPC_DEFAULTS,
    }),
    flagged("log_source_ips_full", "bool", {
      ignored: NO_REQUEST_DETAILS,
    }),
    flagged("trace_request_headers", "bool", {
      ignored: NO_REQUEST_DETAILS,
    }),
    setting("trace_request_exclude_headers_list", "string", {
      flag: "server.trace-request-headers-exclude-list",
      ignored: NO_REQUEST_DETAILS,
    }),
    flagged("cluster_validation.label", "string", {
      ignored: NO_CLUSTER_LABEL,
    }),
    flagged("cluster_validation.additional_labels", "string", {
      ignored: NO_CLUSTER_LABEL,
    }),
    flagged("cluster_validation.grpc.enabled", "bool", {
      ignored: GRPC_DEFAULTS,
    }),
    flagged("cluster_validation.grpc.soft_validation", "bool", {
      ignored: GRPC_DEFAULTS,
    }),
    flagged("cluster_validation.http.enabled", "bool", {
      ignored: NO_CLUSTER_LABEL,
    }),
    flagged("cluster_validation.http.soft_validation", "bool", {
      ignored: NO_CLUSTER_LABEL,
    }),
    flagged("cluster_validation.http.excluded_paths", "string", {
      ignored: NO_CLUSTER_LABEL,
    }),
    flagged("cluster_validation.http.excluded_user_agents", "string", {
      ignored: NO_CLUSTER_LABEL,
    }),
    flagged("create_new_traces", "bool", {
      ignored: NO_REQUEST_DETAILS,
    }),
  ]),
  flagged("admin_routes", "string", {
    default: "loopback",
    description:
      "Who may call operator routes such as `/flush`: the same machine (`loopback`), credentials with `admin` for all tenants (`signed-in`), or anyone (`open`)",
    lokitsOnly: true,
  }),
  flagged("trusted_proxies", "strings", {
    description: "Addresses and networks of proxies whose `X-Forwarded-For` is trusted",
    lokitsOnly: true,
  }),
  flagged("allowed_hosts", "strings", {
    description:
      "Names that the `Host` header may have besides local ones. If empty, only a loopback server without authentication checks it",
    lokitsOnly: true,
  }),
  flagged("files_reload_period", "duration", {
    default: "10s",
    description: "How often the files of `http_tls_config` and `auth` are reloaded; 0 for never",
    lokitsOnly: true,
  }),
];

function listenerTls(flagPrefix: string): readonly KeyDefinition[] {
  return [
    setting("cert_file", "string", {
      flag: `${flagPrefix}cert-path`,
      description: "PEM file with the server certificate; turns TLS on",
    }),
    setting("key_file", "string", {
      flag: `${flagPrefix}key-path`,
      description: "PEM file with the certificate's private key",
    }),
    setting("client_auth_type", "string", {
      flag: `${flagPrefix}client-auth`,
      description:
        "Client certificate policy, such as `NoClientCert`, `VerifyClientCertIfGiven` or `RequireAndVerifyClientCert`",
    }),
    setting("client_ca_file", "string", {
      flag: `${flagPrefix}ca-path`,
      description: "PEM file with the CA certificates used to verify client certificates",
    }),
    setting("cert", "string", {
      description: "The server certificate as PEM text, instead of `cert_file`",
      addedInLoki3: true,
    }),
    setting("key", "secret", {
      description: "The private key as PEM text, instead of `key_file`",
      addedInLoki3: true,
    }),
    setting("client_ca", "string", {
      description: "The client CA certificates as PEM text, instead of `client_ca_file`",
      addedInLoki3: true,
    }),
  ];
}
