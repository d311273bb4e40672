/** Wires OpenID Connect login from the `auth.oidc` block. */

import { fetchBounded } from "../../../adapters/jwt/bounded-fetch.ts";
import type { Config } from "../../../core/config/config.ts";
import { acceptsOidc } from "../../../core/config/validate-auth.ts";
import { onceSuccessful } from "../../../core/lib/concurrency/once.ts";
import { VolatileObjectStore } from "../../../core/lib/in-memory/object-store.ts";
import type { OidcClient } from "../../../core/ports/authentication.ts";
import { type Logger, NOOP_LOGGER } from "../../../core/ports/logger.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { EncryptedCookies } from "../../../core/server/auth/encrypted-cookies.ts";
import { EndedSessions } from "../../../core/server/auth/ended-sessions.ts";
import { needsUserInfo } from "../../../core/server/auth/login-claims.ts";
import { type SessionSettings, Sessions } from "../../../core/server/auth/sessions.ts";
import type { LoginRouteDeps } from "../../../core/server/routes/login-routes.ts";
import { withKeysInError } from "../../platform/error-keys.ts";
import { systemFetch } from "../../platform/network.ts";
import { runtime } from "../../platform/runtime.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { readGroups, readPermission } from "./credentials.ts";

const MIN_SESSION_SECRET_LENGTH = 32;
/** For callers that only check the settings, and so have no sessions. */
const CHECK_ONLY = { objects: new VolatileObjectStore(), logger: NOOP_LOGGER };

/**
 * Reads the settings and secrets, or returns undefined if no provider is configured. The client
 * library is loaded and the provider is contacted at the first login, so neither delays the start.
 */
export async function openOidc(
  config: Config,
  deps: { readonly objects: ObjectStore; readonly logger: Logger } = CHECK_ONLY,
): Promise<Omit<LoginRouteDeps, "logger" | "meter"> | undefined> {
  if (!acceptsOidc(config)) return undefined;
  const settings = readSessionSettings(config);
  const clientSecret = await readSecret(config, "client_secret");
  const sessionSecret = await readSecret(config, "session_secret");
  if (sessionSecret.length < MIN_SESSION_SECRET_LENGTH) {
    throw new Error(
      `auth.oidc.session_secret has ${sessionSecret.length} characters, want at least ${MIN_SESSION_SECRET_LENGTH}`,
    );
  }
  const cookies = new EncryptedCookies(sessionSecret, settings.uiUrl, runtime.clock);
  const getClient = onceSuccessful(() => connect(config, settings, clientSecret));
  const ended = new EndedSessions({ ...deps, clock: runtime.clock });
  const sessions = new Sessions(settings, cookies, ended);
  return { uiUrl: settings.uiUrl, cookies, sessions, getClient };
}

function readSessionSettings(config: Config): SessionSettings {
  const uiUrl = new URL(config.text("auth.oidc.ui_url"));
  if (!uiUrl.pathname.endsWith("/")) uiUrl.pathname += "/";
  return {
    uiUrl,
    durationMs: config.ms("auth.oidc.session_duration"),
    nameClaim: config.text("auth.oidc.name_claim"),
    groupsClaim: config.text("auth.oidc.groups_claim"),
    assumesVerified: config.bool("auth.oidc.assume_email_verified"),
    allowedDomains: config.list("auth.oidc.allowed_domains").map((domain) => domain.toLowerCase()),
    base: readPermission(config, "auth.oidc"),
    groups: readGroups(config),
  };
}

/** Reads a secret that is given either directly or by the key with the suffix `_file`. */
async function readSecret(config: Config, name: string): Promise<string> {
  const fileKey = `auth.oidc.${name}_file`;
  const file = config.text(fileKey);
  if (file === "") return config.text(`auth.oidc.${name}`);
  return (await withKeysInError(fileKey, () => readTextFile(file))).trim();
}

async function connect(
  config: Config,
  settings: SessionSettings,
  clientSecret: string,
): Promise<OidcClient> {
  const { uiUrl } = settings;
  const { discoverProvider } = await import("../../../adapters/oidc/client.ts");
  return await discoverProvider({
    issuer: config.text("auth.oidc.issuer"),
    clientId: config.text("auth.oidc.client_id"),
    clientSecret,
    scopes: config.list("auth.oidc.scopes"),
    redirectUrl: `${uiUrl}auth/callback`,
    postLogoutUrl: uiUrl.href,
    needsUserInfo: (claims) => needsUserInfo(claims, settings),
    fetch: (url, init) => fetchBounded(url, init, systemFetch),
  });
}
