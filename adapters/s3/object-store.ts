/**
 * Buckets through Amazon's own client, which knows every way to credentials: keys, profiles, web identity
 * (IRSA), containers, machines. The client signs and speaks HTTP; trying again, pace and proof are ours
 * (core/remote). Importing this file takes a while, so cmd does it only when a bucket is opened.
 */

import { readFileSync } from "node:fs";
import { S3Client, type S3ClientConfig } from "@aws-sdk/client-s3";
import type { ObjectStore } from "../../core/ports/object-store.ts";
import { openRemote, REQUESTS_MAX, type RemoteWorld } from "../../core/remote/open.ts";
import type { S3Settings } from "../../core/remote/s3-settings.ts";
import { ClientWire } from "./client-wire.ts";

/** Where neither the settings nor the environment name a region. */
const DEFAULT_REGION = "us-east-1";
const CONNECT_MS = 5000;

export function makeS3Store(settings: S3Settings, world: RemoteWorld): ObjectStore {
  const client = new S3Client(configOf(settings, world.requestsMax ?? REQUESTS_MAX));
  return openRemote(new ClientWire(client, settings), settings, world);
}

/** Where the settings name none: Amazon's variables, then the profile in ~/.aws/config, as the client finds them. */
export async function ownRegion(): Promise<string | undefined> {
  return await new S3Client({}).config.region().catch(() => undefined);
}

function configOf(settings: S3Settings, requestsMax: number): S3ClientConfig {
  const { endpoint, region, keys, http, pathStyle, insecure } = settings;
  const { proxy } = http;
  const agent = {
    ...{ keepAlive: true, keepAliveMsecs: http.idleMs, maxSockets: requestsMax },
    ...(proxy !== undefined && { proxyEnv: { HTTP_PROXY: proxy, HTTPS_PROXY: proxy } }),
  };
  return {
    ...(endpoint !== undefined && { endpoint }),
    ...(keys !== undefined && { credentials: keys }),
    region: region ?? DEFAULT_REGION,
    tls: !insecure,
    forcePathStyle: pathStyle,
    followRegionRedirects: true,
    maxAttempts: 1, // The Caller tries again, and knows the pace of the prefix.
    // Bytes are proved in core/remote, alike for every adapter.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    requestHandler: {
      connectionTimeout: CONNECT_MS,
      httpAgent: agent,
      httpsAgent: {
        ...agent,
        rejectUnauthorized: http.verify,
        ...(http.caFile !== undefined && { ca: readFileSync(http.caFile) }),
      },
    },
  };
}
