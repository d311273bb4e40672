/** The ports of authentication: passwords, tokens, client certificates and OpenID Connect. */

/** Compares a password with its stored hash, bcrypt or argon2. */
export interface PasswordCheck {
  /**
   * Returns false for a wrong password or a malformed hash, and never throws. It is deliberately
   * slow.
   */
  verify(password: string, hash: string): Promise<boolean>;
}

/** Verifies tokens signed by an external issuer. */
export interface TokenVerifier {
  /**
   * Returns the claims, or the reason for rejection. Throws Unavailable if the keys cannot be
   * fetched.
   */
  verify(token: string): Promise<TokenVerification>;
}

/** The statements about a user in a verified token. */
export type Claims = Readonly<Record<string, unknown>>;

export type TokenVerification =
  | { readonly ok: true; readonly claims: Claims }
  /** `why` names the failed check for the log. It never includes any part of the token. */
  | { readonly ok: false; readonly why: string };

/** The identity in a verified client certificate. */
export interface ClientCertificate {
  /** The common names of the subject. */
  readonly commonNames: readonly string[];
  /**
   * The subject alternative names, such as `DNS:agent.example`, `URI:spiffe://example/agent`,
   * `email:a@b.example` or `IP:10.0.0.1`.
   */
  readonly altNames: readonly string[];
  /** The digest of the DER encoding, in lower-case hex. */
  readonly sha256: string;
  /**
   * When the certificate expires, in Unix milliseconds. A connection may outlive its certificate.
   */
  readonly expiresMs: number;
}

/** How a password is hashed. The cost is passes for argon2, and the logarithm of rounds for bcrypt. */
export interface HashOptions {
  readonly algorithm: "argon2id" | "bcrypt";
  readonly cost: number;
}

/** The fields by which the configuration can identify a client certificate. */
export const CERTIFICATE_FIELDS = ["common_name", "alt_name", "sha256"] as const;

/** Converts a hex digest to lower case and removes the colons that openssl prints. */
export function normalizeDigest(text: string): string {
  return text.replaceAll(":", "").toLowerCase();
}

/** The random values that tie an identity provider's response to the browser that began the login. */
export interface LoginSecrets {
  readonly state: string;
  readonly nonce: string;
  /** The PKCE code verifier. */
  readonly codeVerifier: string;
}

export interface VerifiedLogin {
  readonly claims: Claims;
  readonly idToken?: string;
  /** Why the claims of the UserInfo endpoint are missing, if it was asked in vain. */
  readonly userInfoError?: string;
}

export type LoginResult =
  ({ readonly ok: true } & VerifiedLogin) | { readonly ok: false; readonly why: string };

/**
 * The client of an OpenID Connect provider, for the authorization code flow. Every method throws
 * Unavailable if the provider cannot be reached.
 */
export interface OidcClient {
  /** Returns the provider's login page, and the secrets that `finishLogin` needs. */
  startLogin(): Promise<{ readonly url: string; readonly secrets: LoginSecrets }>;
  /** Checks the parameters of the provider's redirect, redeems the code and verifies the ID token. */
  finishLogin(parameters: URLSearchParams, secrets: LoginSecrets): Promise<LoginResult>;
  /** Returns the page that ends the user's session at the provider, if it has one. */
  getLogoutUrl(idToken: string | undefined): Promise<string | undefined>;
}
