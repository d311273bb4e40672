/** Who asks Azure, for whom no key is configured: the machine, a workload by the token of its platform, or a principal. */

import type { Fetch } from "../../../core/lib/net/transport.ts";
import { BadRequest } from "../../../core/model/errors.ts";
import type { AzureIdentity } from "../../../core/storage/objstore/azure-settings.ts";
import {
  credentialFailure,
  cureOf,
  RemoteFailure,
} from "../../../core/storage/objstore/failure.ts";
import {
  askJson,
  isReachable,
  type MetadataAccess,
  type NewToken,
  renewedToken,
  type TokenSource,
  tokenOf,
} from "../token.ts";

export interface IdentityWorld extends MetadataAccess {
  /** Runs `az` and returns its output. */
  readonly runCli?: (args: readonly string[]) => Promise<string>;
  readonly fetch?: Fetch;
  readonly readFile: (path: string) => Promise<string>;
  /** `AZURE_CLIENT_ID` and the like, which platforms set; `IDENTITY_ENDPOINT` of App Service. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** `http://169.254.169.254` */
  readonly metadataUrl: string;
}

export type TokenIdentity = Exclude<AzureIdentity, { kind: "key" } | { kind: "sas" }>;

const STORAGE = "https://storage.azure.com/";
/** The instance metadata service answers these while an identity is being assigned, or while it is updated. */
const METADATA_TRANSIENT = [404, 410];
const PROBE_MS = 1000;
const REMEDY =
  "Run az login, or set AZURE_STORAGE_KEY (for a bucket), or AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET";

/** `resource` is what the tokens are for, and ends in a slash. Throws BadRequest. */
export function azureTokens(
  configured: TokenIdentity,
  world: IdentityWorld,
  resource = STORAGE,
): TokenSource {
  const identity =
    configured.kind === "default" ? fromEnvironment(configured.authority, world.env) : configured;
  if (
    configured.kind === "default" &&
    identity.kind === "managed" &&
    !world.env["IDENTITY_ENDPOINT"]
  )
    return renewedToken(world.clock, machineOrCli(identity.clientId, world, resource));
  return renewedToken(world.clock, () => {
    if (identity.kind === "managed") return fromMachine(identity.clientId, world, resource);
    if (identity.kind === "federated") return fromWorkload(identity.authority, world, resource);
    const { authority, tenantId, clientId: id, clientSecret: secret } = identity;
    return exchange(world, authority, tenantId, resource, { client_id: id, client_secret: secret });
  });
}

/** The order of Azure's DefaultAzureCredential: a service principal, workload identity, the machine. */
function fromEnvironment(
  cloud: string,
  env: IdentityWorld["env"],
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

/** The first source that gives a token is kept, so that an outage never changes the principal. */
function machineOrCli(
  clientId: string | undefined,
  world: IdentityWorld,
  resource: string,
): () => Promise<NewToken> {
  let source: "machine" | "cli" | undefined;
  return async () => {
    if (source === "machine") return await fromMachine(clientId, world, resource);
    if (source === "cli") return await fromCli(world, resource);
    let problem = `${world.metadataUrl} does not respond`;
    // Without its Metadata header, the service refuses the probe at once.
    if (await isReachable(world, instanceTokenUrl(clientId, world, resource), PROBE_MS)) {
      try {
        const token = await fromMachine(clientId, world, resource);
        source = "machine";
        return token;
      } catch (error) {
        if (!(error instanceof RemoteFailure) || cureOf(error) !== "none") throw error;
        problem = error.message;
      }
    }
    const token = await fromCli(world, resource).catch((error: Error) => {
      throw credentialFailure(
        `found no Azure credentials (managed identity: ${problem}; az: ${error.message}). ${REMEDY}`,
        false,
      );
    });
    source = "cli";
    return token;
  };
}

async function fromCli({ runCli, clock }: IdentityWorld, resource: string): Promise<NewToken> {
  if (runCli === undefined) throw new Error("not available");
  const json = JSON.parse(
    await runCli(["account", "get-access-token", "--output", "json", "--resource", resource]),
  );
  // Older releases print only expiresOn, in local time.
  const expiresMs = 1000 * json.expires_on || Date.parse(json.expiresOn);
  return tokenOf({
    access_token: json.accessToken,
    expires_in: (expiresMs - clock.nowMs()) / 1000,
  });
}

function instanceTokenUrl(
  clientId: string | undefined,
  { metadataUrl }: IdentityWorld,
  resource: string,
): string {
  const query = new URLSearchParams({
    "api-version": "2018-02-01",
    resource,
    ...(clientId && { client_id: clientId }),
  });
  return `${metadataUrl}/metadata/identity/oauth2/token?${query}`;
}

async function fromMachine(
  clientId: string | undefined,
  world: IdentityWorld,
  resource: string,
): Promise<NewToken> {
  const { env, metadataFetch: fetch, clock } = world;
  const { IDENTITY_ENDPOINT: endpoint, IDENTITY_HEADER: header } = env;
  const own = { resource, ...(clientId && { client_id: clientId }) };
  if (endpoint && header) {
    const query = new URLSearchParams({ "api-version": "2019-08-01", ...own });
    const headers = { "x-identity-header": header };
    const json = await askJson({ fetch }, `${endpoint}?${query}`, { headers });
    // It says when the token ends, in seconds since 1970.
    return { ...tokenOf(json), lifeMs: Number(json["expires_on"]) * 1000 - clock.nowMs() };
  }
  const url = instanceTokenUrl(clientId, world, resource);
  return tokenOf(
    await askJson({ fetch }, url, { headers: { metadata: "true" } }, METADATA_TRANSIENT),
  );
}

async function fromWorkload(
  configured: string,
  world: IdentityWorld,
  resource: string,
): Promise<NewToken> {
  const { env, readFile } = world;
  const clientId = env["AZURE_CLIENT_ID"] ?? "";
  const tenant = env["AZURE_TENANT_ID"] ?? "";
  const authority = (env["AZURE_AUTHORITY_HOST"] || configured).replace(/\/$/, "");
  const token = await readFile(env["AZURE_FEDERATED_TOKEN_FILE"] ?? "");
  return await exchange(world, authority, tenant, resource, {
    client_id: clientId,
    client_assertion: token.trim(),
    client_assertion_type: "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
  });
}

async function exchange(
  world: IdentityWorld,
  authority: string,
  tenant: string,
  resource: string,
  who: Record<string, string>,
): Promise<NewToken> {
  const body = new URLSearchParams({
    grant_type: "client_credentials",
    scope: `${resource}.default`,
    ...who,
  });
  const url = `${authority}/${encodeURIComponent(tenant)}/oauth2/v2.0/token`;
  return tokenOf(await askJson(world, url, { method: "POST", body }));
}
