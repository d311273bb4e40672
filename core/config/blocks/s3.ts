/**
 * Declares the settings of an S3 bucket. They appear in `storage_config.aws`, `common.storage.s3`
 * and `ruler.storage.s3`, each time with a different prefix for the command-line flags.
 */
import { type KeyDefinition, setting, withFlagPrefix } from "../key-definition.ts";

export function s3(flagPrefix: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(`${flagPrefix}s3.`);
  return [
    setting("s3", "url", {
      flag: `${flagPrefix}s3.url`,
      description:
        "Credentials, location and bucket as one URL: `s3://key:secret@region-or-host/bucket`",
    }),
    setting("s3forcepathstyle", "bool", {
      flag: `${flagPrefix}s3.force-path-style`,
      description:
        "Puts the bucket in the URL's path instead of its host name, as MinIO usually needs",
    }),
    setting("bucketnames", "string", {
      flag: `${flagPrefix}s3.buckets`,
      description:
        "Name of the bucket, or several separated by commas, over which objects are spread",
    }),
    flagged("endpoint", "string", {
      description: "Address of the storage service, if not the provider's default",
    }),
    flagged("region", "string", {
      description: "Region of the bucket",
    }),
    flagged("access_key_id", "string", {
      description: "Access key ID",
    }),
    flagged("secret_access_key", "secret", {
      description: "Secret of the access key",
    }),
    flagged("session_token", "secret", {
      description: "Session token of temporary credentials",
    }),
    flagged("insecure", "bool", {
      description: "Uses HTTP instead of HTTPS",
    }),
    flagged("sse_encryption", "bool", {
      description: "Older form of `sse.type: SSE-S3`",
      removedInLoki3: true,
    }),
    setting("http_config.timeout", "duration", {
      default: "0s",
      flag: `${flagPrefix}s3.http.timeout`,
      description: "Timeout of one request to the store",
    }),
    setting("http_config.idle_conn_timeout", "duration", {
      default: "1m30s",
      flag: `${flagPrefix}s3.http.idle-conn-timeout`,
      description: "How long an idle connection is kept, where the client supports it",
    }),
    setting("http_config.response_header_timeout", "duration", {
      default: "0s",
      flag: `${flagPrefix}s3.http.response-header-timeout`,
      description: "How long to wait for a response to begin",
    }),
    setting("http_config.insecure_skip_verify", "bool", {
      flag: `${flagPrefix}s3.http.insecure-skip-verify`,
      description: "Accepts any certificate from the peer. Unsafe outside tests",
    }),
    setting("http_config.ca_file", "string", {
      flag: `${flagPrefix}s3.http.ca-file`,
      description: "PEM file with the CA certificates used to verify the store",
    }),
    setting("http_config.cert_file", "string", {
      description: "Client certificate for S3, in PEM",
      lokitsOnly: true,
    }),
    setting("http_config.key_file", "string", {
      description: "Key of the client certificate, in PEM",
      lokitsOnly: true,
    }),
    setting("http_config.server_name", "string", {
      description: "Name that the server's certificate must have, if not the endpoint's host",
      lokitsOnly: true,
    }),
    setting("sts_endpoint", "string", {
      description:
        "URL of the STS service that exchanges a web identity token for credentials; AWS by default",
      lokitsOnly: true,
    }),
    flagged("signature_version", "string", {
      default: "v4",
      description: "Request signature version; leave it at `v4`",
    }),
    flagged("storage_class", "string", {
      default: "STANDARD",
      description: "S3 storage class of new objects",
    }),
    flagged("sse.type", "string", {
      description: "Server-side encryption: `SSE-S3` or `SSE-KMS`",
    }),
    flagged("sse.kms_key_id", "string", {
      description: "KMS key for `SSE-KMS`",
    }),
    flagged("sse.kms_encryption_context", "string", {
      description: "KMS encryption context, as JSON",
    }),
    setting("backoff_config.min_period", "duration", {
      default: "100ms",
      flag: `${flagPrefix}s3.min-backoff`,
      description: "First delay before a failed request is retried",
    }),
    setting("backoff_config.max_period", "duration", {
      default: "3s",
      flag: `${flagPrefix}s3.max-backoff`,
      description: "Longest delay between retries",
    }),
    setting("backoff_config.max_retries", "int", {
      default: "5",
      flag: `${flagPrefix}s3.max-retries`,
      description: "Maximum number of attempts for a request",
    }),
    flagged("chunk_delimiter", "string", {
      description: "Replaces the colons in the names of chunk objects",
      addedInLoki3: true,
    }),
    flagged("disable_dualstack", "bool", {
      ignored: "the endpoint determines the IP version",
      addedInLoki3: true,
    }),
  ];
}
