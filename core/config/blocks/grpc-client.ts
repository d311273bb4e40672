/** A gRPC client, and the TLS keys of every client. */
import type { KeyDefinition } from "../key-definition.ts";

export function grpcClient(flagPrefix: string): readonly KeyDefinition[] {
  return [
    ["max_recv_msg_size", "int", "104857600", `${flagPrefix}grpc-max-recv-msg-size`],
    ["max_send_msg_size", "int", "104857600", `${flagPrefix}grpc-max-send-msg-size`],
    ["grpc_compression", "string", "", `${flagPrefix}grpc-compression`],
    ["rate_limit", "float", "0", `${flagPrefix}grpc-client-rate-limit`],
    ["rate_limit_burst", "int", "0", `${flagPrefix}grpc-client-rate-limit-burst`],
    ["backoff_on_ratelimits", "bool", "false", `${flagPrefix}backoff-on-ratelimits`],
    ["backoff_config.min_period", "duration", "100ms", `${flagPrefix}backoff-min-period`],
    ["backoff_config.max_period", "duration", "10s", `${flagPrefix}backoff-max-period`],
    ["backoff_config.max_retries", "int", "10", `${flagPrefix}backoff-retries`],
    [
      "initial_stream_window_size",
      "window",
      "63KiB1023B",
      `${flagPrefix}initial-stream-window-size`,
    ],
    [
      "initial_connection_window_size",
      "window",
      "63KiB1023B",
      `${flagPrefix}initial-connection-window-size`,
    ],
    ["use_gzip_compression", "bool", "false", "", { only: "1.x to 2.2" }],
    ["tls_enabled", "bool", "false", `${flagPrefix}tls-enabled`],
    ...tls(flagPrefix),
    ["connect_timeout", "duration", "5s", `${flagPrefix}connect-timeout`],
    ["connect_backoff_base_delay", "duration", "1s", `${flagPrefix}connect-backoff-base-delay`],
    ["connect_backoff_max_delay", "duration", "5s", `${flagPrefix}connect-backoff-max-delay`],
    [
      "cluster_validation.label",
      "string",
      "",
      `${flagPrefix}cluster-validation.label`,
      { added: true },
    ],
  ];
}

export function tls(flagPrefix: string): readonly KeyDefinition[] {
  return [
    ["tls_cert_path", "string", "", `${flagPrefix}tls-cert-path`],
    ["tls_key_path", "string", "", `${flagPrefix}tls-key-path`],
    ["tls_ca_path", "string", "", `${flagPrefix}tls-ca-path`],
    ["tls_server_name", "string", "", `${flagPrefix}tls-server-name`],
    ["tls_insecure_skip_verify", "bool", "false", `${flagPrefix}tls-insecure-skip-verify`],
    ["tls_cipher_suites", "string", "", `${flagPrefix}tls-cipher-suites`],
    ["tls_min_version", "string", "", `${flagPrefix}tls-min-version`],
  ];
}
