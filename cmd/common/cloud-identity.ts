/** Credentials of AWS and Azure as this process finds them, for object stores and remote write alike. */

import { readFile } from "node:fs/promises";
import { systemClock as clock } from "../../adapters/bun/clock.ts";
import { azureTokens, type TokenIdentity } from "../../adapters/fetch/azure/credentials.ts";
import type { TokenSource } from "../../adapters/fetch/token.ts";
import type { AwsIdentity } from "../../adapters/s3/credentials.ts";
import { type AwsCredentials, staticCredentials } from "../../core/remote/s3-credentials.ts";
import type { StaticKeys } from "../../core/remote/s3-url.ts";
import type { Transport } from "../../core/remote/transport.ts";
import { trustSystemAuthorities } from "./authorities.ts";
import { systemFetch } from "./network.ts";
import { proxyOf } from "./proxy.ts";

type Env = Readonly<Record<string, string | undefined>>;

/** `tls` is for STS. The SDK is loaded only when static keys do not do. */
export async function awsCredentials(
  identity: AwsIdentity,
  env: Env,
  tls: Transport["tls"] = {},
): Promise<AwsCredentials> {
  const keys = identity.keys ?? (identity.profile ? undefined : environmentKeys(env));
  if (keys !== undefined && !identity.roleArn) return staticCredentials(keys);
  const { chainCredentials } = await import("../../adapters/s3/credentials.ts");
  const sts =
    identity.stsEndpoint ||
    env["AWS_ENDPOINT_URL_STS"] ||
    env["AWS_ENDPOINT_URL"] ||
    `https://sts.${identity.region}.amazonaws.com`;
  await trustSystemAuthorities(sts);
  const proxy = proxyOf(new URL(sts), env);
  return chainCredentials({ ...identity, keys }, { tls, ...(proxy && { proxy }) }, clock);
}

/** The first link of the SDK's chain. */
function environmentKeys(env: Env): StaticKeys | undefined {
  const { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: token } = env;
  if (env["AWS_PROFILE"] || !id || !secret) return undefined;
  return { accessKeyId: id, secretAccessKey: secret, ...(token && { sessionToken: token }) };
}

/** Throws BadRequest. */
export function azureCredentials(
  identity: TokenIdentity,
  env: Env,
  resource?: string,
): TokenSource {
  const host = env["AZURE_POD_IDENTITY_AUTHORITY_HOST"] || "http://169.254.169.254";
  const world = {
    clock,
    env,
    fetch: systemFetch,
    readFile: (path: string) => readFile(path, "utf8"),
    metadataUrl: host.replace(/\/$/, ""),
  };
  return azureTokens(identity, world, resource);
}
