/** Who may ask a worker: the daemon's sign-in, and LOKITS_TOKEN for a start without a configuration. */

import { systemRandom } from "../../adapters/runtime/bun/random.ts";
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import { webPasswords } from "../../adapters/runtime/web/passwords.ts";
import type { Config } from "../../core/config/config.ts";
import { hasAuthentication } from "../../core/config/validate-auth.ts";
import { sha256 } from "../../core/lib/bytes/digest.ts";
import { toHex } from "../../core/lib/bytes/text.ts";
import { BadRequest } from "../../core/model/errors.ts";
import { SINGLE_TENANT } from "../../core/model/tenant.ts";
import type { Journal } from "../../core/ports/logger.ts";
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
import { type Bindings, readerOf, textOf } from "./bindings.ts";

const OPEN =
  "requests would not be authenticated: bind a secret LOKITS_TOKEN, or give LOKITS_CONFIG an auth block; LOKITS_OPEN=true opens it all the same";

const ARGON2 =
  "auth.users has a hash of argon2, which takes more memory than a worker has: make it with lokits hash-password --algorithm bcrypt";

/** Characters that cannot be guessed. */
const TOKEN_LENGTH_MIN = 20;

export interface EntranceParts {
  readonly config: Config;
  readonly tenants: TenantSettings;
  readonly journal: Journal;
  readonly meter: Meter;
}

/** Throws BadRequest where nobody would be asked who they are and nobody said that this is wanted. */
export async function openGate(bindings: Bindings, parts: EntranceParts): Promise<AuthMiddleware> {
  const { config, tenants, journal } = parts;
  const token = textOf(bindings, "LOKITS_TOKEN");
  const isOpen = token === undefined && !hasAuthentication(config);
  if (isOpen && textOf(bindings, "LOKITS_OPEN") !== "true") throw new BadRequest(OPEN);
  if (token !== undefined && token.length < TOKEN_LENGTH_MIN) {
    throw new BadRequest(`LOKITS_TOKEN has ${token.length} characters, want ${TOKEN_LENGTH_MIN}`);
  }
  const read = readerOf(bindings);
  const settings = await new CredentialLoader(config, { clock, journal }).settings(read);
  if (settings.users.some(({ passwordHash }) => passwordHash.startsWith("$argon2")))
    throw new BadRequest(ARGON2);
  const own = token === undefined ? [] : [await everything(token)];
  const salt = toHex(systemRandom.bytes(16));
  const known = { ...settings, tokens: [...settings.tokens, ...own] };
  return createAuthMiddleware({
    ...(isOpen
      ? {}
      : { signIn: new Authenticator(known, { ...parts, clock, passwords: webPasswords, salt }) }),
    tenants,
    openPaths: config.list("auth.open_paths"),
    // No peer is on a worker's own machine.
    adminRoutes: isOpen ? (config.text("server.admin_routes") as AdminRoutes) : "signed-in",
    trustedProxies: [],
    peerOf,
  });
}

/** Cloudflare sets the header itself; on Deno and Bun it is whatever the client wrote. */
function peerOf({ headers }: Request): string | undefined {
  if (globalThis.navigator?.userAgent !== "Cloudflare-Workers") return undefined;
  return headers.get("cf-connecting-ip") ?? undefined;
}

/** May do everything, and means the single tenant where a request names none. */
async function everything(token: string) {
  const all = ["*"];
  const grants = createGrants({ read: all, write: all, admin: all, defaultTenant: SINGLE_TENANT });
  return { name: "LOKITS_TOKEN", digest: await sha256(token), grants };
}
