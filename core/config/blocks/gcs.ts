/** A bucket of Google Cloud Storage: `storage_config.gcs`, `common.storage.gcs`. */
import type { KeyDefinition } from "../key-definition.ts";

const OWN_CLIENT = "lokits uses HTTP/1.1 and its own retry policy";

export function gcs(flagPrefix: string): readonly KeyDefinition[] {
  return [
    ["bucket_name", "string", "", `${flagPrefix}gcs.bucketname`],
    ["endpoint", "string", "", `${flagPrefix}gcs.endpoint`, { added: true }],
    ["service_account", "secret", "", `${flagPrefix}gcs.service-account`],
    [
      "chunk_buffer_size",
      "int",
      "0",
      `${flagPrefix}gcs.chunk-buffer-size`,
      { ignored: OWN_CLIENT },
    ],
    ["request_timeout", "duration", "0s", `${flagPrefix}gcs.request-timeout`],
    [
      "enable_opencensus",
      "bool",
      "true",
      `${flagPrefix}gcs.enable-opencensus`,
      { ignored: "see tracing.otlp_endpoint" },
    ],
    ["enable_http2", "bool", "true", `${flagPrefix}gcs.enable-http2`, { ignored: OWN_CLIENT }],
    [
      "enable_retries",
      "bool",
      "true",
      `${flagPrefix}gcs.enable-retries`,
      { added: true, ignored: OWN_CLIENT },
    ],
  ];
}
