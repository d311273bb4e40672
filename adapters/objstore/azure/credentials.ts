/**
 * Azure access tokens from a managed identity, a workload identity, a service principal or the CLI.
 *
 * `@azure/identity` is not used: with its copy in the edge worker, it would take the package
 * past its limit of 150 MB.
 */

import type { Fetch } from "../../../core/lib/net/transport.ts";
import { BadRequest } from "../../../core/model/errors.ts";
import type { AzureIdentity } from "../../../core/storage/objstore/azure-settings.ts";
import {
  credentialFailure,
  decideRetry,
  RemoteFailure,
} from "../../../core/storage/objstore/failure.ts";
import {
  createRefreshingToken,
  fetchJson,
  type IssuedToken,
  isReachable,
  type MetadataAccess,
  parseTokenResponse,
  type TokenSource,
} from "../token.ts";

export interface IdentityDeps extends MetadataAccess {
  /** Runs `az` and returns its output. */
  readonly runCli?: (args: readonly string[]) => Promise<string>;
  readonly fetch?: Fetch;
  readonly readFile: (path: string) => Promise<string>;
  /**
   * The environment, for variables such as `AZURE_CLIENT_ID` and App Service's `IDENTITY_ENDPOINT`.
   */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The base URL of the instance metadata service, normally `http://169.254.169.254`. */
  readonly metadataUrl: string;
}

export type TokenIdentity = Exclude<AzureIdentity, { kind: "key" } | { kind: "sas" }>;

const STORAGE_RESOURCE = "https://storage.azure.com/";
/**
 * Statuses that the metadata service returns temporarily, while an identity is being assigned or
 * the service is being updated.
 */
const METADATA_TRANSIENT = [404, 410];
const PROBE_TIMEOUT_MS = 1000;
const LOGIN_HINT =
  "Run az login, or set AZURE_STORAGE_KEY (for a bucket), or AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET";

/**
 * Creates a source of automatically refreshed tokens. `resource` is the URL of the service to
 * access, with a trailing slash. Throws BadRequest for unsupported credentials.
 */
export function azureTokens(
  configured: TokenIdentity,
  deps: IdentityDeps,
  resource = STORAGE_RESOURCE,
): TokenSource {
  const identity =
    configured.kind === "default"
      ? identityFromEnvironment(configured.authority, deps.env)
      : configured;
  // The environment names no credentials, so this machine may be outside Azure. Try the CLI too.
  if (
    configured.kind === "default" &&
    identity.kind === "managed" &&
    !deps.env["IDENTITY_ENDPOINT"]
  )
    return createRefreshingToken(
      deps.clock,
      fromManagedIdentityOrCli(identity.clientId, deps, resource),
    );
  return createRefreshingToken(deps.clock, () => {
    if (identity.kind === "managed") return fromManagedIdentity(identity.clientId, deps, resource);
    if (identity.kind === "federated")
      return fromWorkloadIdentity(identity.authority, deps, resource);
    const { authority, tenantId, clientId: id, clientSecret: secret } = identity;
    return exchangeCredentialsForToken(deps, authority, tenantId, resource, {
      client_id: id,
      client_secret: secret,
    });
  });
}

/**
 * Chooses an identity in the order of Azure's DefaultAzureCredential: service principal, workload
 * identity, managed identity.
 */
function identityFromEnvironment(
  cloud: string,
  env: IdentityDeps["env"],
): Exclude<TokenIdentity, { kind: "default" }> {
  const {
    AZURE_TENANT_ID: tenantId,
    AZURE_CLIENT_ID: clientId,
    AZURE_CLIENT_SECRET: clientSecret,
  } = env;
  const authority = (env["AZURE_AUTHORITY_HOST"] || cloud).replace(/\/$/, "");
  if (tenantId && clientId) {
    if (clientSecret) return { kind: "principal", authority, tenantId, clientId, clientSecret };
    if (env["AZURE_FEDERATED_TOKEN_FILE"]) return { kind: "federated", authority };
    if (env["AZURE_CLIENT_CERTIFICATE_PATH"])
      throw new BadRequest(
        "AZURE_CLIENT_CERTIFICATE_PATH is not supported: use AZURE_CLIENT_SECRET, workload identity or a managed identity",
      );
  }
  return { kind: "managed", clientId: clientId || undefined };
}

/**
 * Tries the managed identity and then the Azure CLI. The first source that succeeds is used from
 * then on, so that an outage never changes the principal.
 */
function fromManagedIdentityOrCli(
  clientId: string | undefined,
  deps: IdentityDeps,
  resource: string,
): () => Promise<IssuedToken> {
  let source: "machine" | "cli" | undefined;
  return async () => {
    if (source === "machine") return await fromManagedIdentity(clientId, deps, resource);
    if (source === "cli") return await fromCli(deps, resource);
    let problem = `${deps.metadataUrl} does not respond`;
    // The probe omits the Metadata header, so a reachable service rejects it immediately.
    if (await isReachable(deps, instanceTokenUrl(clientId, deps, resource), PROBE_TIMEOUT_MS)) {
      try {
        const token = await fromManagedIdentity(clientId, deps, resource);
        source = "machine";
        return token;
      } catch (error) {
        // Only a permanent rejection falls back to the CLI. A transient failure is left to be
        // retried.
        if (!(error instanceof RemoteFailure) || decideRetry(error) !== "none") throw error;
        problem = error.message;
      }
    }
    const token = await fromCli(deps, resource).catch((error: Error) => {
      // `false` marks the failure as permanent, so it is not retried.
      throw credentialFailure(
        `found no Azure credentials (managed identity: ${problem}; az: ${error.message}). ${LOGIN_HINT}`,
        false,
      );
    });
    source = "cli";
    return token;
  };
}

async function fromCli({ runCli, clock }: IdentityDeps, resource: string): Promise<IssuedToken> {
  if (runCli === undefined) throw new Error("not available");
  const json = JSON.parse(
    await runCli(["account", "get-access-token", "--output", "json", "--resource", resource]),
  );
  // Older releases print only expiresOn, in local time.
  const expiresMs = 1000 * json.expires_on || Date.parse(json.expiresOn);
  return parseTokenResponse({
    access_token: json.accessToken,
    expires_in: (expiresMs - clock.nowMs()) / 1000,
  });
}

function instanceTokenUrl(
  clientId: string | undefined,
  { metadataUrl }: IdentityDeps,
  resource: string,
): string {
  const query = new URLSearchParams({
    "api-version": "2018-02-01",
    resource,
    ...(clientId && { client_id: clientId }),
  });
  return `${metadataUrl}/metadata/identity/oauth2/token?${query}`;
}

async function fromManagedIdentity(
  clientId: string | undefined,
  deps: IdentityDeps,
  resource: string,
): Promise<IssuedToken> {
  const { env, metadataFetch: fetch, clock } = deps;
  const { IDENTITY_ENDPOINT: endpoint, IDENTITY_HEADER: header } = env;
  const params = { resource, ...(clientId && { client_id: clientId }) };
  if (endpoint && header) {
    const query = new URLSearchParams({ "api-version": "2019-08-01", ...params });
    const headers = { "x-identity-header": header };
    const json = await fetchJson({ fetch }, `${endpoint}?${query}`, { headers });
    // App Service reports the expiry as a Unix time in seconds, not as a lifetime.
    return {
      ...parseTokenResponse(json),
      lifeMs: Number(json["expires_on"]) * 1000 - clock.nowMs(),
    };
  }
  const url = instanceTokenUrl(clientId, deps, resource);
  return parseTokenResponse(
    await fetchJson({ fetch }, url, { headers: { metadata: "true" } }, METADATA_TRANSIENT),
  );
}

async function fromWorkloadIdentity(
  configured: string,
  deps: IdentityDeps,
  resource: string,
): Promise<IssuedToken> {
  const { env, readFile } = deps;
  const clientId = env["AZURE_CLIENT_ID"] ?? "";
  const tenant = env["AZURE_TENANT_ID"] ?? "";
  const authority = (env["AZURE_AUTHORITY_HOST"] || configured).replace(/\/$/, "");
  const token = await readFile(env["AZURE_FEDERATED_TOKEN_FILE"] ?? "");
  return await exchangeCredentialsForToken(deps, authority, tenant, resource, {
    client_id: clientId,
    client_assertion: token.trim(),
    client_assertion_type: "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
  });
}

async function exchangeCredentialsForToken(
  deps: IdentityDeps,
  authority: string,
  tenant: string,
  resource: string,
  credentials: Record<string, string>,
): Promise<IssuedToken> {
  const body = new URLSearchParams({
    grant_type: "client_credentials",
    scope: `${resource}.default`,
    ...credentials,
  });
  const url = `${authority}/${encodeURIComponent(tenant)}/oauth2/v2.0/token`;
  return parseTokenResponse(await fetchJson(deps, url, { method: "POST", body }));
}
