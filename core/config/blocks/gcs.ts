/**
 * Declares the settings of a Google Cloud Storage bucket. They appear in `storage_config`,
 * `common.storage` and `ruler.storage`, each time with a different prefix for the flags.
 */
import { type KeyDefinition, setting, withFlagPrefix } from "../key-definition.ts";

const OWN_CLIENT = "lokits uses HTTP/1.1 and its own retry policy";

export function gcs(flagPrefix: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(`${flagPrefix}gcs.`);
  return [
    setting("bucket_name", "string", {
      flag: `${flagPrefix}gcs.bucketname`,
      description: "Name of the bucket",
    }),
    flagged("endpoint", "string", {
      description: "Address of the storage service, if not the provider's default",
      addedInLoki3: true,
    }),
    flagged("service_account", "secret", {
      description:
        "Content of a service account's JSON key; empty for application default credentials",
    }),
    flagged("chunk_buffer_size", "int", {
      default: "0",
      ignored: OWN_CLIENT,
    }),
    flagged("request_timeout", "duration", {
      default: "0s",
      description: "Timeout of one request to the store",
    }),
    flagged("enable_opencensus", "bool", {
      default: "true",
      ignored: "see tracing.otlp_endpoint",
    }),
    flagged("enable_http2", "bool", {
      default: "true",
      ignored: OWN_CLIENT,
    }),
    flagged("enable_retries", "bool", {
      default: "true",
      addedInLoki3: true,
      ignored: OWN_CLIENT,
    }),
  ];
}
