/**
 * Opens Google Cloud Storage from a configuration block or a URL, `gs://bucket/prefix`. Credentials
 * are found as in Google's clients.
 */

import { readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import {
  type GcsOptions,
  parseGoogleCredentials,
  readGcsSettings,
} from "../../core/storage/objstore/gcs-settings.ts";
import { prefixedStore } from "../../core/storage/store/objects/prefixed.ts";
import type { Env } from "../platform/env.ts";
import { fetchWithTransport } from "../platform/network.ts";
import { readTextFile } from "../platform/text-file.ts";
import { parseBucketAddress } from "./bucket-address.ts";
import { createRemoteStoreDeps } from "./remote-deps.ts";
import { type RemoteOpener, readOptions, type StoreTelemetry } from "./remote-opener.ts";

export const GCS: RemoteOpener = {
  openFromUrl: async (address) => {
    const { bucket, prefix, parameters } = parseBucketAddress(address, ["endpoint"]);
    const options = { bucket_name: bucket, endpoint: parameters.get("endpoint") ?? "" };
    const store = await openGcs(options, process.env);
    const objects = prefixedStore(store, prefix);
    const name = `gs://${bucket}/${prefix}`;
    return { objects, form: "plain", name, remote: name };
  },
  openFromConfig: async (read, telemetry) => {
    const options = readOptions<GcsOptions>("gcs", read);
    const objects = await openGcs(options, process.env, telemetry);
    return { objects, remote: `gs://${options.bucket_name}/` };
  },
};

async function openGcs(
  options: GcsOptions,
  env: Env,
  telemetry: StoreTelemetry = {},
): Promise<ObjectStore> {
  const emulator = env["STORAGE_EMULATOR_HOST"];
  const settings = readGcsSettings(
    emulator ? { ...options, endpoint: withScheme(emulator) } : options,
  );
  const { makeGcsStore } = await import("../../adapters/objstore/gcs/object-store.ts");
  const { createGoogleTokenSource } = await import("../../adapters/objstore/gcs/credentials.ts");
  const { NO_TOKEN } = await import("../../adapters/objstore/token.ts");
  const storeDeps = createRemoteStoreDeps("gcs", telemetry);
  const host = env["GCE_METADATA_HOST"] || "metadata.google.internal";
  const credentialDeps = {
    clock: storeDeps.clock,
    fetch: storeDeps.fetch,
    metadataFetch: fetchWithTransport,
    probesMetadata: Boolean(env["GCE_METADATA_HOST"]) || !(await isGoogleMachine()),
    readFile: (path: string) => readFile(path, "utf8"),
    metadataUrl: `http://${host}`,
  };
  const tokens = emulator
    ? NO_TOKEN
    : createGoogleTokenSource(settings.credentials ?? (await findCredentials(env)), credentialDeps);
  return makeGcsStore(settings, { ...storeDeps, tokens });
}

/**
 * Whether this process runs on Google Cloud. If so, requests to the metadata server are worth
 * retrying, because on GKE it becomes ready a few seconds after a pod starts.
 */
async function isGoogleMachine(): Promise<boolean> {
  const product = await readFile("/sys/class/dmi/id/product_name", "utf8").catch(() => "");
  return product.startsWith("Google");
}

function withScheme(host: string): string {
  return /^https?:/.test(host) ? host : `http://${host}`;
}

/**
 * Reads the credentials in GOOGLE_APPLICATION_CREDENTIALS, or else those that gcloud saved. Returns
 * undefined if there are none, in which case the metadata server is used.
 */
async function findCredentials(env: Env): Promise<Readonly<Record<string, unknown>> | undefined> {
  const credentialsPath = env["GOOGLE_APPLICATION_CREDENTIALS"];
  if (credentialsPath) return parseGoogleCredentials(await readTextFile(credentialsPath));
  const gcloudPath = join(homedir(), ".config/gcloud/application_default_credentials.json");
  const text = await readFile(gcloudPath, "utf8").catch(() => undefined);
  return text === undefined ? undefined : parseGoogleCredentials(text);
}
