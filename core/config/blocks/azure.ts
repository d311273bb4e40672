/** A container of Azure Blob Storage: `storage_config.azure`, `common.storage.azure`. */
import { type KeyDefinition, setting } from "../key-definition.ts";

const OWN_BUFFERS = "lokits limits requests in flight itself";

export function azure(flagPrefix: string): readonly KeyDefinition[] {
  const flag = (name: string) => `${flagPrefix}azure.${name}`;
  return [
    setting("environment", "string", "AzureGlobal", flag("environment"), {
      description: "Azure cloud, such as `AzureGlobal`, `AzureChinaCloud` or `AzureUSGovernment`",
    }),
    setting("account_name", "string", "", flag("account-name"), { description: "Storage account" }),
    setting("account_key", "secret", "", flag("account-key"), {
      description: "Shared key of the account",
    }),
    setting("connection_string", "secret", "", flag("connection-string"), {
      description: "Connection string, instead of account name and key",
      added: true,
    }),
    setting("container_name", "string", "loki", flag("container-name"), {
      description: "Blob container",
    }),
    setting("active_directory_endpoint", "string", "", flag("active-directory-endpoint"), {
      description: "Token service, if not that of `environment`",
      added: true,
    }),
    setting("endpoint_suffix", "string", "", flag("endpoint-suffix"), {
      description: "Host name after the account name, if not that of `environment`",
    }),
    setting("use_managed_identity", "bool", "false", flag("use-managed-identity"), {
      description: "Authenticates with the machine's managed identity",
    }),
    setting("use_federated_token", "bool", "false", flag("use-federated-token"), {
      description: "Authenticates with workload identity",
    }),
    setting("use_default_credentials", "bool", "false", "", {
      description:
        "Without other credentials, use those of the environment: a service principal, workload identity, or the managed identity",
      lokitsOnly: true,
    }),
    setting("user_assigned_id", "string", "", flag("user-assigned-id"), {
      description: "Client ID of a user-assigned managed identity",
    }),
    setting("use_service_principal", "bool", "false", flag("use-service-principal"), {
      description: "Authenticates with `client_id`, `client_secret` and `tenant_id`",
    }),
    setting("client_id", "string", "", flag("client-id"), {
      description: "Application ID of the service principal",
    }),
    setting("client_secret", "secret", "", flag("client-secret"), {
      description: "Secret of the service principal",
    }),
    setting("tenant_id", "string", "", flag("tenant-id"), {
      description: "Directory ID of the service principal",
    }),
    setting("chunk_delimiter", "string", "-", flag("chunk-delimiter"), {
      description: "Replaces the colons in the names of chunk objects",
    }),
    setting("download_buffer_size", "int", "512000", flag("download-buffer-size"), {
      ignored: OWN_BUFFERS,
    }),
    setting("upload_buffer_size", "int", "256000", flag("upload-buffer-size"), {
      ignored: OWN_BUFFERS,
    }),
    setting("upload_buffer_count", "int", "1", flag("download-buffer-count"), {
      ignored: OWN_BUFFERS,
    }),
    setting("request_timeout", "duration", "30s", flag("request-timeout"), {
      description: "Timeout of one request to the store",
    }),
    setting("max_retries", "int", "5", flag("max-retries"), {
      description: "Limit on attempts for a failing request",
    }),
    setting("min_retry_delay", "duration", "10ms", flag("min-retry-delay"), {
      description: "First delay before a failed request is retried",
    }),
    setting("max_retry_delay", "duration", "500ms", flag("max-retry-delay"), {
      description: "Longest delay between retries",
    }),
  ];
}
