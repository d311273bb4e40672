/** How the ruler reaches Alertmanagers and Prometheus: with the client that the agent has for the same block of settings. */

import { nativeDigests } from "../../../adapters/bun/digests.ts";
import { systemResolver } from "../../../adapters/dns/resolver.ts";
import { Signer } from "../../../adapters/fetch/s3/sign.ts";
import type { Item } from "../../../core/config/value.ts";
import type { Endpoint, Network, Posted } from "../../../core/ruler/send/endpoint.ts";
import { HttpClient } from "../../ingest/agent/http-client.ts";
import { runtime } from "../runtime.ts";

export function rulerNetwork(): Network {
  // A client keeps its token of OAuth.
  const clients = new WeakMap<Item, HttpClient>();
  return {
    clock: runtime.clock,
    resolver: systemResolver,
    post: async (endpoint, posted) => {
      const { url, http } = endpoint;
      const client = clients.get(http) ?? new HttpClient(http);
      clients.set(http, client);
      const headers =
        http["sigv4.region"] === undefined ? posted.headers : await signed(endpoint, posted);
      const body = posted.body as Uint8Array<ArrayBuffer>;
      return await client.fetch(url, {
        method: "POST",
        headers,
        body,
        signal: posted.signal,
        redirect: "manual",
      });
    },
  };
}

/** For Amazon's managed Prometheus. */
async function signed(
  { url, http }: Endpoint,
  { headers, body }: Posted,
): Promise<Record<string, string>> {
  const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN } = http["sigv4.access_key"]
    ? ({} as NodeJS.ProcessEnv)
    : process.env;
  const keys = {
    accessKeyId: String(http["sigv4.access_key"] ?? AWS_ACCESS_KEY_ID ?? ""),
    secretAccessKey: String(http["sigv4.secret_key"] ?? AWS_SECRET_ACCESS_KEY ?? ""),
    ...(AWS_SESSION_TOKEN && { sessionToken: AWS_SESSION_TOKEN }),
  };
  if (keys.accessKeyId === "" || http["sigv4.role_arn"] || http["sigv4.profile"]) {
    throw new Error(
      "sigv4 takes access_key and secret_key, or AWS_ACCESS_KEY_ID; profiles and roles are not implemented",
    );
  }
  const how = {
    keys,
    region: String(http["sigv4.region"]),
    timeMs: runtime.clock.nowMs(),
  };
  return new Signer("aps", nativeDigests).sign(
    { method: "POST", url: new URL(url), headers, bodyHash: nativeDigests.sha256Hex(body) },
    how,
  );
}
