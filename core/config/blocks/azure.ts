/** A container of Azure Blob Storage: `storage_config.azure`, `common.storage.azure`. */
import type { KeyDefinition } from "../key-definition.ts";

const OWN_BUFFERS = "lokits limits requests in flight itself";

export function azure(flagPrefix: string): readonly KeyDefinition[] {
  const flag = (name: string) => `${flagPrefix}azure.${name}`;
  return [
    ["environment", "string", "AzureGlobal", flag("environment")],
    ["account_name", "string", "", flag("account-name")],
    ["account_key", "secret", "", flag("account-key")],
    ["connection_string", "secret", "", flag("connection-string"), { added: true }],
    ["container_name", "string", "loki", flag("container-name")],
    ["active_directory_endpoint", "string", "", flag("active-directory-endpoint"), { added: true }],
    ["endpoint_suffix", "string", "", flag("endpoint-suffix")],
    ["use_managed_identity", "bool", "false", flag("use-managed-identity")],
    ["use_federated_token", "bool", "false", flag("use-federated-token")],
    [
      "use_default_credentials",
      "bool",
      "false",
      "",
      {
        ours: "Without other credentials, use those of the environment: a service principal, workload identity, or the managed identity.",
      },
    ],
    ["user_assigned_id", "string", "", flag("user-assigned-id")],
    ["use_service_principal", "bool", "false", flag("use-service-principal")],
    ["client_id", "string", "", flag("client-id")],
    ["client_secret", "secret", "", flag("client-secret")],
    ["tenant_id", "string", "", flag("tenant-id")],
    ["chunk_delimiter", "string", "-", flag("chunk-delimiter")],
    [
      "download_buffer_size",
      "int",
      "512000",
      flag("download-buffer-size"),
      { ignored: OWN_BUFFERS },
    ],
    ["upload_buffer_size", "int", "256000", flag("upload-buffer-size"), { ignored: OWN_BUFFERS }],
    ["upload_buffer_count", "int", "1", flag("download-buffer-count"), { ignored: OWN_BUFFERS }],
    ["request_timeout", "duration", "30s", flag("request-timeout")],
    ["max_retries", "int", "5", flag("max-retries")],
    ["min_retry_delay", "duration", "10ms", flag("min-retry-delay")],
    ["max_retry_delay", "duration", "500ms", flag("max-retry-delay")],
  ];
}
