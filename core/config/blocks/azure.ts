/**
 * Declares the settings of an Azure Blob Storage container. They appear in `storage_config`,
 * `common.storage` and `ruler.storage`, each time with a different prefix for the flags.
 */
import { type KeyDefinition, setting } from "../key-definition.ts";

const OWN_BUFFERS = "lokits limits requests in flight itself";

export function azure(flagPrefix: string): readonly KeyDefinition[] {
  const flag = (name: string) => `${flagPrefix}azure.${name}`;
  return [
    setting("environment", "string", {
      default: "AzureGlobal",
      flag: flag("environment"),
      description: "Azure cloud, such as `AzureGlobal`, `AzureChinaCloud` or `AzureUSGovernment`",
    }),
    setting("account_name", "string", {
      flag: flag("account-name"),
      description: "Storage account",
    }),
    setting("account_key", "secret", {
      flag: flag("account-key"),
      description: "Shared key of the account",
    }),
    setting("connection_string", "secret", {
      flag: flag("connection-string"),
      description: "Connection string, instead of account name and key",
      addedInLoki3: true,
    }),
    setting("container_name", "string", {
      default: "loki",
      flag: flag("container-name"),
      description: "Blob container",
    }),
    setting("active_directory_endpoint", "string", {
      flag: flag("active-directory-endpoint"),
      description: "URL of the token service; by default it depends on `environment`",
      addedInLoki3: true,
    }),
    setting("endpoint_suffix", "string", {
      flag: flag("endpoint-suffix"),
      description:
        "Domain that follows the account name in the host name; by default that of the Azure cloud",
    }),
    setting("use_managed_identity", "bool", {
      flag: flag("use-managed-identity"),
      description: "Authenticates with the machine's managed identity",
    }),
    setting("use_federated_token", "bool", {
      flag: flag("use-federated-token"),
      description: "Authenticates with workload identity",
    }),
    setting("use_default_credentials", "bool", {
      description:
        "Without other credentials, use those of the environment: a service principal, workload identity, or the managed identity",
      lokitsOnly: true,
    }),
    setting("user_assigned_id", "string", {
      flag: flag("user-assigned-id"),
      description: "Client ID of a user-assigned managed identity",
    }),
    setting("use_service_principal", "bool", {
      flag: flag("use-service-principal"),
      description: "Authenticates with `client_id`, `client_secret` and `tenant_id`",
    }),
    setting("client_id", "string", {
      flag: flag("client-id"),
      description: "Application ID of the service principal",
    }),
    setting("client_secret", "secret", {
      flag: flag("client-secret"),
      description: "Secret of the service principal",
    }),
    setting("tenant_id", "string", {
      flag: flag("tenant-id"),
      description: "Directory ID of the service principal",
    }),
    setting("chunk_delimiter", "string", {
      default: "-",
      flag: flag("chunk-delimiter"),
      description: "Replaces the colons in the names of chunk objects",
    }),
    setting("download_buffer_size", "int", {
      default: "512000",
      flag: flag("download-buffer-size"),
      ignored: OWN_BUFFERS,
    }),
    setting("upload_buffer_size", "int", {
      default: "256000",
      flag: flag("upload-buffer-size"),
      ignored: OWN_BUFFERS,
    }),
    setting("upload_buffer_count", "int", {
      default: "1",
      // Loki's flag for this upload setting is indeed named "download".
      flag: flag("download-buffer-count"),
      ignored: OWN_BUFFERS,
    }),
    setting("request_timeout", "duration", {
      default: "30s",
      flag: flag("request-timeout"),
      description: "Timeout of one request to the store",
    }),
    setting("max_retries", "int", {
      default: "5",
      flag: flag("max-retries"),
      description: "Maximum number of attempts for a request",
    }),
    setting("min_retry_delay", "duration", {
      default: "10ms",
      flag: flag("min-retry-delay"),
      description: "First delay before a failed request is retried",
    }),
    setting("max_retry_delay", "duration", {
      default: "500ms",
      flag: flag("max-retry-delay"),
      description: "Longest delay between retries",
    }),
  ];
}
