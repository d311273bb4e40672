/**
 * The HTTP client with which the ruler calls a receiver (an Alertmanager, webhook or remote write
 * endpoint). On top of Prometheus's `http_config`, it supports AWS request signing (`sigv4`), Azure
 * AD tokens (`azuread`) and custom headers (`http_headers`).
 */

import { Signer } from "../../../adapters/objstore/s3/sign.ts";
import type { TokenSource } from "../../../adapters/objstore/token.ts";
import type { Item } from "../../../core/config/value.ts";
import { sha256Hex } from "../../../core/lib/bytes/digest.ts";
import type { PostRequest } from "../../../core/ruler/send/endpoint.ts";
import { AZURE_CLOUDS } from "../../../core/ruler/send/remote-write-keys.ts";
import { hasBlock } from "../../../core/ruler/send/untyped-block.ts";
import type { AwsCredentials } from "../../../core/storage/objstore/s3-credentials.ts";
import { awsCredentials, azureCredentials } from "../../platform/cloud-identity.ts";
import { HttpClient } from "../../platform/http-client.ts";
import { runtime } from "../../platform/runtime.ts";
import { readTextFileSync } from "../../platform/text-file.ts";

/** Where AKS mounts a workload's token. */
const AZURE_TOKEN_FILE = "/var/run/secrets/azure/tokens/azure-identity-token";

interface AwsSigning {
  readonly region: string;
  readonly credentials: AwsCredentials;
  readonly signer: Signer;
}

export class ReceiverClient {
  readonly #httpConfig: Item;
  readonly #client: HttpClient;
  readonly #azureTokens: TokenSource | undefined;
  #awsSigning: AwsSigning | undefined;

  constructor(httpConfig: Item) {
    this.#httpConfig = httpConfig;
    this.#client = new HttpClient(httpConfig);
    this.#azureTokens = hasBlock(httpConfig, "azuread") ? azureAdTokens(httpConfig) : undefined;
  }

  /** Sends an authenticated request. Redirects are not followed. */
  async send(
    method: "GET" | "POST",
    url: string,
    { headers: requestHeaders, body, signal }: PostRequest,
  ): Promise<Response> {
    let headers = { ...extraHeaders(this.#httpConfig), ...requestHeaders };
    const token = await this.#azureTokens?.token(signal);
    if (token !== undefined) headers["authorization"] = `Bearer ${token}`;
    if (hasBlock(this.#httpConfig, "sigv4")) {
      this.#awsSigning ??= await awsSigning(this.#httpConfig);
      const { region, credentials, signer } = this.#awsSigning;
      const request = {
        method,
        url: new URL(url),
        headers,
        bodyHash: sha256Hex(body),
      };
      headers = signer.sign(request, {
        keys: await credentials.keys(),
        region,
        timeMs: runtime.clock.nowMs(),
      });
    }
    const requestBody = method === "GET" ? null : (body as Uint8Array<ArrayBuffer>);
    const response = await this.#client.fetch(url, { method, headers, body: requestBody, signal });
    if (response.status === 401 && token !== undefined) this.#azureTokens?.invalidate(token);
    return response;
  }
}

/**
 * Builds the headers configured in `http_headers`. Files are read on every request, so that a
 * rotated secret takes effect.
 */
function extraHeaders(httpConfig: Item): Record<string, string> {
  const headers = new Headers();
  for (const [key, values] of Object.entries(httpConfig)) {
    // Keys have the form `http_headers.<name>.<kind>`, where the kind is `values`, `secrets` or
    // `files`.
    const [, name, kind] = /^http_headers\.(.+)\.(\w+)$/.exec(key) ?? [];
    if (name === undefined) continue;
    for (const value of [values].flat().map(String))
      headers.append(name, kind === "files" ? readTextFileSync(value).trim() : value);
  }
  return Object.fromEntries(headers);
}

async function awsSigning(httpConfig: Item, env = process.env): Promise<AwsSigning> {
  const setting = (key: string) => String(httpConfig[`sigv4.${key}`] ?? "");
  const profile = setting("profile");
  const region =
    setting("region") ||
    env["AWS_REGION"] ||
    env["AWS_DEFAULT_REGION"] ||
    (await (
      await import("../../../adapters/objstore/s3-sdk/object-store.ts")
    ).resolveSdkRegion(profile));
  if (!region) throw new Error("sigv4 has no region: set sigv4.region or AWS_REGION");
  const keys = { accessKeyId: setting("access_key"), secretAccessKey: setting("secret_key") };
  const identity = {
    region,
    profile,
    keys: keys.accessKeyId === "" ? undefined : keys,
    roleArn: setting("role_arn"),
    externalId: setting("external_id"),
    stsFips: httpConfig["sigv4.use_fips_sts_endpoint"] === true,
  };
  // "aps" is the signing name of Amazon Managed Service for Prometheus.
  const signer = new Signer(setting("service_name") || "aps");
  return { region, signer, credentials: await awsCredentials(identity, env) };
}

function azureAdTokens(httpConfig: Item, env = process.env): TokenSource {
  const setting = (key: string) => String(httpConfig[`azuread.${key}`] ?? "");
  const cloud = AZURE_CLOUDS.get(setting("cloud") || "AzurePublic")!;
  const authority = (env["AZURE_AUTHORITY_HOST"] || cloud.authority).replace(/\/$/, "");
  const resource = setting("scope").replace(/\.default$/, "") || cloud.resource;
  if (hasBlock(httpConfig, "azuread.oauth")) {
    const principal = {
      tenantId: setting("oauth.tenant_id"),
      clientId: setting("oauth.client_id"),
      clientSecret: setting("oauth.client_secret"),
    };
    return azureCredentials({ kind: "principal", authority, ...principal }, env, resource);
  }
  if (hasBlock(httpConfig, "azuread.managed_identity"))
    return azureCredentials(
      { kind: "managed", clientId: setting("managed_identity.client_id") },
      env,
      resource,
    );
  if (hasBlock(httpConfig, "azuread.sdk")) {
    const tenant = setting("sdk.tenant_id") || env["AZURE_TENANT_ID"];
    return azureCredentials(
      { kind: "default", authority },
      { ...env, AZURE_TENANT_ID: tenant },
      resource,
    );
  }
  const workload = {
    AZURE_TENANT_ID: setting("workload_identity.tenant_id") || env["AZURE_TENANT_ID"],
    AZURE_CLIENT_ID: setting("workload_identity.client_id") || env["AZURE_CLIENT_ID"],
    AZURE_FEDERATED_TOKEN_FILE:
      setting("workload_identity.token_file_path") ||
      env["AZURE_FEDERATED_TOKEN_FILE"] ||
      AZURE_TOKEN_FILE,
  };
  return azureCredentials({ kind: "federated", authority }, workload, resource);
}
