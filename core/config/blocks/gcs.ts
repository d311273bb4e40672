/**
 * Declares the settings of a Google Cloud Storage bucket. They appear in `storage_config`,
 * `common.storage` and `ruler.storage`, each time with a different prefix for the flags.
 */
import { type KeyDefinition, setting } from "../key-definition.ts";

const OWN_CLIENT = "lokits uses HTTP/1.1 and its own retry policy";

export function gcs(flagPrefix: string): readonly KeyDefinition[] {
  return [
    setting("bucket_name", "string", {
      default: "",
      flag: `${flagPrefix}gcs.bucketname`,
      description: "Name of the bucket",
    }),
    setting("endpoint", "string", {
      default: "",
      flag: `${flagPrefix}gcs.endpoint`,
      description: "Address of the storage service, if not the provider's default",
      addedInLoki3: true,
    }),
    setting("service_account", "secret", {
      default: "",
      flag: `${flagPrefix}gcs.service-account`,
      description:
        "Content of a service account's JSON key; empty for application default credentials",
    }),
    setting("chunk_buffer_size", "int", {
      default: "0",
      flag: `${flagPrefix}gcs.chunk-buffer-size`,
      ignored: OWN_CLIENT,
    }),
    setting("request_timeout", "duration", {
      default: "0s",
      flag: `${flagPrefix}gcs.request-timeout`,
      description: "Timeout of one request to the store",
    }),
    setting("enable_opencensus", "bool", {
      default: "true",
      flag: `${flagPrefix}gcs.enable-opencensus`,
      ignored: "see tracing.otlp_endpoint",
    }),
    setting("enable_http2", "bool", {
      default: "true",
      flag: `${flagPrefix}gcs.enable-http2`,
      ignored: OWN_CLIENT,
    }),
    setting("enable_retries", "bool", {
      default: "true",
      flag: `${flagPrefix}gcs.enable-retries`,
      addedInLoki3: true,
      ignored: OWN_CLIENT,
    }),
  ];
}
