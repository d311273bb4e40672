/**
 * Authentication for the serverless worker. It supports the server's `auth` settings, and also a
 * single admin token in LOKITS_TOKEN for deployments without a configuration.
 */

import { systemRandom } from "../../adapters/runtime/bun/random.ts";
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import { webPasswords } from "../../adapters/runtime/web/passwords.ts";
import type { Config } from "../../core/config/config.ts";
import { acceptsOidc, hasAuthentication } from "../../core/config/validate-auth.ts";
import { sha256 } from "../../core/lib/bytes/digest.ts";
import { BadRequest } from "../../core/model/errors.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import type { Logger } from "../../core/ports/logger.ts";
import type { Meter } from "../../core/ports/meter.ts";
import { Authenticator } from "../../core/server/auth/authenticate.ts";
import { createGrants } from "../../core/server/auth/grants.ts";
import {
  type AdminRoutes,
  type AuthMiddleware,
  createAuthMiddleware,
} from "../../core/server/http/auth-middleware.ts";
import type { TenantSettings } from "../../core/server/http/tenant.ts";
import { CredentialLoader } from "../server/auth/credentials.ts";
import { type Bindings, createBindingReader, getTextBinding } from "./bindings.ts";

const NO_AUTH_MESSAGE =
  "requests would not be authenticated: bind a secret LOKITS_TOKEN, or give LOKITS_CONFIG an auth block; LOKITS_OPEN=true allows unauthenticated access";

const ARGON2_MESSAGE =
  "auth.users has an argon2 hash, which needs more memory than a worker has; replace it using lokits hash-password --algorithm bcrypt";

/** Long enough not to be guessed. */
const MIN_TOKEN_LENGTH = 20;

export interface EdgeAuthDeps {
  readonly config: Config;
  readonly tenants: TenantSettings;
  readonly logger: Logger;
  readonly meter: Meter;
}

/**
 * Creates the worker's auth middleware. Throws BadRequest if no authentication is configured,
 * unless LOKITS_OPEN=true allows unauthenticated access.
 */
export async function createEdgeAuth(
  bindings: Bindings,
  deps: EdgeAuthDeps,
): Promise<AuthMiddleware> {
  const { config, tenants, logger } = deps;
  if (acceptsOidc(config))
    throw new BadRequest("auth.oidc needs a server; use auth.jwt in a worker");
  const token = getTextBinding(bindings, "LOKITS_TOKEN");
  const isOpen = token === undefined && !hasAuthentication(config);
  if (isOpen && getTextBinding(bindings, "LOKITS_OPEN") !== "true")
    throw new BadRequest(NO_AUTH_MESSAGE);
  if (token !== undefined && token.length < MIN_TOKEN_LENGTH) {
    throw new BadRequest(
      `LOKITS_TOKEN has ${token.length} characters, want at least ${MIN_TOKEN_LENGTH}`,
    );
  }
  const read = createBindingReader(bindings);
  const settings = await new CredentialLoader(config, { clock, logger }).loadSettings(read);
  if (settings.users.some(({ passwordHash }) => passwordHash.startsWith("$argon2")))
    throw new BadRequest(ARGON2_MESSAGE);
  const adminTokens = token === undefined ? [] : [await createAdminToken(token)];
  const salt = systemRandom.bytes(16).toHex();
  const authSettings = { ...settings, tokens: [...settings.tokens, ...adminTokens] };
  const authenticatorDeps = { ...deps, clock, passwords: webPasswords, salt };
  return createAuthMiddleware({
    ...(!isOpen && { authenticator: new Authenticator(authSettings, authenticatorDeps) }),
    tenants,
    openPaths: config.list("auth.open_paths"),
    // Unlike a server, a worker has no localhost clients to trust, so admin routes require sign-in
    // whenever authentication is on.
    adminRoutes: isOpen ? (config.text("server.admin_routes") as AdminRoutes) : "signed-in",
    trustedProxies: [],
    getPeer: getClientAddress,
  });
}

/**
 * Returns the client's IP address on Cloudflare, which sets this header itself. On Deno and Bun a
 * client could forge the header, so it is ignored.
 */
function getClientAddress({ headers }: Request): string | undefined {
  if (globalThis.navigator?.userAgent !== "Cloudflare-Workers") return undefined;
  return headers.get("cf-connecting-ip") ?? undefined;
}

/** The token has all permissions and defaults to the single tenant. */
async function createAdminToken(token: string) {
  const allTenants = ["*"];
  const grants = createGrants({
    read: allTenants,
    write: allTenants,
    admin: allTenants,
    defaultTenant: SINGLE_TENANT,
  });
  return { name: "LOKITS_TOKEN", digest: sha256(token), grants };
}
