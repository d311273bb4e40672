/**
 * Builds the YAML configuration of a test server that stores its data in the bucket `logs` of a
 * local S3 server.
 */
import { TEST_KEYS } from "../../scripts/integration/s3-service.ts";

/**
 * Returns the YAML. `extraShipperSettings` holds extra `tsdb_shipper` settings in flow style, each followed by a
 * comma.
 */
export function bucketConfig(folder: string, endpoint: string, extraShipperSettings = ""): string {
  return `auth_enabled: false
common: {path_prefix: ${folder}, replication_factor: 1, ring: {kvstore: {store: inmemory}}}
server: {http_listen_address: 127.0.0.1}
limits_config: {reject_old_samples: false}
schema_config:
  configs:
    - {from: 2020-01-01, store: tsdb, object_store: s3, schema: v13, index: {prefix: index_, period: 24h}}
storage_config:
  aws: {endpoint: "${endpoint}", region: us-east-1, bucketnames: logs, s3forcepathstyle: true,
        access_key_id: ${TEST_KEYS.accessKeyId}, secret_access_key: ${TEST_KEYS.secretAccessKey}}
  tsdb_shipper: {${extraShipperSettings}active_index_directory: ${folder}/index, cache_location: ${folder}/cache}
`;
}
