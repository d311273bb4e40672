/**
 * The routes of OpenID Connect login for the web UI. `/auth/login` sends the browser to the identity
 * provider, which returns it to `/auth/callback` with an authorization code. In between, the pending
 * login is kept in an encrypted cookie, so that any replica can finish it.
 */
import { BadRequest } from "../../model/errors.ts";
import type { LoginSecrets, OidcClient } from "../../ports/authentication.ts";
import { AT_EVERY_LEVEL, type Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { type EncryptedCookies, MAX_HEADER_BYTES } from "../auth/encrypted-cookies.ts";
import type { Sessions } from "../auth/sessions.ts";
import { parseRequestUrl } from "../http/request-url.ts";
import { type Route, type RouteCall, route } from "../http/route.ts";
import { jsonResponseDoc, PUBLIC_GROUP, parameter, textResponseDoc } from "../http/route-docs.ts";

export interface LoginRouteDeps {
  /** The address at which browsers open the web UI. Its path ends with a slash. */
  readonly uiUrl: URL;
  /** Throws Unavailable while the provider cannot be reached. */
  readonly getClient: () => Promise<OidcClient>;
  readonly sessions: Sessions;
  readonly cookies: EncryptedCookies;
  readonly logger: Logger;
  readonly meter: Meter;
}

interface PendingLogin {
  readonly secrets: LoginSecrets;
  /** The page to open after the login. */
  readonly returnUrl: string;
}

/** Each pending login has its own cookie, named after its state, so that tabs do not interfere. */
const LOGIN_COOKIE_PREFIX = "lokits_login_";
/** The oldest pending logins are evicted beyond these limits. nginx accepts 8 KiB of cookies. */
const MAX_PENDING_LOGINS = 5;
const MAX_REQUEST_COOKIE_BYTES = 7500;
const LOGIN_TIMEOUT_MS = 15 * 60_000;
/** A longer address might not fit in the cookie. */
const MAX_RETURN_URL_LENGTH = 2000;
const MAX_LOGGED_REASON_LENGTH = 500;

export function loginRoutes(deps: LoginRouteDeps): Route[] {
  const { uiUrl, getClient, sessions, cookies, logger, meter } = deps;

  async function login({ request }: RouteCall): Promise<Response> {
    const returnUrl = resolveReturnUrl(
      parseRequestUrl(request).searchParams.get("return_to") ?? "",
      uiUrl,
    );
    const client = await getClient();
    const { url, secrets } = await client.startLogin();
    const pending: PendingLogin = { secrets, returnUrl };
    const cookie = await cookies.write(
      getLoginCookieName(secrets.state),
      pending,
      LOGIN_TIMEOUT_MS,
    );
    return redirect(url, [cookie, ...evictLogins(request, cookie.length)]);
  }

  /** Returns the `Set-Cookie` headers that make space for a new cookie. */
  function evictLogins(request: Request, addedBytes: number, keptName?: string): string[] {
    const logins = cookies
      .list(request, LOGIN_COOKIE_PREFIX)
      .filter(({ name }) => name !== keptName);
    let totalBytes = (request.headers.get("cookie")?.length ?? 0) + addedBytes;
    const removals: string[] = [];
    for (const { name, sizeBytes } of logins.slice(0, MAX_PENDING_LOGINS)) {
      if (
        totalBytes <= MAX_REQUEST_COOKIE_BYTES &&
        logins.length - removals.length < MAX_PENDING_LOGINS
      )
        break;
      removals.push(cookies.remove(name));
      totalBytes -= sizeBytes;
    }
    return removals;
  }

  async function readPendingLogin(request: Request) {
    const name = getLoginCookieName(parseRequestUrl(request).searchParams.get("state") ?? "");
    const pending = await cookies.read<PendingLogin>(request, name);
    if (pending === undefined)
      rejectLogin(
        'its "state" has expired, or it did not begin in this browser at auth.oidc.ui_url',
      );
    return { ...pending, cookieName: name };
  }

  async function callback({ request }: RouteCall): Promise<Response> {
    let identity = {};
    try {
      const { secrets, returnUrl, cookieName } = await readPendingLogin(request);
      const client = await getClient();
      const result = await client.finishLogin(parseRequestUrl(request).searchParams, secrets);
      if (!result.ok) rejectLogin(result.why);
      identity = { subject: result.claims["sub"], actor: sessions.getUserName(result.claims) };
      const { cookie, warning } = await sessions.start(result);
      logger.log("info", "user logged in", identity, AT_EVERY_LEVEL);
      if (warning !== undefined)
        logger.log("warn", "login without groups", { ...identity, why: warning });
      const changes = [cookie, ...evictLogins(request, cookie.length, cookieName)];
      // A large session and a long address need a response each.
      if (changes.join("").length + returnUrl.length > MAX_HEADER_BYTES)
        return redirect(`${uiUrl}auth/return?state=${secrets.state}`, changes);
      return redirect(returnUrl, [...changes, cookies.remove(cookieName)]);
    } catch (error) {
      if (error instanceof BadRequest) {
        meter.count("lokits_auth_failures_total", 1, { kind: "oidc" });
        const why = error.message.split("\n", 1)[0]!.slice(0, MAX_LOGGED_REASON_LENGTH);
        logger.log("warn", "sign-in refused", { kind: "oidc", ...identity, why }, AT_EVERY_LEVEL);
      }
      throw error;
    }
  }

  async function returnToUi({ request }: RouteCall): Promise<Response> {
    const { returnUrl, cookieName } = await readPendingLogin(request);
    return redirect(returnUrl, [cookies.remove(cookieName)]);
  }

  function rejectLogin(reason: string): never {
    throw new BadRequest(`the login failed: ${reason}\nTry again at ${uiUrl}`, { status: 401 });
  }

  async function logout({ request }: RouteCall): Promise<Response> {
    const { cookie, idToken } = await sessions.end(request);
    // The session must end even while the provider is down.
    const client = await getClient().catch(() => undefined);
    const url = (await client?.getLogoutUrl(idToken)) ?? uiUrl.href;
    return Response.json({ url }, { headers: createHeaders([cookie]) });
  }

  const group = { ...PUBLIC_GROUP, isExtension: true } as const;
  return [
    route(["GET"], "/auth/login", login, {
      ...group,
      summary: "Starts a login at the provider of `auth.oidc`.",
      parameters: [parameter("return_to", "The address in the web UI to open afterwards.")],
      responses: {
        303: { text: "A redirect to the provider." },
        400: textResponseDoc("`return_to` is not an address of the web UI."),
        503: textResponseDoc("The provider is unavailable."),
      },
    }),
    route(["GET"], "/auth/callback", callback, {
      ...group,
      summary: "Finishes a login. This is the redirect URI to register at the provider.",
      responses: {
        303: { text: "A redirect to the web UI, with the session cookie." },
        401: textResponseDoc("The provider's response failed a check."),
        403: textResponseDoc("The user has no permissions."),
      },
    }),
    route(["GET"], "/auth/return", returnToUi, {
      ...group,
      summary: "Follows `/auth/callback` if the session and the return address are both large.",
      responses: {
        303: { text: "A redirect to the web UI." },
        401: textResponseDoc("The browser has no such login."),
      },
    }),
    route(["POST"], "/auth/logout", logout, {
      ...group,
      summary: "Ends the browser's session.",
      responses: {
        200: jsonResponseDoc(
          "The page to open next, which ends the session at the provider.",
          '{"url":"https://id.example.org/logout"}',
        ),
        403: textResponseDoc("The request did not come from the web UI."),
      },
    }),
  ];
}

function getLoginCookieName(state: string): string {
  return LOGIN_COOKIE_PREFIX + state.slice(0, 8);
}

/** Accepts only the UI's own page, so that a login link cannot lead to another site or a route. */
function resolveReturnUrl(text: string, uiUrl: URL): string {
  const url = URL.canParse(text, uiUrl.href) ? new URL(text, uiUrl) : undefined;
  if (url?.origin !== uiUrl.origin || url.pathname !== uiUrl.pathname) {
    throw new BadRequest(`return_to must be the web UI at ${uiUrl} (auth.oidc.ui_url)`);
  }
  // Only the fragment of the given address is kept.
  const returnUrl = uiUrl.href + url.hash;
  if (returnUrl.length > MAX_RETURN_URL_LENGTH) {
    throw new BadRequest(`return_to is longer than ${MAX_RETURN_URL_LENGTH} characters`);
  }
  return returnUrl;
}

function redirect(url: string, cookies: readonly string[]): Response {
  const headers = createHeaders(cookies);
  headers.set("Location", url);
  return new Response(null, { status: 303, headers });
}

function createHeaders(cookies: readonly string[]): Headers {
  const headers = new Headers({ "Cache-Control": "no-store" });
  for (const cookie of cookies) headers.append("Set-Cookie", cookie);
  return headers;
}
