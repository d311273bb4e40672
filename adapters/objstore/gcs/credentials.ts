/**
 * Google access tokens from a service account key, a user's refresh token, workload identity
 * federation or the metadata server.
 *
 * google-auth-library is not used: with its copy in the edge worker, it would take the package past
 * its limit of 150 MB.
 */

import type { Fetch } from "../../../core/lib/net/transport.ts";
import { BadRequest } from "../../../core/model/errors.ts";
import { credentialFailure } from "../../../core/storage/objstore/failure.ts";
import {
  createRefreshingToken,
  fetchJson,
  fetchText,
  type IssuedToken,
  isReachable,
  type MetadataAccess,
  parseTokenResponse,
  type TokenSource,
} from "../token.ts";

export interface CredentialDeps extends MetadataAccess {
  /**
   * Set when the process may be running outside Google Cloud. The metadata server is then probed
   * first, and fetching a token fails without retries if the server has never responded.
   */
  readonly probesMetadata?: boolean;
  readonly fetch?: Fetch;
  /** Reads a token file, such as one mounted by Kubernetes. */
  readonly readFile: (path: string) => Promise<string>;
  /** The base URL of the metadata server, normally `http://metadata.google.internal`. */
  readonly metadataUrl: string;
}

type CredentialsJson = Readonly<Record<string, unknown>>;

const SCOPE = "https://www.googleapis.com/auth/devstorage.read_write";
/** The scope that a token needs in order to impersonate a service account. */
const PLATFORM_SCOPE = "https://www.googleapis.com/auth/cloud-platform";
const TOKEN_URL = "https://oauth2.googleapis.com/token";
const TOKEN_LIFETIME_SECONDS = 3600;
/** The timeout for probing the metadata server, including the DNS lookup. */
const PROBE_TIMEOUT_MS = 3000;

/**
 * Creates a source of automatically refreshed tokens from a parsed credentials file, or from the
 * metadata server if there is no file. Throws BadRequest for unsupported credentials.
 */
export function createGoogleTokenSource(
  credentials: CredentialsJson | undefined,
  deps: CredentialDeps,
): TokenSource {
  return createRefreshingToken(deps.clock, createTokenFetcher(credentials, deps));
}

function createTokenFetcher(
  fields: CredentialsJson | undefined,
  deps: CredentialDeps,
  scope = SCOPE,
): () => Promise<IssuedToken> {
  if (fields === undefined) return fromMetadataServer(deps);
  const { type } = fields;
  if (type === "service_account") return () => fromKey(fields, deps, scope);
  if (type === "authorized_user") return () => fromRefreshToken(deps, fields);
  if (type === "external_account") {
    const source = parseSubjectSource(fields);
    return async () =>
      await impersonate(deps, await fromWorkload(fields, source, deps), fields, scope);
  }
  if (type === "impersonated_service_account") {
    const { source_credentials: source, service_account_impersonation_url: url } = fields;
    if (!source || !url)
      throw new BadRequest(
        `${type} needs source_credentials and service_account_impersonation_url`,
      );
    const fetchSourceToken = createTokenFetcher(source as CredentialsJson, deps, PLATFORM_SCOPE);
    return async () => await impersonate(deps, await fetchSourceToken(), fields, scope);
  }
  throw new BadRequest(
    `Google credentials have the type "${type}", want service_account, impersonated_service_account, external_account or authorized_user`,
  );
}

function fromMetadataServer(deps: CredentialDeps): () => Promise<IssuedToken> {
  const { metadataUrl, metadataFetch: fetch } = deps;
  const url = `${metadataUrl}/computeMetadata/v1/instance/service-accounts/default/token`;
  let isServerPresent = !deps.probesMetadata;
  return async () => {
    isServerPresent ||= await isReachable(deps, metadataUrl, PROBE_TIMEOUT_MS);
    if (!isServerPresent)
      // `false` marks the failure as permanent, so it is not retried.
      throw credentialFailure(
        `found no Google credentials (${metadataUrl} does not respond). Run gcloud auth application-default login, or set GOOGLE_APPLICATION_CREDENTIALS`,
        false,
      );
    return parseTokenResponse(
      await fetchJson({ fetch }, url, { headers: { "metadata-flavor": "Google" } }),
    );
  };
}

async function fromKey(
  fields: CredentialsJson,
  deps: CredentialDeps,
  scope: string,
): Promise<IssuedToken> {
  const { clock } = deps;
  const url = String(fields["token_uri"] ?? TOKEN_URL);
  const nowSeconds = Math.floor(clock.nowMs() / 1000);
  const claims = {
    iss: fields["client_email"] as string,
    scope,
    aud: url,
    iat: nowSeconds,
    exp: nowSeconds + TOKEN_LIFETIME_SECONDS,
  };
  const { importPKCS8, SignJWT } = await import("jose");
  const assertion = await new SignJWT(claims)
    .setProtectedHeader({ alg: "RS256", typ: "JWT", kid: fields["private_key_id"] as string })
    .sign(await importPKCS8(String(fields["private_key"]).trim(), "RS256"));
  const grant = "urn:ietf:params:oauth:grant-type:jwt-bearer";
  return parseTokenResponse(
    await fetchJson(deps, url, buildFormPost({ grant_type: grant, assertion })),
  );
}

async function fromRefreshToken(
  deps: CredentialDeps,
  fields: CredentialsJson,
): Promise<IssuedToken> {
  const params = ["client_id", "client_secret", "refresh_token"].map((name) => [
    name,
    String(fields[name]),
  ]);
  const query = { grant_type: "refresh_token", ...Object.fromEntries(params) };
  return parseTokenResponse(
    await fetchJson(deps, String(fields["token_uri"] ?? TOKEN_URL), buildFormPost(query)),
  );
}

/**
 * The `credential_source` of an external account: the file or URL of the token to exchange for a
 * Google token.
 */
interface SubjectSource {
  /** Set for a provider-specific source such as AWS, which is not supported. */
  readonly environment_id?: string;
  readonly file?: string;
  readonly url?: string;
  readonly headers?: Record<string, string>;
  /** With the type "json", the token is in the named field. Otherwise it is the whole text. */
  readonly format?: { readonly type?: string; readonly subject_token_field_name?: string };
}

function parseSubjectSource(fields: CredentialsJson): SubjectSource {
  const source = (fields["credential_source"] ?? {}) as SubjectSource;
  if (source.environment_id !== undefined) {
    throw new BadRequest(
      `an external_account with environment_id "${source.environment_id}" is not supported: federate an OIDC token by credential_source.file or url`,
    );
  }
  if (source.file !== undefined || source.url !== undefined) return source;
  throw new BadRequest("credential_source of external_account has neither file nor url");
}

async function fromWorkload(
  fields: CredentialsJson,
  source: SubjectSource,
  deps: CredentialDeps,
): Promise<IssuedToken> {
  const token = await fetchJson(
    deps,
    String(fields["token_url"]),
    buildFormPost({
      grant_type: "urn:ietf:params:oauth:grant-type:token-exchange",
      requested_token_type: "urn:ietf:params:oauth:token-type:access_token",
      audience: String(fields["audience"]),
      scope: PLATFORM_SCOPE,
      subject_token_type: String(fields["subject_token_type"]),
      subject_token: await subjectToken(source, deps),
    }),
  );
  return parseTokenResponse(token);
}

/**
 * Returns the token of the service account that the fields name, or `sourceToken` if they name
 * none.
 */
async function impersonate(
  deps: CredentialDeps,
  sourceToken: IssuedToken,
  fields: CredentialsJson,
  scope: string,
): Promise<IssuedToken> {
  const account = fields["service_account_impersonation_url"];
  if (typeof account !== "string") return sourceToken;
  const response = await fetchJson(deps, account, {
    method: "POST",
    headers: {
      authorization: `Bearer ${sourceToken.token}`,
      "content-type": "application/json",
    },
    body: JSON.stringify({
      scope: [scope],
      delegates: fields["delegates"],
      lifetime: `${TOKEN_LIFETIME_SECONDS}s`,
    }),
  });
  return parseTokenResponse({
    access_token: response["accessToken"],
    expires_in: TOKEN_LIFETIME_SECONDS,
  });
}

async function subjectToken(
  { file, url, headers = {}, format }: SubjectSource,
  deps: CredentialDeps,
): Promise<string> {
  const field = format?.type === "json" ? (format.subject_token_field_name ?? "") : undefined;
  if (file !== undefined) {
    const text = await deps.readFile(file);
    return field === undefined ? text.trim() : String((JSON.parse(text) as CredentialsJson)[field]);
  }
  if (field !== undefined) return String((await fetchJson(deps, url!, { headers }))[field]);
  return (await fetchText(deps, url!, { headers })).trim();
}

function buildFormPost(fields: Record<string, string>): RequestInit {
  return { method: "POST", body: new URLSearchParams(fields) };
}
