/**
 * Verifies JWTs with the jose package. Only this folder imports jose, and it is loaded only when
 * tokens are configured.
 */

import { createLocalJWKSet, errors, importSPKI, type JWTVerifyGetKey, jwtVerify } from "jose";
import type { Fetch } from "../../core/lib/net/transport.ts";
import { Unavailable } from "../../core/model/errors.ts";
import type { TokenVerification, TokenVerifier } from "../../core/ports/authentication.ts";
import { fetchBounded } from "./bounded-fetch.ts";
import { NO_KEYS_COOLDOWN_MS, RemoteKeys } from "./jwks-cache.ts";

/** Where the keys come from. */
export type KeySource =
  | { readonly kind: "url"; readonly url: string }
  /** The text of a JWKS. */
  | { readonly kind: "jwks"; readonly text: string }
  /** One public key in PEM. */
  | { readonly kind: "pem"; readonly text: string }
  /** The URL that the issuer's OpenID configuration names. */
  | { readonly kind: "discovery" };

export interface VerifyOptions {
  readonly keys: KeySource;
  readonly issuer: string;
  readonly audience: readonly string[];
  readonly algorithms: readonly string[];
  readonly clockSkewMs: number;
  readonly fetch?: Fetch;
  readonly nowMs: () => number;
  /** The clock for the age of cached keys, which must not run backwards; `nowMs` by default. */
  readonly readExpiryMs?: () => number;
  /** Called when a JWKS refresh fails and the cached keys stay in use. */
  readonly onRefreshFailed: (error: unknown) => void;
}

const FETCH_TIMEOUT_MS = 5_000;

/**
 * Creates a verifier that checks a token's signature, issuer, audience and expiry. Verification
 * throws Unavailable if the signing keys cannot be fetched.
 */
export function joseVerifier(options: VerifyOptions): TokenVerifier {
  const { issuer, audience, algorithms, clockSkewMs, nowMs } = options;
  const getKeys = createKeyGetter(options);
  return {
    async verify(token): Promise<TokenVerification> {
      try {
        const { payload } = await jwtVerify(token, await getKeys(), {
          issuer,
          audience: [...audience],
          algorithms: [...algorithms],
          clockTolerance: clockSkewMs / 1000,
          currentDate: new Date(nowMs()),
          requiredClaims: ["exp"],
        });
        return { ok: true, claims: payload };
      } catch (error) {
        const reason = describeRejection(error);
        if (reason === undefined) {
          throw new Unavailable("failed to fetch the token signing keys", { cause: error });
        }
        return { ok: false, why: reason };
      }
    },
  };
}

type KeyGetter = () => Promise<JWTVerifyGetKey>;

function createKeyGetter({
  keys,
  issuer,
  nowMs,
  readExpiryMs = nowMs,
  onRefreshFailed,
  fetch,
}: VerifyOptions): KeyGetter {
  const remoteKeys = (url: string) =>
    new RemoteKeys(url, { nowMs: readExpiryMs, onRefreshFailed, fetch }).getKey;
  switch (keys.kind) {
    case "url": {
      const getKey = remoteKeys(keys.url);
      return async () => getKey;
    }
    case "jwks": {
      const getKey = createLocalJWKSet(JSON.parse(keys.text));
      return async () => getKey;
    }
    case "pem": {
      const { text } = keys;
      // jose checks the algorithm against the allow list before it requests the key.
      return async () =>
        ({ alg }) =>
          importSPKI(text, alg);
    }
    case "discovery":
      return discoverLazily(() => discover(issuer, remoteKeys, fetch), readExpiryMs);
  }
}

type RemoteKeysFactory = (url: string) => JWTVerifyGetKey;

/** Runs discovery once, on the first token. A failure is cached for the cooldown. */
function discoverLazily(run: KeyGetter, nowMs: () => number): KeyGetter {
  let cached: Promise<JWTVerifyGetKey> | undefined;
  let retryAtMs = Infinity;
  return () => {
    if (cached === undefined || nowMs() >= retryAtMs) {
      retryAtMs = Infinity;
      cached = run().catch((error) => {
        retryAtMs = nowMs() + NO_KEYS_COOLDOWN_MS;
        throw error;
      });
    }
    return cached;
  };
}

async function discover(
  issuer: string,
  openKeys: RemoteKeysFactory,
  fetch?: Fetch,
): Promise<JWTVerifyGetKey> {
  const url = `${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`;
  const response = await fetchBounded(
    url,
    {
      signal: AbortSignal.timeout(FETCH_TIMEOUT_MS),
      redirect: "error",
    },
    fetch,
  );
  if (!response.ok) throw new Unavailable(`${url} answers ${response.status}`);
  const { issuer: advertisedIssuer, jwks_uri: keys } = (await response.json()) as Record<
    string,
    unknown
  >;
  if (advertisedIssuer !== issuer) throw new Unavailable(`${url} belongs to a different issuer`);
  if (typeof keys !== "string") throw new Unavailable(`${url} has no jwks_uri`);
  // Keys fetched over plain HTTP could be forged in transit, so they must use the issuer's scheme.
  if (new URL(keys).protocol !== new URL(issuer).protocol) {
    throw new Unavailable(`${url} has a jwks_uri with a different protocol`);
  }
  return openKeys(keys);
}

/**
 * Explains why a token was rejected, without quoting it. Returns undefined if the error means that
 * the keys are unavailable, not that the token is invalid.
 */
function describeRejection(error: unknown): string | undefined {
  if (error instanceof errors.JWTExpired) return "the token has expired";
  if (error instanceof errors.JWTClaimValidationFailed) {
    return `the token's claim ${error.claim} is ${error.reason === "missing" ? "missing" : "invalid"}`;
  }
  if (error instanceof errors.JWKSTimeout || error instanceof errors.JWKSInvalid) return undefined;
  if (error instanceof errors.JWKSNoMatchingKey) return "the token is not signed by a known key";
  if (error instanceof errors.JWKSMultipleMatchingKeys)
    return "several keys may have signed the token";
  if (error instanceof errors.JOSEAlgNotAllowed) return "the token's algorithm is not allowed";
  if (error instanceof errors.JWSSignatureVerificationFailed)
    return "the token's signature is wrong";
  // jose uses its generic error code for an unexpected response from the key server.
  if (error instanceof errors.JOSEError && error.code !== "ERR_JOSE_GENERIC") return "no token";
  if (error instanceof TypeError) return "no configured key matches the token";
  return undefined;
}
