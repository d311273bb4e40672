/** Opens S3 buckets from a URL or a configuration block. */

import { VolatileObjectStore } from "../../core/lib/in-memory/object-store.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import {
  chunkDelimiter,
  readS3Settings,
  type S3Options,
  type S3Settings,
} from "../../core/storage/objstore/s3-settings.ts";
import { bucketView } from "../../core/storage/store/objects/chunk-delimiter.ts";
import type { Env } from "../platform/env.ts";
import {
  type OpenedStore,
  type RemoteOpener,
  readOptions,
  type SettingReader,
  type StoreTelemetry,
} from "./remote-opener.ts";
import { readS3Address } from "./s3-address.ts";
import { connectS3 } from "./s3-client.ts";

export const S3: RemoteOpener = {
  openFromUrl: openS3,
  openFromConfig: async (read, telemetry) => {
    const options = readS3Options(read);
    return {
      objects: await openS3Options(options, process.env, telemetry),
      remote: formatS3Location(options),
      chunkDelimiter: chunkDelimiter(options),
    };
  },
};

/** Opens a store from a URL such as `s3://bucket/prefix?region=eu-west-1`. */
export async function openS3(address: string, env: Env = process.env): Promise<OpenedStore> {
  const { options, prefix, name } = readS3Address(address);
  const store = await openS3Options(options, env);
  const objects = bucketView(store, prefix, chunkDelimiter(options));
  const remote = formatS3Location(options, env);
  return { objects, form: "plain", name, ...(remote && { remote: remote + prefix }) };
}

/**
 * Opens a store from the options of Loki's `storage_config.aws` block. Throws BadRequest, with
 * Loki's message, if they are invalid.
 */
export async function openS3Options(
  options: S3Options,
  env: Env = process.env,
  telemetry: StoreTelemetry = {},
): Promise<ObjectStore> {
  if (options.s3?.startsWith("inmemory:")) return new VolatileObjectStore();
  return await connectS3(resolveSettings(options, env), env, telemetry);
}

function resolveSettings(options: S3Options, env: Env): S3Settings {
  const endpoint = options.endpoint || env["AWS_ENDPOINT_URL_S3"] || env["AWS_ENDPOINT_URL"];
  // The environment's endpoint applies only if the options have neither an endpoint nor a URL.
  const keepsEndpoint = options.endpoint || options.s3 || endpoint === undefined;
  return readS3Settings(
    keepsEndpoint ? options : { ...options, endpoint },
    env["AWS_REGION"] || env["AWS_DEFAULT_REGION"],
  );
}

/**
 * Identifies a store by host and buckets: `s3://127.0.0.1:9000/logs/`. AWS bucket names are global,
 * so the host is omitted there. In-memory stores have no identity.
 */
export function formatS3Location(options: S3Options, env: Env = process.env): string | undefined {
  if (options.s3?.startsWith("inmemory:")) return undefined;
  const { endpoint, buckets } = resolveSettings(options, env);
  const host = endpoint === undefined ? "" : new URL(endpoint).host;
  return `s3://${host.endsWith("amazonaws.com") ? "" : host}/${buckets.join(",")}/`;
}

/** Loki's default retry count. It is treated as unset, so that our own default applies. */
const LOKI_DEFAULT_RETRIES = 5;

/** Reads the S3 options from a configuration block, converting durations to milliseconds. */
export function readS3Options(read: SettingReader): S3Options {
  const options = readOptions<Required<S3Options>>("aws", read);
  const { max_retries: _, ...periods } = options.backoff_config;
  const maxRetries = Number(read("backoff_config.max_retries") ?? LOKI_DEFAULT_RETRIES);
  return maxRetries === LOKI_DEFAULT_RETRIES ? { ...options, backoff_config: periods } : options;
}
