/**
 * Opens Azure Blob Storage from a configuration block or a URL,
 * `azure://container/prefix?account=name`. A URL uses AZURE_STORAGE_KEY,
 * AZURE_STORAGE_CONNECTION_STRING or the default credentials.
 */
import { makeAzureStore } from "../../adapters/objstore/azure/object-store.ts";
import { NO_TOKEN } from "../../adapters/objstore/token.ts";
import {
  type AzureOptions,
  readAzureSettings,
} from "../../core/storage/objstore/azure-settings.ts";
import { bucketView } from "../../core/storage/store/objects/chunk-delimiter.ts";
import { azureCredentials } from "../platform/cloud-identity.ts";
import type { Env } from "../platform/env.ts";
import { parseBucketAddress } from "./bucket-address.ts";
import { createRemoteStoreDeps } from "./remote-deps.ts";
import { type RemoteOpener, readOptions, type StoreTelemetry } from "./remote-opener.ts";

export const AZURE: RemoteOpener = {
  openFromUrl: async (address) => {
    const { bucket, prefix, parameters } = parseBucketAddress(address, [
      "account",
      "chunk_delimiter",
    ]);
    const env = process.env;
    const key = env["AZURE_STORAGE_KEY"];
    const connection = env["AZURE_STORAGE_CONNECTION_STRING"];
    const { objects: store, chunkDelimiter } = await openAzure(
      {
        container_name: bucket,
        account_name: parameters.get("account") ?? env["AZURE_STORAGE_ACCOUNT"] ?? "",
        account_key: key ?? "",
        connection_string: connection ?? "",
        use_default_credentials: true,
        chunk_delimiter: parameters.get("chunk_delimiter") ?? "",
      },
      env,
    );
    const objects = bucketView(store, prefix, chunkDelimiter);
    const name = `azure://${bucket}/${prefix}`;
    return { objects, form: "plain", name, remote: name };
  },
  openFromConfig: async (read, telemetry) => {
    const options = readOptions<AzureOptions>("azure", read);
    const opened = await openAzure(options, process.env, telemetry);
    return { ...opened, remote: `azure://${options.account_name}/${options.container_name}/` };
  },
};

async function openAzure(options: AzureOptions, env: Env, telemetry: StoreTelemetry = {}) {
  const settings = readAzureSettings(options);
  const { identity, chunkDelimiter } = settings;
  const tokens =
    identity.kind === "key" || identity.kind === "sas" ? NO_TOKEN : azureCredentials(identity, env);
  return {
    objects: makeAzureStore(settings, {
      ...createRemoteStoreDeps("azure_blob", telemetry),
      tokens,
    }),
    chunkDelimiter,
  };
}
