/**
 * Authenticates a request by password, bearer token, JWT or client certificate. Secrets never
 * appear in responses or logs.
 */

import { LRUCache } from "lru-cache";
import type { ClientCertificate, TokenVerifier } from "../../ports/authentication.ts";
import { AT_EVERY_LEVEL, type Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { type ParsedAuthorization, parseAuthorization } from "./authorization-header.ts";
import { findToken, type StoredToken } from "./bearer-tokens.ts";
import { findCertificate, type KnownCertificate } from "./certificates.ts";
import { type ClaimMapping, grantsFromClaims, nameFromClaims } from "./claims.ts";
import type { Grants } from "./grants.ts";
import { type PasswordDeps, PasswordVerifier, type User } from "./passwords.ts";
import { Throttle, type ThrottleSettings } from "./throttle.ts";

/** The authentication methods. One that is omitted is disabled. */
export interface AuthenticatorSettings {
  readonly realm: string;
  readonly users: readonly User[];
  readonly tokens: readonly StoredToken[];
  readonly jwt?: ClaimMapping & { readonly verifier: TokenVerifier };
  readonly certificates: readonly KnownCertificate[];
  /**
   * The grants of a certificate that the client CA signed but `certificates` does not list. If
   * undefined, such certificates are rejected.
   */
  readonly unlistedCertificateGrants?: Grants;
  readonly throttle: ThrottleSettings;
}

export interface AuthenticatorDeps extends PasswordDeps {
  readonly logger: Logger;
  readonly meter: Meter;
}

export interface Credential {
  readonly kind: "user" | "token" | "jwt" | "certificate" | "session";
  readonly name: string;
  readonly grants: Grants;
  /** Whether the session of a live tail has expired or signed out since the tail began. */
  readonly hasEnded?: () => Promise<boolean>;
}

/** The outcome of authentication. Only the kind "authenticated" means success. */
export type AuthResult =
  | { readonly kind: "authenticated"; readonly credential: Credential }
  /** The credentials are missing or invalid. `challenge` is the `WWW-Authenticate` value. */
  | { readonly kind: "unauthenticated"; readonly challenge: string }
  | { readonly kind: "throttled"; readonly waitMs: number }
  /**
   * The certificate is from the client CA, but is unlisted or expired. `message` is sent to the client.
   */
  | { readonly kind: "forbidden"; readonly message: string };

/** The minimum interval between log lines about the same rejected certificate or user. */
const REJECTION_LOG_INTERVAL_MS = 60_000;

const MAX_KNOWN_CLIENTS = 10_000;

/** A throttled address gets this many times its failures as guesses at a cached password. */
const GUESS_FACTOR = 10;

export class Authenticator {
  #settings: AuthenticatorSettings;
  readonly #deps: AuthenticatorDeps;
  #passwords: PasswordVerifier;
  readonly #throttle: Throttle;
  readonly #guessThrottle: Throttle;
  readonly #logThrottle: Throttle;
  /** The pairs of address and user that have authenticated by password. */
  readonly #knownClients = new LRUCache<string, true>({ max: MAX_KNOWN_CLIENTS });

  constructor(settings: AuthenticatorSettings, deps: AuthenticatorDeps) {
    this.#settings = settings;
    this.#deps = deps;
    this.#passwords = new PasswordVerifier(settings.users, deps);
    this.#throttle = new Throttle(settings.throttle, deps.clock);
    const maxFailures = GUESS_FACTOR * settings.throttle.maxFailures;
    this.#guessThrottle = new Throttle({ ...settings.throttle, maxFailures }, deps.clock);
    const oncePerInterval = { maxFailures: 1, windowMs: REJECTION_LOG_INTERVAL_MS };
    this.#logThrottle = new Throttle(oncePerInterval, deps.clock);
  }

  /** Applies new settings. Failure counts are kept, and the password cache is cleared. */
  replace(settings: AuthenticatorSettings): void {
    this.#settings = settings;
    this.#passwords = new PasswordVerifier(settings.users, this.#deps);
    this.#knownClients.clear();
  }

  /**
   * The header takes precedence over the client certificate. Throws Unavailable if the credentials
   * cannot be verified now.
   */
  async authenticate(
    authorization: string | null,
    peer: string,
    certificate?: ClientCertificate,
  ): Promise<AuthResult> {
    const presented = parseAuthorization(authorization);
    switch (presented.kind) {
      case "none":
        if (certificate === undefined)
          return {
            kind: "unauthenticated",
            challenge: this.#buildChallenge({ hasInvalidToken: false }),
          };
        return this.#checkCertificate(certificate, peer);
      case "unknown":
        return this.#reject(
          presented,
          peer,
          "the header Authorization is neither basic nor bearer",
        );
      case "basic":
        return await this.#checkBasic(presented, peer);
      case "bearer":
        return await this.#checkBearer(presented, peer);
    }
  }

  #checkCertificate(certificate: ClientCertificate, peer: string): AuthResult {
    if (certificate.expiresMs <= this.#deps.clock.nowMs()) {
      return this.#rejectCertificate(
        certificate,
        peer,
        "has expired since this connection was made",
      );
    }
    const listed = findCertificate(this.#settings.certificates, certificate);
    const grants = listed?.grants ?? this.#settings.unlistedCertificateGrants;
    if (grants === undefined) {
      return this.#rejectCertificate(
        certificate,
        peer,
        "is none of those that auth.certificates lists",
      );
    }
    return {
      kind: "authenticated",
      credential: {
        kind: "certificate",
        name: listed?.name || certificate.commonNames[0] || certificate.sha256,
        grants,
      },
    };
  }

  /**
   * Rejects a certificate without throttling the address, because certificates cannot be guessed.
   * The digest is logged so that an operator can add it to `auth.certificates`.
   */
  #rejectCertificate(certificate: ClientCertificate, peer: string, reason: string): AuthResult {
    const { commonNames, sha256 } = certificate;
    this.#deps.meter.count("lokits_auth_failures_total", 1, { kind: "certificate" });
    if (this.#logThrottle.recordFailure(sha256) === 1) {
      const names = { common_name: commonNames.join(","), sha256 };
      this.#logRejection({ peer, kind: "certificate", ...names, why: `the certificate ${reason}` });
    }
    return { kind: "forbidden", message: `the client certificate of this connection ${reason}` };
  }

  async #checkBasic(
    presented: ParsedAuthorization & { kind: "basic" },
    peer: string,
  ): Promise<AuthResult> {
    const { user: name, password } = presented;
    const client = `${peer} ${name}`;
    const cachedUser = this.#passwords.verifyCached(name, password);
    // Valid clients behind a throttled address keep working. The address must have authenticated as
    // this user before, or any address could test guesses against the cache without limit.
    const isExempt = this.#knownClients.has(client) && this.#guessThrottle.waitMs(client) === 0;
    const waitMs = this.#throttle.waitMs(peer);
    if (waitMs > 0 && (!isExempt || cachedUser === undefined)) {
      if (isExempt) this.#countGuess(client, peer, name);
      return { kind: "throttled", waitMs };
    }
    const user = cachedUser ?? (await this.#passwords.verify(name, password));
    if (user !== undefined) {
      this.#knownClients.set(client, true);
      return acceptUser(user);
    }
    const reason = this.#passwords.hasUser(name) ? "wrong password" : "unknown user";
    return this.#reject(presented, peer, reason);
  }

  #countGuess(client: string, peer: string, user: string): void {
    const failures = this.#guessThrottle.recordFailure(client);
    if (this.#guessThrottle.waitMs(client) === 0) return;
    const fields = { peer, kind: "basic", user, why: "too many guesses while throttled", failures };
    this.#logRejection(fields);
  }

  #logRejection(fields: Readonly<Record<string, unknown>>): void {
    this.#deps.logger.log("warn", "sign-in refused", fields, AT_EVERY_LEVEL);
  }

  async #checkBearer(
    presented: ParsedAuthorization & { kind: "bearer" },
    peer: string,
  ): Promise<AuthResult> {
    const { token } = presented;
    const stored = findToken(this.#settings.tokens, token);
    if (stored !== undefined) {
      const { name, grants } = stored;
      return { kind: "authenticated", credential: { kind: "token", name, grants } };
    }
    const { jwt } = this.#settings;
    // A JWT has three parts separated by dots.
    if (jwt === undefined || token.split(".").length !== 3) {
      return this.#reject(presented, peer, "unknown token");
    }
    const result = await jwt.verifier.verify(token);
    if (!result.ok) return this.#reject(presented, peer, result.why);
    const grants = grantsFromClaims(result.claims, jwt);
    const name =
      nameFromClaims(result.claims, jwt.names.name) || nameFromClaims(result.claims, "sub");
    return { kind: "authenticated", credential: { kind: "jwt", name, grants } };
  }

  /**
   * Logs the first failure in a peer's window, its first for each user, and the one that starts
   * throttling.
   */
  #reject(presented: ParsedAuthorization, peer: string, reason: string): AuthResult {
    this.#deps.meter.count("lokits_auth_failures_total", 1, { kind: presented.kind });
    const waitMs = this.#throttle.waitMs(peer);
    if (waitMs > 0) return { kind: "throttled", waitMs };
    const failures = this.#throttle.recordFailure(peer);
    // Only configured usernames are logged, because people type passwords into the wrong field.
    const user =
      presented.kind === "basic" && this.#passwords.hasUser(presented.user)
        ? presented.user
        : undefined;
    const isFirstForUser =
      user !== undefined && this.#logThrottle.recordFailure(`${peer} ${user}`) === 1;
    if (failures === 1 || isFirstForUser || this.#throttle.waitMs(peer) > 0) {
      const client = { peer, kind: presented.kind, ...(user !== undefined && { user }) };
      this.#logRejection({ ...client, why: reason, failures });
    }
    const challenge = this.#buildChallenge({ hasInvalidToken: presented.kind === "bearer" });
    return { kind: "unauthenticated", challenge };
  }

  #buildChallenge({ hasInvalidToken }: { hasInvalidToken: boolean }): string {
    const { realm, users, tokens, jwt } = this.#settings;
    const realmParameter = `realm="${realm.replace(/["\\]/g, "\\$&")}"`;
    const schemes: string[] = [];
    if (users.length > 0) schemes.push(`Basic ${realmParameter}, charset="UTF-8"`);
    // A challenge needs at least one scheme, so Bearer is also offered when there are no users.
    if (tokens.length > 0 || jwt !== undefined || users.length === 0) {
      schemes.push(`Bearer ${realmParameter}${hasInvalidToken ? ', error="invalid_token"' : ""}`);
    }
    return schemes.join(", ");
  }
}

function acceptUser({ name, grants }: User): AuthResult {
  return { kind: "authenticated", credential: { kind: "user", name, grants } };
}
