/** Declares the settings of a gRPC client, and the TLS settings that all kinds of client share. */
import { type KeyDefinition, setting } from "../key-definition.ts";

/** `ignoredReason` is reported for the keys of the block that lokits does not implement. */
export function grpcClient(flagPrefix: string, ignoredReason: string): readonly KeyDefinition[] {
  return [
    setting("max_recv_msg_size", "int", "104857600", `${flagPrefix}grpc-max-recv-msg-size`, {
      description: "Largest gRPC response accepted, in bytes",
    }),
    setting("max_send_msg_size", "int", "104857600", `${flagPrefix}grpc-max-send-msg-size`, {
      description: "Largest gRPC request sent, in bytes",
    }),
    setting("grpc_compression", "string", "", `${flagPrefix}grpc-compression`, {
      description: "Compression of gRPC requests, such as `gzip`; empty for none",
    }),
    setting("rate_limit", "float", "0", `${flagPrefix}grpc-client-rate-limit`, {
      ignored: ignoredReason,
    }),
    setting("rate_limit_burst", "int", "0", `${flagPrefix}grpc-client-rate-limit-burst`, {
      ignored: ignoredReason,
    }),
    setting("backoff_on_ratelimits", "bool", "false", `${flagPrefix}backoff-on-ratelimits`, {
      ignored: ignoredReason,
    }),
    setting("backoff_config.min_period", "duration", "100ms", `${flagPrefix}backoff-min-period`, {
      ignored: ignoredReason,
    }),
    setting("backoff_config.max_period", "duration", "10s", `${flagPrefix}backoff-max-period`, {
      ignored: ignoredReason,
    }),
    setting("backoff_config.max_retries", "int", "10", `${flagPrefix}backoff-retries`, {
      ignored: ignoredReason,
    }),
    setting(
      "initial_stream_window_size",
      "window",
      "63KiB1023B",
      `${flagPrefix}initial-stream-window-size`,
      { ignored: ignoredReason },
    ),
    setting(
      "initial_connection_window_size",
      "window",
      "63KiB1023B",
      `${flagPrefix}initial-connection-window-size`,
      { ignored: ignoredReason },
    ),
    setting("use_gzip_compression", "bool", "false", "", {
      ignored: ignoredReason,
      only: "1.x to 2.2",
    }),
    setting("tls_enabled", "bool", "false", `${flagPrefix}tls-enabled`, {
      description: "Connects with TLS",
    }),
    ...tls(flagPrefix, ignoredReason),
    setting("connect_timeout", "duration", "5s", `${flagPrefix}connect-timeout`, {
      ignored: ignoredReason,
    }),
    setting(
      "connect_backoff_base_delay",
      "duration",
      "1s",
      `${flagPrefix}connect-backoff-base-delay`,
      { ignored: ignoredReason },
    ),
    setting(
      "connect_backoff_max_delay",
      "duration",
      "5s",
      `${flagPrefix}connect-backoff-max-delay`,
      { ignored: ignoredReason },
    ),
    setting("cluster_validation.label", "string", "", `${flagPrefix}cluster-validation.label`, {
      ignored: ignoredReason,
      added: true,
    }),
  ];
}

/** `ignoredReason` is reported for the keys of the block that lokits does not implement. */
export function tls(flagPrefix: string, ignoredReason: string): readonly KeyDefinition[] {
  return [
    setting("tls_cert_path", "string", "", `${flagPrefix}tls-cert-path`, {
      description: "PEM file with the certificate presented to the peer",
    }),
    setting("tls_key_path", "string", "", `${flagPrefix}tls-key-path`, {
      description: "PEM file with that certificate's private key",
    }),
    setting("tls_ca_path", "string", "", `${flagPrefix}tls-ca-path`, {
      description: "PEM file with the authorities that verify the peer",
    }),
    setting("tls_server_name", "string", "", `${flagPrefix}tls-server-name`, {
      description: "Name expected in the peer's certificate, if not its host name",
    }),
    setting("tls_insecure_skip_verify", "bool", "false", `${flagPrefix}tls-insecure-skip-verify`, {
      description: "Accepts any certificate from the peer. Unsafe outside tests",
    }),
    setting("tls_cipher_suites", "string", "", `${flagPrefix}tls-cipher-suites`, {
      ignored: ignoredReason,
    }),
    setting("tls_min_version", "string", "", `${flagPrefix}tls-min-version`, {
      ignored: ignoredReason,
    }),
  ];
}
