/**
 * Stores that are accessed through their S3 API: Baidu BOS, IBM Cloud Object Storage and Alibaba
 * OSS.
 */
import type { KeyDefinition } from "../key-definition.ts";

const KEYS: readonly KeyDefinition[] = [
  ["access_key_id", "string", "", ""],
  ["secret_access_key", "secret", "", ""],
];
const KEYS_ONLY = "its S3 API takes access_key_id and secret_access_key alone";

export const BOS: readonly KeyDefinition[] = [
  ["bucket_name", "string", "", ""],
  ["endpoint", "string", "bj.bcebos.com", ""],
  ...KEYS,
];

export const ALIBABA: readonly KeyDefinition[] = [
  ["bucket", "string", "", ""],
  ["endpoint", "string", "", ""],
  ...KEYS,
  [
    "conn_timeout_sec",
    "int",
    "30",
    "",
    { added: true, ignored: "requests to an unresponsive server time out after 30 s" },
  ],
  [
    "read_write_timeout_sec",
    "int",
    "60",
    "",
    { added: true, ignored: "requests to an unresponsive server time out after 30 s" },
  ],
];

export const COS: readonly KeyDefinition[] = [
  ["forcepathstyle", "bool", "false", ""],
  ["bucketnames", "string", "", ""],
  ["endpoint", "string", "", ""],
  ["region", "string", "", ""],
  ...KEYS,
  ["http_config.idle_conn_timeout", "duration", "1m30s", ""],
  ["http_config.response_header_timeout", "duration", "0s", ""],
  ["backoff_config.min_period", "duration", "100ms", ""],
  ["backoff_config.max_period", "duration", "3s", ""],
  ["backoff_config.max_retries", "int", "5", ""],
  ["api_key", "secret", "", "", { ignored: KEYS_ONLY }],
  ["service_instance_id", "string", "", "", { ignored: KEYS_ONLY }],
  [
    "auth_endpoint",
    "string",
    "https://iam.cloud.ibm.com/identity/token",
    "",
    { ignored: KEYS_ONLY },
  ],
  ["cr_token_file_path", "string", "", "", { ignored: KEYS_ONLY }],
  ["trusted_profile_name", "string", "", "", { ignored: KEYS_ONLY }],
  ["trusted_profile_id", "string", "", "", { ignored: KEYS_ONLY }],
];
