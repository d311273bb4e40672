/** Declares the settings of a gRPC client, and the TLS settings that all kinds of client share. */
import {
  ignoreAll,
  type KeyDefinition,
  setting,
  under,
  withFlagPrefix,
} from "../key-definition.ts";

/** `ignoredReason` is reported for the keys of the block that lokits does not implement. */
export function grpcClient(flagPrefix: string, ignoredReason: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(flagPrefix);
  return [
    setting("max_recv_msg_size", "int", {
      default: "104857600",
      flag: `${flagPrefix}grpc-max-recv-msg-size`,
      description: "Largest gRPC response accepted, in bytes",
    }),
    setting("max_send_msg_size", "int", {
      default: "104857600",
      flag: `${flagPrefix}grpc-max-send-msg-size`,
      description: "Largest gRPC request sent, in bytes",
    }),
    flagged("grpc_compression", "string", {
      description: "Compression of gRPC requests, such as `gzip`; empty for none",
    }),
    setting("rate_limit", "float", {
      default: "0",
      flag: `${flagPrefix}grpc-client-rate-limit`,
      ignored: ignoredReason,
    }),
    setting("rate_limit_burst", "int", {
      default: "0",
      flag: `${flagPrefix}grpc-client-rate-limit-burst`,
      ignored: ignoredReason,
    }),
    flagged("backoff_on_ratelimits", "bool", {
      ignored: ignoredReason,
    }),
    ...under("backoff_config", ignoreAll(ignoredReason, backoff(flagPrefix))),
    // The default is 65,535 bytes, the initial flow control window of HTTP/2.
    flagged("initial_stream_window_size", "window", {
      default: "63KiB1023B",
      ignored: ignoredReason,
    }),
    flagged("initial_connection_window_size", "window", {
      default: "63KiB1023B",
      ignored: ignoredReason,
    }),
    setting("use_gzip_compression", "bool", {
      ignored: ignoredReason,
      onlyInReleases: "1.x to 2.2",
    }),
    flagged("tls_enabled", "bool", {
      description: "Connects with TLS",
    }),
    ...tls(flagPrefix, ignoredReason),
    flagged("connect_timeout", "duration", {
      default: "5s",
      ignored: ignoredReason,
    }),
    flagged("connect_backoff_base_delay", "duration", {
      default: "1s",
      ignored: ignoredReason,
    }),
    flagged("connect_backoff_max_delay", "duration", {
      default: "5s",
      ignored: ignoredReason,
    }),
    flagged("cluster_validation.label", "string", {
      ignored: ignoredReason,
      addedInLoki3: true,
    }),
  ];
}

/** `ignoredReason` is reported for the keys of the block that lokits does not implement. */
export function tls(flagPrefix: string, ignoredReason: string): readonly KeyDefinition[] {
  return [
    ...tlsIdentity(flagPrefix),
    setting("tls_cipher_suites", "string", {
      flag: `${flagPrefix}tls-cipher-suites`,
      ignored: ignoredReason,
    }),
    setting("tls_min_version", "string", {
      flag: `${flagPrefix}tls-min-version`,
      ignored: ignoredReason,
    }),
  ];
}

/** The TLS settings with which a client identifies itself and its peer. */
export function tlsIdentity(flagPrefix: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(flagPrefix);
  return [
    flagged("tls_cert_path", "string", {
      description: "PEM file with the certificate presented to the peer",
    }),
    flagged("tls_key_path", "string", {
      description: "PEM file with the private key for `tls_cert_path`",
    }),
    flagged("tls_ca_path", "string", {
      description: "PEM file with the CA certificates used to verify the peer",
    }),
    flagged("tls_server_name", "string", {
      description: "Name expected in the peer's certificate, if not its host name",
    }),
    flagged("tls_insecure_skip_verify", "bool", {
      description: "Accepts any certificate from the peer. Unsafe outside tests",
    }),
  ];
}

/** Loki's usual settings for retries. */
export function backoff(
  flagPrefix: string,
  minPeriod = "100ms",
  maxPeriod = "10s",
): readonly KeyDefinition[] {
  return [
    setting("min_period", "duration", {
      default: minPeriod,
      flag: `${flagPrefix}backoff-min-period`,
    }),
    setting("max_period", "duration", {
      default: maxPeriod,
      flag: `${flagPrefix}backoff-max-period`,
    }),
    setting("max_retries", "int", { default: "10", flag: `${flagPrefix}backoff-retries` }),
  ];
}
