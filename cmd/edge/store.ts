/**
 * The bucket of a worker: one that is bound to it, or the address in LOKITS_STORE, with its keys from other bindings. All
 * by fetch; Amazon's client would be larger than the rest.
 */

import { R2ObjectStore } from "../../adapters/objstore/r2/object-store.ts";
import { NO_TOKEN } from "../../adapters/objstore/token.ts";
import { systemRandom as random } from "../../adapters/runtime/bun/random.ts";
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import { BadRequest } from "../../core/model/errors.ts";
import type { Journal } from "../../core/ports/logger.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import { readAzureSettings } from "../../core/storage/objstore/azure-settings.ts";
import { portableDigests as digests } from "../../core/storage/objstore/digests.ts";
import { credentialsOf, readGcsSettings } from "../../core/storage/objstore/gcs-settings.ts";
import { staticCredentials } from "../../core/storage/objstore/s3-credentials.ts";
import { readS3Settings } from "../../core/storage/objstore/s3-settings.ts";
import { bucketView } from "../../core/storage/store/objects/delimited.ts";
import { bucketAddress } from "../stores/bucket-address.ts";
import { readS3Address } from "../stores/s3-address.ts";
import { type Bindings, bucketOf, textOf } from "./bindings.ts";

const WANTED =
  "a worker wants a bucket: bind an R2 bucket as LOKITS_BUCKET, or set LOKITS_STORE to s3://bucket, gs://bucket or azure://container";

/** Throws BadRequest for what cannot be. */
export async function openStore(bindings: Bindings, journal: Journal): Promise<ObjectStore> {
  const bound = bucketOf(bindings);
  const address = textOf(bindings, "LOKITS_STORE") ?? "";
  if (bound !== undefined) return bucketView(new R2ObjectStore(bound, clock), prefixOf(address));
  const world = { clock, random, journal };
  if (/^s3:/i.test(address)) return await openS3(address, bindings, world);
  if (/^gs:/i.test(address)) return await openGcs(address, bindings, world);
  if (/^azure:/i.test(address)) return await openAzure(address, bindings, world);
  throw new BadRequest(address === "" ? WANTED : `LOKITS_STORE is ${address}: ${WANTED}`);
}

interface World {
  readonly clock: typeof clock;
  readonly random: typeof random;
  readonly journal: Journal;
}

async function openS3(address: string, bindings: Bindings, world: World): Promise<ObjectStore> {
  const { options, prefix } = readS3Address(address);
  const settings = readS3Settings(options, textOf(bindings, "AWS_REGION"));
  const [accessKeyId, secretAccessKey, sessionToken] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
  ].map((name) => textOf(bindings, name));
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
    makeFetchS3Store({ ...settings, keys }, { ...world, credentials, digests }),
    prefix,
    settings.chunkDelimiter,
  );
}

async function openGcs(address: string, bindings: Bindings, world: World): Promise<ObjectStore> {
  const { bucket, prefix, parameters } = bucketAddress(address, ["endpoint"]);
  const endpoint = parameters.get("endpoint") ?? "";
  const settings = readGcsSettings({ bucket_name: bucket, endpoint });
  const { makeGcsStore } = await import("../../adapters/objstore/gcs/object-store.ts");
  const { tokensOf } = await import("../../adapters/objstore/gcs/credentials.ts");
  const account = textOf(bindings, "GOOGLE_CREDENTIALS");
  if (account === undefined && endpoint === "")
    throw new BadRequest("GCS needs the key file of a service account: bind GOOGLE_CREDENTIALS");
  const noFile = () => Promise.reject(new BadRequest("a worker has no files"));
  const tokens =
    account === undefined
      ? NO_TOKEN
      : tokensOf(credentialsOf(account), { clock, readFile: noFile, metadataUrl: "" });
  return bucketView(makeGcsStore(settings, { ...world, tokens }), prefix);
}

async function openAzure(address: string, bindings: Bindings, world: World): Promise<ObjectStore> {
  const { bucket, prefix, parameters } = bucketAddress(address, ["account"]);
  const settings = readAzureSettings({
    container_name: bucket,
    account_name: parameters.get("account") ?? textOf(bindings, "AZURE_STORAGE_ACCOUNT") ?? "",
    account_key: textOf(bindings, "AZURE_STORAGE_KEY") ?? "",
    connection_string: textOf(bindings, "AZURE_STORAGE_CONNECTION_STRING") ?? "",
  });
  const { makeAzureStore } = await import("../../adapters/objstore/azure/object-store.ts");
  return bucketView(
    makeAzureStore(settings, { ...world, tokens: NO_TOKEN }),
    prefix,
    settings.chunkDelimiter,
  );
}

/** Of a bound bucket only a folder can be said: `LOKITS_STORE=logs/`. */
function prefixOf(address: string): string {
  const names = address.split("/").filter((name) => name !== "");
  return names.map((name) => `${name}/`).join("");
}
