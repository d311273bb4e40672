/**
 * The sessions of users who have logged in through OpenID Connect. A session lives entirely in an
 * encrypted cookie, so it survives restarts and is valid on every replica. It holds the user's
 * groups and not their permissions, so that a change of `auth.groups` applies to existing sessions.
 */
import { utf8 } from "../../lib/bytes/text.ts";
import { xxhash64 } from "../../lib/bytes/xxhash64.ts";
import { quote } from "../../lib/go/quote.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Claims, VerifiedLogin } from "../../ports/authentication.ts";
import type { Credential } from "./authenticate.ts";
import { type Group, groupsFromClaims, nameFromClaims, selectTrusted } from "./claims.ts";
import { type EncryptedCookies, MAX_HEADER_BYTES } from "./encrypted-cookies.ts";
import type { EndedSessions } from "./ended-sessions.ts";
import { createGrants, type Permission } from "./grants.ts";
import { explainMissingGroups, findDomain, type LoginClaimSettings } from "./login-claims.ts";

export interface SessionSettings extends LoginClaimSettings {
  /** The address at which browsers open the web UI. Its path ends with a slash. */
  readonly uiUrl: URL;
  readonly durationMs: number;
  /** The permission of everyone who logs in. */
  readonly base: Permission;
  readonly groups: readonly Group[];
}

interface Session {
  readonly id: string;
  readonly name: string;
  /**
   * The concatenated hashes of the groups, whose names might not fit in the cookie. Only those that
   * `auth.groups` defines are kept, since a user may have hundreds of others.
   */
  readonly groupHashes?: string;
  /** Some providers require it for a logout. It is omitted if it does not fit. */
  readonly idToken?: string | undefined;
}

const SESSION_COOKIE = "lokits_session";
/** Base-36 digits. They only tell configured groups apart, whose names no user can choose. */
const GROUP_HASH_LENGTH = 9;

export class Sessions {
  readonly #settings: SessionSettings;
  readonly #cookies: EncryptedCookies;
  readonly #groupNamesByHash: ReadonlyMap<string, string>;
  readonly #ended: EndedSessions;

  constructor(settings: SessionSettings, cookies: EncryptedCookies, ended: EndedSessions) {
    this.#settings = settings;
    this.#cookies = cookies;
    this.#ended = ended;
    this.#groupNamesByHash = new Map(settings.groups.map(({ name }) => [hashGroup(name), name]));
  }

  getUserName(claims: Claims): string {
    return nameFromClaims(claims, this.#settings.nameClaim) || nameFromClaims(claims, "sub");
  }

  /**
   * Starts a session, and returns its `Set-Cookie` header and why the user may lack groups. Throws
   * BadRequest if the user has no permissions.
   */
  async start(login: VerifiedLogin): Promise<{ cookie: string; warning: string | undefined }> {
    const { groupsClaim, groups, allowedDomains, durationMs } = this.#settings;
    const { claims, idToken } = login;
    const memberships = groupsFromClaims(
      selectTrusted(claims, this.#settings),
      groupsClaim,
      groups,
    );
    const session: Session = {
      id: crypto.randomUUID(),
      name: this.getUserName(claims),
      groupHashes: memberships.map(({ name }) => hashGroup(name)).join(""),
    };
    const forbid = (text: string) =>
      new BadRequest(`${quote(session.name)} ${text}`, { status: 403 });
    if (allowedDomains.length > 0) {
      const domain = findDomain(claims);
      if (domain === undefined)
        throw forbid(
          "has no domain that the provider has verified, which auth.oidc.allowed_domains requires",
        );
      if (!allowedDomains.includes(domain))
        throw forbid(`belongs to ${quote(domain)}, which auth.oidc.allowed_domains does not list`);
    }
    const warning = groups.length > 0 ? explainMissingGroups(login, this.#settings) : undefined;
    if (this.#toCredential(session) === undefined) {
      const reason = `the claim ${quote(groupsClaim)} lists no group of auth.groups; check auth.oidc.groups_claim and auth.oidc.scopes`;
      throw forbid(`has no permissions: ${warning ?? reason}`);
    }
    for (const candidate of [{ ...session, idToken }, session]) {
      const cookie = await this.#cookies.write<Session>(SESSION_COOKIE, candidate, durationMs);
      if (cookie.length <= MAX_HEADER_BYTES) return { cookie, warning };
    }
    throw forbid(`is in ${memberships.length} of auth.groups, which do not fit in a cookie`);
  }

  /** Returns the credential of the request's session, if it has a valid one. */
  async authenticate(request: Request): Promise<Credential | undefined> {
    if (!this.#isFromUi(request)) return undefined;
    const session = await this.#readValid(request);
    const credential = session && this.#toCredential(session);
    if (credential === undefined || !request.headers.has("upgrade")) return credential;
    // A runtime may release the request's headers once the connection is upgraded.
    const copy = { headers: new Headers(request.headers) };
    return { ...credential, hasEnded: async () => (await this.#readValid(copy)) === undefined };
  }

  async #readValid(request: Pick<Request, "headers">): Promise<Session | undefined> {
    const session = await this.#cookies.read<Session>(request, SESSION_COOKIE);
    return session === undefined || (await this.#ended.has(session.id)) ? undefined : session;
  }

  /** Ends the request's session, and returns the `Set-Cookie` header that removes it. */
  async end(request: Request): Promise<{ cookie: string; idToken: string | undefined }> {
    if (!this.#isFromUi(request))
      throw new BadRequest("only the web UI can end a session", { status: 403 });
    const payload = await this.#cookies.readPayload<Session>(request, SESSION_COOKIE);
    if (payload !== undefined) await this.#ended.add(payload.value.id, payload.expiresMs);
    return { cookie: this.#cookies.remove(SESSION_COOKIE), idToken: payload?.value.idToken };
  }

  /**
   * Browsers also attach the cookie to requests that other pages make, including those of sibling
   * subdomains. A session therefore counts only with evidence that the UI or the user made it.
   */
  #isFromUi({ headers }: Request): boolean {
    if (headers.has("upgrade")) return headers.get("origin") === this.#settings.uiUrl.origin;
    const site = headers.get("sec-fetch-site");
    // "none" means that the user made the request directly, for example from the address bar.
    if (site !== null) return site === "same-origin" || site === "none";
    // Another page would need a CORS preflight to set this header, and the server approves none.
    return headers.get("x-requested-with") === "lokits";
  }

  /** Returns undefined if the session has no permissions. */
  #toCredential(session: Session): Credential | undefined {
    const { base, groups } = this.#settings;
    const { groupHashes = "" } = session;
    const names = new Set<string | undefined>();
    for (let offset = 0; offset < groupHashes.length; offset += GROUP_HASH_LENGTH)
      names.add(this.#groupNamesByHash.get(groupHashes.slice(offset, offset + GROUP_HASH_LENGTH)));
    const grants = createGrants(base, ...groups.filter(({ name }) => names.has(name)));
    const hasPermissions = grants.read.length + grants.write.length + grants.admin.length > 0;
    return hasPermissions ? { kind: "session", name: session.name, grants } : undefined;
  }
}

function hashGroup(name: string): string {
  return xxhash64(utf8(name))
    .toString(36)
    .padStart(GROUP_HASH_LENGTH, "0")
    .slice(-GROUP_HASH_LENGTH);
}
