/**
 * Containers of Azure Blob Storage: by an address on the command line, `azure://container/prefix?account=name`, or by the
 * block of a configuration. Of an address the environment says who asks: AZURE_STORAGE_KEY, AZURE_STORAGE_CONNECTION_STRING,
 * or the identity of the machine or workload.
 */
import { readFile } from "node:fs/promises";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { type AzureOptions, readAzureSettings } from "../../../core/remote/azure-settings.ts";
import { PrefixedStore } from "../../../core/store/objects/prefixed.ts";
import { runtime } from "../runtime.ts";
import { observed } from "../telemetry/observed.ts";
import { bucketAddress } from "./bucket-address.ts";
import type { ReadKey, RemoteOpener, Told } from "./remote-opener.ts";

type Env = Readonly<Record<string, string | undefined>>;

export const AZURE: RemoteOpener = {
  byAddress: async (address) => {
    const { bucket, prefix, parameters } = bucketAddress(address, ["account"]);
    const env = process.env;
    const [key, connection] = [env["AZURE_STORAGE_KEY"], env["AZURE_STORAGE_CONNECTION_STRING"]];
    const store = await openAzure(
      {
        container_name: bucket,
        account_name: parameters.get("account") ?? env["AZURE_STORAGE_ACCOUNT"] ?? "",
        account_key: key ?? "",
        connection_string: connection ?? "",
        use_managed_identity: !key && !connection,
      },
      env,
    );
    const objects = prefix === "" ? store : new PrefixedStore(store, prefix);
    const name = `azure://${bucket}/${prefix}`;
    return { objects, form: "plain", name, remote: name };
  },
  bySettings: async (read, told) => {
    const options = optionsOf(read);
    const objects = await openAzure(options, process.env, told);
    return { objects, remote: `azure://${options.account_name}/${options.container_name}/` };
  },
};

function optionsOf(read: ReadKey): AzureOptions {
  const text = (key: string) => String(read(key) ?? "");
  const flag = (key: string) => read(key) === true;
  const ms = (key: string) => Number(read(key) ?? 0n) / 1e6;
  return {
    environment: text("environment"),
    account_name: text("account_name"),
    account_key: text("account_key"),
    connection_string: text("connection_string"),
    container_name: text("container_name"),
    endpoint_suffix: text("endpoint_suffix"),
    active_directory_endpoint: text("active_directory_endpoint"),
    use_managed_identity: flag("use_managed_identity"),
    use_federated_token: flag("use_federated_token"),
    user_assigned_id: text("user_assigned_id"),
    use_service_principal: flag("use_service_principal"),
    client_id: text("client_id"),
    client_secret: text("client_secret"),
    tenant_id: text("tenant_id"),
    chunk_delimiter: text("chunk_delimiter"),
    request_timeout: ms("request_timeout"),
    max_retries: Number(read("max_retries") ?? 0),
    min_retry_delay: ms("min_retry_delay"),
    max_retry_delay: ms("max_retry_delay"),
  };
}

async function openAzure(options: AzureOptions, env: Env, told: Told = {}): Promise<ObjectStore> {
  const settings = readAzureSettings(options);
  const { makeAzureStore } = await import("../../../adapters/fetch/azure/object-store.ts");
  const { azureTokens } = await import("../../../adapters/fetch/azure/credentials.ts");
  const { NO_TOKEN } = await import("../../../adapters/fetch/token.ts");
  const { clock, random } = runtime;
  const { identity } = settings;
  const host = env["AZURE_POD_IDENTITY_AUTHORITY_HOST"] || "http://169.254.169.254";
  const tokens =
    identity.kind === "key" || identity.kind === "sas"
      ? NO_TOKEN
      : azureTokens(identity, {
          clock,
          env,
          readFile: (path) => readFile(path, "utf8"),
          metadataUrl: host.replace(/\/$/, ""),
        });
  return makeAzureStore(settings, { clock, random, tokens, ...observed("azure_blob", told) });
}
