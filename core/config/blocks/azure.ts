/**
 * Declares the settings of an Azure Blob Storage container. They appear in `storage_config`,
 * `common.storage` and `ruler.storage`, each time with a different prefix for the flags.
 */
import { type KeyDefinition, setting, withFlagPrefix } from "../key-definition.ts";

const OWN_BUFFERS = "lokits limits requests in flight itself";

export function azure(flagPrefix: string): readonly KeyDefinition[] {
  const flagged = withFlagPrefix(`${flagPrefix}azure.`);
  return [
    flagged("environment", "string", {
      default: "AzureGlobal",
      description: "Azure cloud, such as `AzureGlobal`, `AzureChinaCloud` or `AzureUSGovernment`",
    }),
    flagged("account_name", "string", {
      description: "Storage account",
    }),
    flagged("account_key", "secret", {
      description: "Shared key of the account",
    }),
    flagged("connection_string", "secret", {
      description: "Connection string, instead of account name and key",
      addedInLoki3: true,
    }),
    flagged("container_name", "string", {
      default: "loki",
      description: "Blob container",
    }),
    flagged("active_directory_endpoint", "string", {
      description: "URL of the token service; by default it depends on `environment`",
      addedInLoki3: true,
    }),
    flagged("endpoint_suffix", "string", {
      description:
        "Domain that follows the account name in the host name; by default that of the Azure cloud",
    }),
    flagged("use_managed_identity", "bool", {
      description: "Authenticates with the machine's managed identity",
    }),
    flagged("use_federated_token", "bool", {
      description: "Authenticates with workload identity",
    }),
    setting("use_default_credentials", "bool", {
      description:
        "Without other credentials, use those of the environment: a service principal, workload identity, or the managed identity",
      lokitsOnly: true,
    }),
    flagged("user_assigned_id", "string", {
      description: "Client ID of a user-assigned managed identity",
    }),
    flagged("use_service_principal", "bool", {
      description: "Authenticates with `client_id`, `client_secret` and `tenant_id`",
    }),
    flagged("client_id", "string", {
      description: "Application ID of the service principal",
    }),
    flagged("client_secret", "secret", {
      description: "Secret of the service principal",
    }),
    flagged("tenant_id", "string", {
      description: "Directory ID of the service principal",
    }),
    flagged("chunk_delimiter", "string", {
      default: "-",
      description: "Replaces the colons in the names of chunk objects",
    }),
    flagged("download_buffer_size", "int", {
      default: "512000",
      ignored: OWN_BUFFERS,
    }),
    flagged("upload_buffer_size", "int", {
      default: "256000",
      ignored: OWN_BUFFERS,
    }),
    setting("upload_buffer_count", "int", {
      default: "1",
      // Loki's flag for this upload setting is indeed named "download".
      flag: `${flagPrefix}azure.download-buffer-count`,
      ignored: OWN_BUFFERS,
    }),
    flagged("request_timeout", "duration", {
      default: "30s",
      description: "Timeout of one request to the store",
    }),
    flagged("max_retries", "int", {
      default: "5",
      description: "Maximum number of attempts for a request",
    }),
    flagged("min_retry_delay", "duration", {
      default: "10ms",
      description: "First delay before a failed request is retried",
    }),
    flagged("max_retry_delay", "duration", {
      default: "500ms",
      description: "Longest delay between retries",
    }),
  ];
}
