/** An S3 bucket: `storage_config.aws`, `common.storage.s3`, `ruler.storage.s3`. */
import type { KeyDefinition } from "../key-definition.ts";

export function s3(flagPrefix: string): readonly KeyDefinition[] {
  return [
    ["s3", "url", undefined, `${flagPrefix}s3.url`],
    ["s3forcepathstyle", "bool", "false", `${flagPrefix}s3.force-path-style`],
    ["bucketnames", "string", "", `${flagPrefix}s3.buckets`],
    ["endpoint", "string", "", `${flagPrefix}s3.endpoint`],
    ["region", "string", "", `${flagPrefix}s3.region`],
    ["access_key_id", "string", "", `${flagPrefix}s3.access-key-id`],
    ["secret_access_key", "secret", "", `${flagPrefix}s3.secret-access-key`],
    ["session_token", "secret", "", `${flagPrefix}s3.session-token`],
    ["insecure", "bool", "false", `${flagPrefix}s3.insecure`],
    ["sse_encryption", "bool", "false", `${flagPrefix}s3.sse-encryption`, { removed: true }],
    ["http_config.timeout", "duration", "0s", `${flagPrefix}s3.http.timeout`],
    [
      "http_config.idle_conn_timeout",
      "duration",
      "1m30s",
      `${flagPrefix}s3.http.idle-conn-timeout`,
    ],
    [
      "http_config.response_header_timeout",
      "duration",
      "0s",
      `${flagPrefix}s3.http.response-header-timeout`,
    ],
    [
      "http_config.insecure_skip_verify",
      "bool",
      "false",
      `${flagPrefix}s3.http.insecure-skip-verify`,
    ],
    ["http_config.ca_file", "string", "", `${flagPrefix}s3.http.ca-file`],
    ["http_config.cert_file", "string", "", "", { ours: "Client certificate for S3, in PEM." }],
    ["http_config.key_file", "string", "", "", { ours: "Key of the client certificate, in PEM." }],
    [
      "http_config.server_name",
      "string",
      "",
      "",
      { ours: "Name that the server's certificate must have, if not the endpoint's host." },
    ],
    [
      "sts_endpoint",
      "string",
      "",
      "",
      { ours: "STS service that exchanges a web identity for keys, if not that of AWS." },
    ],
    ["signature_version", "string", "v4", `${flagPrefix}s3.signature-version`],
    ["storage_class", "string", "STANDARD", `${flagPrefix}s3.storage-class`],
    ["sse.type", "string", "", `${flagPrefix}s3.sse.type`],
    ["sse.kms_key_id", "string", "", `${flagPrefix}s3.sse.kms-key-id`],
    ["sse.kms_encryption_context", "string", "", `${flagPrefix}s3.sse.kms-encryption-context`],
    ["backoff_config.min_period", "duration", "100ms", `${flagPrefix}s3.min-backoff`],
    ["backoff_config.max_period", "duration", "3s", `${flagPrefix}s3.max-backoff`],
    ["backoff_config.max_retries", "int", "5", `${flagPrefix}s3.max-retries`],
    ["chunk_delimiter", "string", "", `${flagPrefix}s3.chunk-delimiter`, { added: true }],
    ["disable_dualstack", "bool", "false", `${flagPrefix}s3.disable-dualstack`, { added: true }],
  ];
}
