/**
 * Opens the worker's bucket: an R2 binding, or the URL in LOKITS_STORE. Only the `fetch` drivers
 * are used, since the AWS SDK would be larger than the rest of the bundle.
 */

import { R2ObjectStore } from "../../adapters/objstore/r2/object-store.ts";
import { NO_TOKEN } from "../../adapters/objstore/token.ts";
import { systemRandom as random } from "../../adapters/runtime/bun/random.ts";
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import { BadRequest } from "../../core/model/errors.ts";
import type { Logger } from "../../core/ports/logger.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import { readAzureSettings } from "../../core/storage/objstore/azure-settings.ts";
import {
  parseGoogleCredentials,
  readGcsSettings,
} from "../../core/storage/objstore/gcs-settings.ts";
import { staticCredentials } from "../../core/storage/objstore/s3-credentials.ts";
import { readS3Settings } from "../../core/storage/objstore/s3-settings.ts";
import { bucketView } from "../../core/storage/store/objects/chunk-delimiter.ts";
import { normalizePrefix, parseBucketAddress } from "../stores/bucket-address.ts";
import { readS3Address } from "../stores/s3-address.ts";
import { type Bindings, getBucketBinding, getTextBinding } from "./bindings.ts";

const NO_BUCKET_MESSAGE =
  "a worker requires a bucket: bind an R2 bucket as LOKITS_BUCKET, or set LOKITS_STORE to s3://bucket, gs://bucket or azure://container";

/**
 * Opens the bucket that the worker's bindings (its variables and secrets) name. Throws BadRequest
 * if they are invalid.
 */
export async function openStore(bindings: Bindings, logger: Logger): Promise<ObjectStore> {
  const r2Bucket = getBucketBinding(bindings);
  const address = getTextBinding(bindings, "LOKITS_STORE") ?? "";
  // With an R2 binding, LOKITS_STORE only gives a prefix, such as `logs/`.
  if (r2Bucket !== undefined)
    return bucketView(new R2ObjectStore(r2Bucket, clock), normalizePrefix(address));
  const deps = { clock, random, logger };
  if (/^s3:/i.test(address)) return await openS3(address, bindings, deps);
  if (/^gs:/i.test(address)) return await openGcs(address, bindings, deps);
  if (/^azure:/i.test(address)) return await openAzure(address, bindings, deps);
  throw new BadRequest(
    address === "" ? NO_BUCKET_MESSAGE : `LOKITS_STORE is ${address}: ${NO_BUCKET_MESSAGE}`,
  );
}

interface StoreDeps {
  readonly clock: typeof clock;
  readonly random: typeof random;
  readonly logger: Logger;
}

async function openS3(address: string, bindings: Bindings, deps: StoreDeps): Promise<ObjectStore> {
  const { options, prefix } = readS3Address(address);
  const settings = readS3Settings(options, getTextBinding(bindings, "AWS_REGION"));
  const accessKeyId = getTextBinding(bindings, "AWS_ACCESS_KEY_ID");
  const secretAccessKey = getTextBinding(bindings, "AWS_SECRET_ACCESS_KEY");
  const sessionToken = getTextBinding(bindings, "AWS_SESSION_TOKEN");
  const keys =
    settings.keys ??
    (accessKeyId && secretAccessKey
      ? { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) }
      : undefined);
  if (keys === undefined)
    throw new BadRequest("S3 needs keys: bind AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  const { makeFetchS3Store } = await import("../../adapters/objstore/s3/object-store.ts");
  const credentials = staticCredentials(keys);
  return bucketView(
    makeFetchS3Store({ ...settings, keys }, { ...deps, credentials }),
    prefix,
    settings.chunkDelimiter,
  );
}

async function openGcs(address: string, bindings: Bindings, deps: StoreDeps): Promise<ObjectStore> {
  const { bucket, prefix, parameters } = parseBucketAddress(address, ["endpoint"]);
  const endpoint = parameters.get("endpoint") ?? "";
  const settings = readGcsSettings({ bucket_name: bucket, endpoint });
  const { makeGcsStore } = await import("../../adapters/objstore/gcs/object-store.ts");
  const { createGoogleTokenSource } = await import("../../adapters/objstore/gcs/credentials.ts");
  const account = getTextBinding(bindings, "GOOGLE_CREDENTIALS");
  // A custom endpoint, such as an emulator, may be used without credentials.
  if (account === undefined && endpoint === "")
    throw new BadRequest("GCS needs the key file of a service account: bind GOOGLE_CREDENTIALS");
  const noFile = () => Promise.reject(new BadRequest("a worker has no files"));
  const tokens =
    account === undefined
      ? NO_TOKEN
      : createGoogleTokenSource(parseGoogleCredentials(account), {
          clock,
          readFile: noFile,
          metadataUrl: "",
        });
  return bucketView(makeGcsStore(settings, { ...deps, tokens }), prefix);
}

async function openAzure(
  address: string,
  bindings: Bindings,
  deps: StoreDeps,
): Promise<ObjectStore> {
  const { bucket, prefix, parameters } = parseBucketAddress(address, ["account"]);
  const settings = readAzureSettings({
    container_name: bucket,
    account_name:
      parameters.get("account") ?? getTextBinding(bindings, "AZURE_STORAGE_ACCOUNT") ?? "",
    account_key: getTextBinding(bindings, "AZURE_STORAGE_KEY") ?? "",
    connection_string: getTextBinding(bindings, "AZURE_STORAGE_CONNECTION_STRING") ?? "",
  });
  const { makeAzureStore } = await import("../../adapters/objstore/azure/object-store.ts");
  return bucketView(
    makeAzureStore(settings, { ...deps, tokens: NO_TOKEN }),
    prefix,
    settings.chunkDelimiter,
  );
}
