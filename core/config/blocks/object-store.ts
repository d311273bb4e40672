/** `object_store` of Loki 3.x, the store of `use_thanos_objstore`: below `storage_config` and below `common.storage`. */
import { ignored, type KeyDefinition, under } from "../key-definition.ts";

const NO_CLIENT = "use the service's S3 API, configured as s3";
const OWN_POOL = "lokits manages its S3 connection pool itself";
const NOT_NEEDED = "the client detects it or does not need it";

const S3: readonly KeyDefinition[] = [
  ["endpoint", "string", "", ""],
  ["region", "string", "", ""],
  ["bucket_name", "string", "", ""],
  ["secret_access_key", "secret", "", ""],
  ["access_key_id", "string", "", ""],
  ["session_token", "secret", "", ""],
  ["insecure", "bool", "false", ""],
  ["bucket_lookup_type", "string", "auto", ""],
  ["storage_class", "string", "", ""],
  ["max_retries", "int", "10", ""],
  ["sse.type", "string", "", ""],
  ["sse.kms_key_id", "string", "", ""],
  ["sse.kms_encryption_context", "string", "", ""],
  ["http.idle_conn_timeout", "duration", "1m30s", ""],
  ["http.response_header_timeout", "duration", "2m", ""],
  ["http.insecure_skip_verify", "bool", "false", ""],
  ["http.tls_ca_path", "string", "", ""],
  ["http.tls_handshake_timeout", "duration", "10s", "", { ignored: OWN_POOL }],
  ["http.expect_continue_timeout", "duration", "1s", "", { ignored: OWN_POOL }],
  ["http.max_idle_connections", "int", "100", "", { ignored: OWN_POOL }],
  ["http.max_idle_connections_per_host", "int", "100", "", { ignored: OWN_POOL }],
  ["http.max_connections_per_host", "int", "0", "", { ignored: OWN_POOL }],
  ["http.tls_cert_path", "string", "", ""],
  ["http.tls_key_path", "string", "", ""],
  ["http.tls_server_name", "string", "", ""],
  ["list_objects_version", "string", "", "", { ignored: NOT_NEEDED }],
  ["dualstack_enabled", "bool", "true", "", { ignored: NOT_NEEDED }],
  ["native_aws_auth_enabled", "bool", "false", "", { ignored: NOT_NEEDED }],
  ["part_size", "int", "0", "", { ignored: NOT_NEEDED }],
  ["send_content_md5", "bool", "false", "", { ignored: NOT_NEEDED }],
  ["sts_endpoint", "string", "", ""],
  ["trace.enabled", "bool", "false", "", { ignored: "see tracing.otlp_endpoint" }],
];

const FILESYSTEM: readonly KeyDefinition[] = [["dir", "string", "", ""]];

const GCS: readonly KeyDefinition[] = [
  ["bucket_name", "string", "", ""],
  ["service_account", "secret", "", ""],
  ["chunk_buffer_size", "int", "0", "", { ignored: "lokits limits requests in flight itself" }],
  ["max_retries", "int", "10", "", { ignored: "lokits has its own retry policy" }],
];

const AZURE: readonly KeyDefinition[] = [
  ["account_name", "string", "", ""],
  ["account_key", "secret", "", ""],
  ["connection_string", "secret", "", ""],
  ["container_name", "string", "", ""],
  ["endpoint_suffix", "string", "", ""],
  ["max_retries", "int", "20", ""],
  ["user_assigned_id", "string", "", ""],
  ["chunk_delimiter", "string", "-", ""],
];

const ALIBABA: readonly KeyDefinition[] = [
  ["endpoint", "string", "", ""],
  ["bucket", "string", "", ""],
  ["access_key_id", "string", "", ""],
  ["access_key_secret", "secret", "", ""],
];

const BOS: readonly KeyDefinition[] = [
  ["bucket", "string", "", ""],
  ["endpoint", "string", "", ""],
  ["access_key", "string", "", ""],
  ["secret_key", "secret", "", ""],
];

const UNSUPPORTED_STORES = ["swift", "oci", "cos"];

export const OBJECT_STORE = markAddedInLoki3([
  ...under("s3", S3),
  ...under("filesystem", FILESYSTEM),
  ...under("gcs", GCS),
  ...under("azure", AZURE),
  ...under("alibaba", ALIBABA),
  ...under("bos", BOS),
  ["storage_prefix", "string", "", ""],
  ...UNSUPPORTED_STORES.map((name) => ignored(name, NO_CLIENT)),
]);

export const NAMED_OBJECT_STORES = markAddedInLoki3([
  ["named_stores.s3", { map: S3 }, undefined, ""],
  ["named_stores.filesystem", { map: FILESYSTEM }, undefined, ""],
  ["named_stores.gcs", { map: GCS }, undefined, ""],
  ["named_stores.azure", { map: AZURE }, undefined, ""],
  ...UNSUPPORTED_STORES.map((name) => ignored(`named_stores.${name}`, NO_CLIENT)),
]);

function markAddedInLoki3(definitions: readonly KeyDefinition[]): readonly KeyDefinition[] {
  return definitions.map(([key, type, initial, flag, note]) => {
    return [key, type, initial, flag, { ...note, added: true }];
  });
}
