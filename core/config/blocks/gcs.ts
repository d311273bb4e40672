/** A bucket of Google Cloud Storage: `storage_config.gcs`, `common.storage.gcs`. */
import { type KeyDefinition, setting } from "../key-definition.ts";

const OWN_CLIENT = "lokits uses HTTP/1.1 and its own retry policy";

export function gcs(flagPrefix: string): readonly KeyDefinition[] {
  return [
    setting("bucket_name", "string", "", `${flagPrefix}gcs.bucketname`, {
      description: "Name of the bucket",
    }),
    setting("endpoint", "string", "", `${flagPrefix}gcs.endpoint`, {
      description: "Address of the storage service, if not the provider's default",
      added: true,
    }),
    setting("service_account", "secret", "", `${flagPrefix}gcs.service-account`, {
      description:
        "Content of a service account's JSON key; empty for application default credentials",
    }),
    setting("chunk_buffer_size", "int", "0", `${flagPrefix}gcs.chunk-buffer-size`, {
      ignored: OWN_CLIENT,
    }),
    setting("request_timeout", "duration", "0s", `${flagPrefix}gcs.request-timeout`, {
      description: "Timeout of one request to the store",
    }),
    setting("enable_opencensus", "bool", "true", `${flagPrefix}gcs.enable-opencensus`, {
      ignored: "see tracing.otlp_endpoint",
    }),
    setting("enable_http2", "bool", "true", `${flagPrefix}gcs.enable-http2`, {
      ignored: OWN_CLIENT,
    }),
    setting("enable_retries", "bool", "true", `${flagPrefix}gcs.enable-retries`, {
      added: true,
      ignored: OWN_CLIENT,
    }),
  ];
}
