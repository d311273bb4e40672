/**
 * The Thanos-style `object_store` block of Loki 3.x, which applies if `use_thanos_objstore` is on.
 * It occurs in both `storage_config` and `common.storage`.
 */
import { ignored, type KeyDefinition, markAll, setting, under } from "../key-definition.ts";

const UNSUPPORTED_PROVIDER = "use the service's S3 API, configured as s3";
const OWN_POOL = "lokits manages its S3 connection pool itself";
const NOT_NEEDED = "the client detects it or does not need it";

const S3: readonly KeyDefinition[] = [
  setting("endpoint", "string", {
    description: "Address of the storage service, if not the provider's default",
  }),
  setting("region", "string", { description: "Region of the bucket" }),
  setting("bucket_name", "string", { description: "Name of the bucket" }),
  setting("secret_access_key", "secret", { description: "Secret of the access key" }),
  setting("access_key_id", "string", { description: "Access key ID" }),
  setting("session_token", "secret", {
    description: "Session token of temporary credentials",
  }),
  setting("insecure", "bool", { description: "Uses HTTP instead of HTTPS" }),
  setting("bucket_lookup_type", "string", {
    default: "auto",
    description: "How URLs name the bucket: `auto`, `path` or `virtual-hosted`",
  }),
  setting("storage_class", "string", {
    description: "S3 storage class of new objects",
  }),
  setting("max_retries", "int", {
    default: "10",
    description: "Maximum number of attempts for a request",
  }),
  setting("sse.type", "string", {
    description: "Server-side encryption: `SSE-S3` or `SSE-KMS`",
  }),
  setting("sse.kms_key_id", "string", { description: "KMS key for `SSE-KMS`" }),
  setting("sse.kms_encryption_context", "string", {
    description: "KMS encryption context, as JSON",
  }),
  setting("http.idle_conn_timeout", "duration", {
    default: "1m30s",
    description: "How long an idle connection is kept, where the client supports it",
  }),
  setting("http.response_header_timeout", "duration", {
    default: "2m",
    description: "How long to wait for a response to begin",
  }),
  setting("http.insecure_skip_verify", "bool", {
    description: "Accepts any certificate from the peer. Unsafe outside tests",
  }),
  setting("http.tls_ca_path", "string", {
    description: "PEM file with the CA certificates used to verify the peer",
  }),
  setting("http.tls_handshake_timeout", "duration", { default: "10s", ignored: OWN_POOL }),
  setting("http.expect_continue_timeout", "duration", { default: "1s", ignored: OWN_POOL }),
  setting("http.max_idle_connections", "int", { default: "100", ignored: OWN_POOL }),
  setting("http.max_idle_connections_per_host", "int", { default: "100", ignored: OWN_POOL }),
  setting("http.max_connections_per_host", "int", { default: "0", ignored: OWN_POOL }),
  setting("http.tls_cert_path", "string", {
    description: "PEM file with the certificate presented to the peer",
  }),
  setting("http.tls_key_path", "string", {
    description: "PEM file with the private key for `tls_cert_path`",
  }),
  setting("http.tls_server_name", "string", {
    description: "Name expected in the peer's certificate, if not its host name",
  }),
  setting("list_objects_version", "string", { ignored: NOT_NEEDED }),
  setting("dualstack_enabled", "bool", { default: "true", ignored: NOT_NEEDED }),
  setting("native_aws_auth_enabled", "bool", { ignored: NOT_NEEDED }),
  setting("part_size", "int", { default: "0", ignored: NOT_NEEDED }),
  setting("send_content_md5", "bool", { ignored: NOT_NEEDED }),
  setting("sts_endpoint", "string", {
    description:
      "URL of the STS service that exchanges a web identity token for credentials; AWS by default",
  }),
  setting("trace.enabled", "bool", { ignored: "see tracing.otlp_endpoint" }),
];

const FILESYSTEM: readonly KeyDefinition[] = [
  setting("dir", "string", {
    description: "Directory that serves as the object store",
  }),
];

const GCS: readonly KeyDefinition[] = [
  setting("bucket_name", "string", { description: "Name of the bucket" }),
  setting("service_account", "secret", {
    description:
      "Content of a service account's JSON key; empty for application default credentials",
  }),
  setting("chunk_buffer_size", "int", {
    default: "0",
    ignored: "lokits limits requests in flight itself",
  }),
  setting("max_retries", "int", { default: "10", ignored: "lokits has its own retry policy" }),
];

const AZURE: readonly KeyDefinition[] = [
  setting("account_name", "string", { description: "Storage account" }),
  setting("account_key", "secret", { description: "Shared key of the account" }),
  setting("connection_string", "secret", {
    description: "Connection string, instead of account name and key",
  }),
  setting("container_name", "string", { description: "Blob container" }),
  setting("endpoint_suffix", "string", {
    description:
      "Domain that follows the account name in the host name; by default that of the Azure cloud",
  }),
  setting("max_retries", "int", {
    default: "20",
    description: "Maximum number of attempts for a request",
  }),
  setting("user_assigned_id", "string", {
    description: "Client ID of a user-assigned managed identity",
  }),
  setting("chunk_delimiter", "string", {
    default: "-",
    description: "Replaces the colons in the names of chunk objects",
  }),
];

const ALIBABA: readonly KeyDefinition[] = [
  setting("endpoint", "string", {
    description: "Address of the storage service, if not the provider's default",
  }),
  setting("bucket", "string", { description: "Name of the bucket" }),
  setting("access_key_id", "string", { description: "Access key ID" }),
  setting("access_key_secret", "secret", { description: "Secret of the access key" }),
];

const BOS: readonly KeyDefinition[] = [
  setting("bucket", "string", { description: "Name of the bucket" }),
  setting("endpoint", "string", {
    description: "Address of the storage service, if not the provider's default",
  }),
  setting("access_key", "string", { description: "Access key ID" }),
  setting("secret_key", "secret", { description: "Secret of the access key" }),
];

const UNSUPPORTED_STORES = ["swift", "oci", "cos"];

export const OBJECT_STORE = markAll({ addedInLoki3: true }, [
  ...under("s3", S3),
  ...under("filesystem", FILESYSTEM),
  ...under("gcs", GCS),
  ...under("azure", AZURE),
  ...under("alibaba", ALIBABA),
  ...under("bos", BOS),
  setting("storage_prefix", "string", { description: "Prefix of all object names" }),
  ...UNSUPPORTED_STORES.map((name) => ignored(name, UNSUPPORTED_PROVIDER)),
]);

export const NAMED_OBJECT_STORES = markAll({ addedInLoki3: true }, [
  namedStores("s3", S3),
  namedStores("filesystem", FILESYSTEM),
  namedStores("gcs", GCS),
  namedStores("azure", AZURE),
  ...UNSUPPORTED_STORES.map((name) => ignored(`named_stores.${name}`, UNSUPPORTED_PROVIDER)),
]);

export function namedStores(provider: string, keys: readonly KeyDefinition[]): KeyDefinition {
  const description = "Additional named stores, which a schema period selects with `object_store`";
  return setting(`named_stores.${provider}`, { map: keys }, { description });
}
