/**
 * Implements the OpenID Connect client with openid-client (https://github.com/panva/openid-client),
 * which checks the state, and the ID token's signature, issuer, audience, expiry and nonce.
 */
import * as openid from "openid-client";
import type { Fetch } from "../../core/lib/net/transport.ts";
import { Unavailable } from "../../core/model/errors.ts";
import type {
  Claims,
  LoginResult,
  LoginSecrets,
  OidcClient,
  VerifiedLogin,
} from "../../core/ports/authentication.ts";

export interface OidcClientOptions {
  readonly issuer: string;
  readonly clientId: string;
  /** Empty for a public client, which relies on PKCE alone. */
  readonly clientSecret: string;
  readonly scopes: readonly string[];
  readonly redirectUrl: string;
  readonly postLogoutUrl: string;
  /** Whether the ID token's claims call for those of the UserInfo endpoint. */
  readonly needsUserInfo: (claims: Claims) => "required" | "optional" | "no";
  /** Must throw Unavailable if the request fails. */
  readonly fetch: Fetch;
}

const TIMEOUT_SECONDS = 10;

/** Fetches the provider's metadata and returns its client. Throws Unavailable if that fails. */
export async function discoverProvider(options: OidcClientOptions): Promise<OidcClient> {
  return new ProviderClient(await discover(options, openid.None()), options);
}

async function discover(options: OidcClientOptions, clientAuth: openid.ClientAuth) {
  const issuer = new URL(options.issuer);
  // By default the library trusts TLS instead of verifying the ID token's signature.
  const execute = [openid.enableNonRepudiationChecks];
  // The configuration accepts http only for a provider on this machine.
  if (issuer.protocol === "http:") execute.push(openid.allowInsecureRequests);
  try {
    return await openid.discovery(issuer, options.clientId, undefined, clientAuth, {
      execute,
      timeout: TIMEOUT_SECONDS,
      [openid.customFetch]: (url, init) => options.fetch(url, init as RequestInit),
    });
  } catch (cause) {
    throw new Unavailable(
      `the OpenID configuration of auth.oidc.issuer cannot be loaded: ${describeError(cause)}`,
      { cause },
    );
  }
}

/**
 * Lists the methods to try. The metadata says which ones the provider has, but not which one this
 * client is registered for. The body comes first, as providers disagree on how Basic is encoded.
 */
function listClientAuths(secret: string, metadata: openid.ServerMetadata): openid.ClientAuth[] {
  if (secret === "") return [openid.None()];
  const basic = openid.ClientSecretBasic(secret);
  return metadata.token_endpoint_auth_methods_supported?.includes("client_secret_post")
    ? [openid.ClientSecretPost(secret), basic]
    : [basic];
}

class ProviderClient implements OidcClient {
  readonly #provider: openid.Configuration;
  readonly #options: OidcClientOptions;
  /** The method that worked last is first. */
  #clientAuths: readonly openid.ClientAuth[];

  constructor(provider: openid.Configuration, options: OidcClientOptions) {
    this.#provider = provider;
    this.#options = options;
    this.#clientAuths = listClientAuths(options.clientSecret, provider.serverMetadata());
  }

  async startLogin() {
    const secrets = {
      state: openid.randomState(),
      nonce: openid.randomNonce(),
      codeVerifier: openid.randomPKCECodeVerifier(),
    };
    const url = openid.buildAuthorizationUrl(this.#provider, {
      redirect_uri: this.#options.redirectUrl,
      scope: this.#options.scopes.join(" "),
      state: secrets.state,
      nonce: secrets.nonce,
      code_challenge: await openid.calculatePKCECodeChallenge(secrets.codeVerifier),
      code_challenge_method: "S256",
    });
    return { url: url.href, secrets };
  }

  async finishLogin(parameters: URLSearchParams, secrets: LoginSecrets): Promise<LoginResult> {
    try {
      const login = await this.#verifyLogin(parameters, secrets);
      return { ok: true, ...login, claims: this.#markUnverified(login.claims) };
    } catch (cause) {
      const why = describeError(cause);
      if (!isOutage(cause)) return { ok: false, why };
      throw new Unavailable(`the identity provider is unavailable: ${why}`, { cause });
    }
  }

  /** Some providers that support a verification claim omit it instead of sending false. */
  #markUnverified(claims: Claims): Claims {
    const supported = this.#provider.serverMetadata().claims_supported;
    const verdicts = ["email_verified", "phone_number_verified"]
      .filter((name) => supported?.includes(name))
      .map((name) => [name, claims[name] ?? false]);
    return { ...claims, ...Object.fromEntries(verdicts) };
  }

  async #verifyLogin(parameters: URLSearchParams, secrets: LoginSecrets): Promise<VerifiedLogin> {
    const provider = this.#provider;
    const tokens = await this.#redeemCode(parameters, secrets);
    const claims = tokens.claims()!;
    const login = { claims, idToken: tokens.id_token! };
    const need = this.#options.needsUserInfo(claims);
    if (need === "no" || provider.serverMetadata().userinfo_endpoint === undefined) return login;
    try {
      const userInfo = await openid.fetchUserInfo(provider, tokens.access_token, claims.sub);
      return { ...login, claims: mergeClaims(claims, userInfo) };
    } catch (cause) {
      const userInfoError = `the UserInfo request failed: ${describeError(cause)}`;
      // Some providers always reject the request. An outage passes, so the user should try again.
      if (need === "required" && isOutage(cause)) throw new Unavailable(userInfoError, { cause });
      return { ...login, userInfoError };
    }
  }

  /** A provider authenticates the client before it consumes the code, so a retry can succeed. */
  async #redeemCode(parameters: URLSearchParams, secrets: LoginSecrets) {
    const callbackUrl = new URL(`${this.#options.redirectUrl}?${parameters}`);
    const clientAuths = this.#clientAuths;
    let rejection: unknown;
    for (const clientAuth of clientAuths) {
      // A new configuration fetches the signing keys again. A shared one would reject a new key for
      // a minute after its last fetch.
      const provider = await discover(this.#options, clientAuth);
      try {
        const tokens = await openid.authorizationCodeGrant(provider, callbackUrl, {
          expectedState: secrets.state,
          expectedNonce: secrets.nonce,
          pkceCodeVerifier: secrets.codeVerifier,
          idTokenExpected: true,
        });
        this.#clientAuths = [...new Set([clientAuth, ...clientAuths])];
        return tokens;
      } catch (error) {
        if (!isClientRejected(error)) throw error;
        rejection ??= error;
      }
    }
    throw rejection;
  }

  async getLogoutUrl(idToken: string | undefined): Promise<string | undefined> {
    if (this.#provider.serverMetadata().end_session_endpoint === undefined) return undefined;
    const { postLogoutUrl } = this.#options;
    return openid.buildEndSessionUrl(this.#provider, {
      post_logout_redirect_uri: postLogoutUrl,
      // Amazon Cognito's name for the same parameter.
      logout_uri: postLogoutUrl,
      ...(idToken !== undefined && { id_token_hint: idToken }),
    }).href;
  }
}

/** The ID token takes precedence, but a source can vouch only for the address that it reports. */
function mergeClaims(idClaims: Claims, userInfo: Claims): Claims {
  const merged = { ...userInfo, ...idClaims };
  const verdicts = [idClaims, userInfo]
    .filter(
      (source) =>
        source["email"] === merged["email"] || String(source["email_verified"]) === "false",
    )
    .map((source) => source["email_verified"]);
  return { ...merged, email_verified: verdicts[0] ?? verdicts[1] };
}

function isClientRejected(error: unknown): boolean {
  const code = error instanceof openid.ResponseBodyError ? error.error : "";
  return code === "invalid_client" || code === "unauthorized_client" || getStatus(error) === 401;
}

/** Returns the HTTP status of the response that caused the error, or 0. */
function getStatus(error: unknown): number {
  if (
    error instanceof openid.ResponseBodyError ||
    error instanceof openid.WWWAuthenticateChallengeError
  )
    return error.status;
  return error instanceof Error && error.cause instanceof Response ? error.cause.status : 0;
}

/** The library wraps the error that names the failed check in a general one. */
function unwrapError(error: unknown): unknown {
  return error instanceof openid.ClientError && error.cause instanceof Error ? error.cause : error;
}

function isOutage(error: unknown): boolean {
  const status = getStatus(error);
  if (status >= 500 || status === 429) return true;
  const cause = unwrapError(error);
  return cause instanceof Unavailable || (cause instanceof Error && cause.name === "TimeoutError");
}

function describeError(error: unknown): string {
  if (
    error instanceof openid.ResponseBodyError ||
    error instanceof openid.AuthorizationResponseError
  ) {
    return `the provider responded with ${error.error} ${error.error_description ?? ""}`.trim();
  }
  const status = getStatus(error);
  if (status >= 300) return `the provider responded with status ${status}`;
  const cause = unwrapError(error);
  return cause instanceof Error ? cause.message : String(cause);
}
