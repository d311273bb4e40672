/**
 * Loads the credentials that the HTTP server accepts, and what each is permitted to do, from the
 * configuration's `auth` block: users with passwords, API tokens, JWTs and client certificates.
 */

import type { KeySource } from "../../../adapters/jwt/verify.ts";
import type { Config } from "../../../core/config/config.ts";
import {
  acceptsAnyCertificate,
  acceptsJwt,
  isPasswordHash,
} from "../../../core/config/validate-auth.ts";
import type { Item } from "../../../core/config/value.ts";
import { sha256 } from "../../../core/lib/bytes/digest.ts";
import { createExpiryClock } from "../../../core/lib/concurrency/expiry-clock.ts";
import type { Fetch } from "../../../core/lib/net/transport.ts";
import type { TokenVerifier } from "../../../core/ports/authentication.ts";
import { CERTIFICATE_FIELDS } from "../../../core/ports/authentication.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { AuthenticatorSettings } from "../../../core/server/auth/authenticate.ts";
import type { StoredToken } from "../../../core/server/auth/bearer-tokens.ts";
import type { KnownCertificate } from "../../../core/server/auth/certificates.ts";
import type { Group } from "../../../core/server/auth/claims.ts";
import { createGrants, type Permission } from "../../../core/server/auth/grants.ts";
import type { User } from "../../../core/server/auth/passwords.ts";
import type { ReadText } from "../../../core/server/auth/reload.ts";
import { parsePolicySelector } from "../../../core/server/http/label-policy.ts";

export interface CredentialLoaderDeps {
  readonly clock: Clock;
  /** Used to call the identity provider. Defaults to the runtime's fetch. */
  readonly fetch?: Fetch;
  readonly logger: Logger;
}

/**
 * Builds the authenticator's settings. Secrets may be kept in separate files, so the server calls
 * `loadSettings` again whenever one of those files changes.
 */
export class CredentialLoader {
  readonly #config: Config;
  readonly #deps: CredentialLoaderDeps;
  /**
   * The JWT verifier, if it fetches its keys by URL. It is reused across reloads so that its key
   * cache is not lost.
   */
  #remoteVerifier: TokenVerifier | undefined;

  constructor(config: Config, deps: CredentialLoaderDeps) {
    this.#config = config;
    this.#deps = deps;
  }

  async loadSettings(read: ReadText): Promise<AuthenticatorSettings> {
    const config = this.#config;
    const users = config.items("auth.users");
    const tokens = config.items("auth.tokens");
    return {
      realm: config.text("auth.realm"),
      users: await Promise.all(users.map((item, index) => readUser(item, index, read))),
      tokens: await Promise.all(tokens.map((item, index) => readToken(item, index, read))),
      ...(acceptsJwt(config) ? { jwt: await this.#loadJwtSettings(read) } : {}),
      certificates: config.items("auth.certificates").map(readCertificate),
      ...(acceptsAnyCertificate(config)
        ? {
            unlistedCertificateGrants: createGrants(
              readPermission(config, "auth.client_certificate"),
            ),
          }
        : {}),
      throttle: {
        maxFailures: config.number("auth.failures_max"),
        windowMs: config.ms("auth.failures_window"),
      },
    };
  }

  async #loadJwtSettings(read: ReadText): Promise<NonNullable<AuthenticatorSettings["jwt"]>> {
    const config = this.#config;
    const claim = (name: string) => config.text(`auth.jwt.${name}_claim`);
    return {
      names: {
        name: claim("name"),
        tenants: claim("tenants"),
        read: claim("read"),
        write: claim("write"),
        admin: claim("admin"),
        groups: claim("groups"),
      },
      groups: readGroups(config),
      assumesVerified: config.bool("auth.jwt.assume_email_verified"),
      base: readPermission(config, "auth.jwt"),
      verifier: await this.#getVerifier(read),
    };
  }

  async #getVerifier(read: ReadText): Promise<TokenVerifier> {
    if (this.#remoteVerifier !== undefined) return this.#remoteVerifier;
    const keys = await readKeySource(this.#config, read);
    const verifier = await openVerifier(this.#config, { keys, ...this.#deps });
    if (keys.kind === "url" || keys.kind === "discovery") this.#remoteVerifier = verifier;
    return verifier;
  }
}

async function readUser(item: Item, index: number, read: ReadText): Promise<User> {
  const file = String(item["password_hash_file"]);
  const hash = file === "" ? String(item["password_hash"]) : (await read(file)).trim();
  if (!isPasswordHash(hash)) {
    throw new Error(`auth.users[${index}].password_hash_file ${file} has no bcrypt or argon2 hash`);
  }
  const grants = createGrants(readItemPermission(item, `auth.users[${index}]`));
  return { name: String(item["name"]), passwordHash: hash, grants };
}

/** Tokens are stored as a fast digest, which is safe only if they are too long to guess. */
export const MIN_TOKEN_LENGTH = 20;

async function readToken(item: Item, index: number, read: ReadText): Promise<StoredToken> {
  const hex = String(item["sha256"]);
  const file = String(item["token_file"]);
  const grants = createGrants(readItemPermission(item, `auth.tokens[${index}]`));
  const name = String(item["name"]) || `tokens[${index}]`;
  if (hex !== "") return { name, digest: Uint8Array.fromHex(hex), grants };
  const token = (await read(file)).trim();
  if (token.length < MIN_TOKEN_LENGTH) {
    throw new Error(
      `auth.tokens[${index}].token_file ${file} has ${token.length} characters, want ${MIN_TOKEN_LENGTH}`,
    );
  }
  return { name, digest: sha256(token), grants };
}

function readCertificate(item: Item, index: number): KnownCertificate {
  // An entry identifies its certificate by one of these fields, and leaves the others empty.
  const field = CERTIFICATE_FIELDS.find((key) => item[key] !== "")!;
  const name = String(item["name"]) || `certificates[${index}]`;
  const grants = createGrants(readItemPermission(item, `auth.certificates[${index}]`));
  return { name, field, value: String(item[field]), grants };
}

/** Reads `auth.groups`, which grants permissions to the groups named in a JWT or an OIDC login. */
export function readGroups(config: Config): Group[] {
  return config.items("auth.groups").map((item, index) => ({
    name: String(item["name"]),
    ...readItemPermission(item, `auth.groups[${index}]`),
  }));
}

/** Reads the permission of a list item, such as a user. `path` names the item in errors. */
function readItemPermission(item: Item, path: string): Permission {
  const list = (key: string) => item[key] as readonly string[];
  return {
    read: list("read"),
    write: list("write"),
    admin: list("admin"),
    selectors: list("selectors").map((text) => parsePolicySelector(text, `${path}.selectors`)),
    ruleNamespaces: item["rule_namespaces"] as readonly string[],
    defaultTenant: String(item["default_tenant"]) || undefined,
  };
}

/** Reads the permission of a block, such as `auth.jwt`. */
export function readPermission(config: Config, path: string): Permission {
  const item = {
    read: config.list(`${path}.read`),
    write: config.list(`${path}.write`),
    admin: config.list(`${path}.admin`),
    selectors: config.list(`${path}.selectors`),
    rule_namespaces: config.list(`${path}.rule_namespaces`),
    default_tenant: config.text(`${path}.default_tenant`),
  };
  return readItemPermission(item, path);
}

async function openVerifier(
  config: Config,
  { keys, clock, logger, fetch }: CredentialLoaderDeps & { readonly keys: KeySource },
): Promise<TokenVerifier> {
  const { joseVerifier } = await import("../../../adapters/jwt/verify.ts");
  return joseVerifier({
    ...(fetch && { fetch }),
    keys,
    issuer: config.text("auth.jwt.issuer"),
    audience: config.list("auth.jwt.audience"),
    algorithms: config.list("auth.jwt.algorithms"),
    clockSkewMs: config.ms("auth.jwt.clock_skew"),
    nowMs: () => clock.nowMs(),
    readExpiryMs: createExpiryClock(clock),
    onRefreshFailed: (error) =>
      logger.log("warn", "failed to refresh the token signing keys, using the previous ones", {
        err: error,
      }),
  });
}

async function readKeySource(config: Config, read: ReadText): Promise<KeySource> {
  const text = (key: string) => config.text(`auth.jwt.${key}`);
  if (text("jwks_url") !== "") return { kind: "url", url: text("jwks_url") };
  if (text("jwks_file") !== "") return { kind: "jwks", text: await read(text("jwks_file")) };
  if (text("public_key_file") !== "") {
    return { kind: "pem", text: await read(text("public_key_file")) };
  }
  return { kind: "discovery" };
}
