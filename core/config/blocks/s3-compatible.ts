/**
 * Declares the settings of the object stores that lokits reaches through their S3 API: Baidu BOS,
 * IBM Cloud Object Storage (COS) and Alibaba OSS.
 */
import { type KeyDefinition, setting } from "../key-definition.ts";

const ACCESS_KEY_SETTINGS: readonly KeyDefinition[] = [
  setting("access_key_id", "string", { description: "Access key ID" }),
  setting("secret_access_key", "secret", { description: "Secret of the access key" }),
];
const ONLY_ACCESS_KEYS = "the S3 API accepts only access_key_id and secret_access_key";

export const BOS: readonly KeyDefinition[] = [
  setting("bucket_name", "string", { description: "Name of the bucket" }),
  setting("endpoint", "string", {
    default: "bj.bcebos.com",
    description: "Address of the storage service, if not the provider's default",
  }),
  ...ACCESS_KEY_SETTINGS,
];

export const ALIBABA: readonly KeyDefinition[] = [
  setting("bucket", "string", { description: "Name of the bucket" }),
  setting("endpoint", "string", {
    description: "Address of the storage service, if not the provider's default",
  }),
  ...ACCESS_KEY_SETTINGS,
  setting("conn_timeout_sec", "int", {
    default: "30",
    addedInLoki3: true,
    ignored: "requests to an unresponsive server time out after 30 s",
  }),
  setting("read_write_timeout_sec", "int", {
    default: "60",
    addedInLoki3: true,
    ignored: "requests to an unresponsive server time out after 30 s",
  }),
];

export const COS: readonly KeyDefinition[] = [
  setting("forcepathstyle", "bool", {
    description:
      "Puts the bucket in the URL's path instead of its host name, as MinIO usually needs",
  }),
  setting("bucketnames", "string", {
    description:
      "Name of the bucket, or several separated by commas, over which objects are spread",
  }),
  setting("endpoint", "string", {
    description: "Address of the storage service, if not the provider's default",
  }),
  setting("region", "string", { description: "Region of the bucket" }),
  ...ACCESS_KEY_SETTINGS,
  setting("http_config.idle_conn_timeout", "duration", {
    default: "1m30s",
    description: "How long an idle connection is kept, where the client supports it",
  }),
  setting("http_config.response_header_timeout", "duration", {
    default: "0s",
    description: "How long to wait for a response to begin",
  }),
  setting("backoff_config.min_period", "duration", {
    default: "100ms",
    description: "First delay before a failed request is retried",
  }),
  setting("backoff_config.max_period", "duration", {
    default: "3s",
    description: "Longest delay between retries",
  }),
  setting("backoff_config.max_retries", "int", {
    default: "5",
    description: "Maximum number of attempts for a request",
  }),
  setting("api_key", "secret", { ignored: ONLY_ACCESS_KEYS }),
  setting("service_instance_id", "string", { ignored: ONLY_ACCESS_KEYS }),
  setting("auth_endpoint", "string", {
    default: "https://iam.cloud.ibm.com/identity/token",
    ignored: ONLY_ACCESS_KEYS,
  }),
  setting("cr_token_file_path", "string", { ignored: ONLY_ACCESS_KEYS }),
  setting("trusted_profile_name", "string", { ignored: ONLY_ACCESS_KEYS }),
  setting("trusted_profile_id", "string", { ignored: ONLY_ACCESS_KEYS }),
];
