/**
 * Derives a user's name and grants (the tenants they may read, write and administer) from the
 * claims of a verified JWT.
 */

import type { Claims } from "../../ports/authentication.ts";
import { createGrants, type Grants, type Permission } from "./grants.ts";

/**
 * The names of the JWT claims to read. A dot selects a nested claim, and "" disables the lookup. A
 * claim that lists tenants may be an array, or a string separated by spaces or commas.
 */
export interface ClaimNames {
  readonly name: string;
  /** Tenants that may be read and written. */
  readonly tenants: string;
  readonly read: string;
  readonly write: string;
  readonly admin: string;
  readonly groups: string;
}

/** An entry of `auth.groups`: the permission of the members of an identity provider's group. */
export interface Group extends Permission {
  readonly name: string;
}

/** How the claims of a JWT become grants. */
export interface ClaimMapping {
  readonly names: ClaimNames;
  /** The permission of every verified token. The tenants from its claims are added to it. */
  readonly base: Permission;
  readonly groups: readonly Group[];
  /** Whether an address counts as verified if the token does not say. */
  readonly assumesVerified: boolean;
}

export function grantsFromClaims(token: Claims, mapping: ClaimMapping): Grants {
  const { names, base, groups } = mapping;
  const claims = selectTrusted(token, mapping);
  const readWriteTenants = toStringList(getClaim(claims, names.tenants));
  const permission = {
    ...base,
    read: [...base.read, ...readWriteTenants, ...toStringList(getClaim(claims, names.read))],
    write: [...base.write, ...readWriteTenants, ...toStringList(getClaim(claims, names.write))],
    admin: [...base.admin, ...toStringList(getClaim(claims, names.admin))],
  };
  return createGrants(permission, ...groupsFromClaims(claims, names.groups, groups));
}

/** Returns the groups that a claim lists. A string is one name, because names may have spaces. */
export function groupsFromClaims(
  claims: Claims,
  claimName: string,
  groups: readonly Group[],
): Group[] {
  const memberships = new Set([getClaim(claims, claimName)].flat());
  return groups.filter(({ name }) => memberships.has(name));
}

export function nameFromClaims(claims: Claims, claimName: string): string {
  const name = lacksEntraVerification(claims, claimName)
    ? claims[claimName]
    : getClaim(claims, claimName);
  if (typeof name === "string") return name;
  // Anybody can enter another person's address, so it must not pass for the user's identity.
  return isUnverified(claims, claimName) && typeof claims[claimName] === "string"
    ? `${claims["sub"] ?? ""} (unverified ${claims[claimName]})`.trim()
    : "";
}

/** The claims that users can set themselves, and those with which a provider vouches for them. */
const VERIFICATION_CLAIMS: ReadonlyMap<string, readonly string[]> = new Map([
  // Microsoft Entra ID has `xms_edov` instead of the standard claim.
  ["email", ["email_verified", "xms_edov"]],
  ["phone_number", ["phone_number_verified"]],
]);

/** Whether the provider has verified a claim, or undefined if it does not say. */
export function getVerification(claims: Claims, name: string): boolean | undefined {
  const verdicts = VERIFICATION_CLAIMS.get(name)?.flatMap((verdict) => claims[verdict] ?? []) ?? [];
  if (verdicts.length === 0) return undefined;
  // Some providers send booleans as strings.
  return verdicts.every((verdict) => /^(true|1)$/i.test(String(verdict)));
}

/** Whether a claim needs the provider's verification, and the provider does not say. */
export function lacksVerification(claims: Claims, name: string): boolean {
  return VERIFICATION_CLAIMS.has(name) && getVerification(claims, name) === undefined;
}

/** Returns the claims that may give permissions. `getClaim` also leaves out refuted ones. */
export function selectTrusted(
  claims: Claims,
  { assumesVerified }: Pick<ClaimMapping, "assumesVerified">,
): Claims {
  if (assumesVerified) return claims;
  return Object.fromEntries(
    Object.entries(claims).filter(([name]) => !lacksVerification(claims, name)),
  );
}

const ENTRA_ISSUER =
  /^https:\/\/(login\.(partner\.)?microsoftonline\.\w+|sts\.windows\.net|[\w-]+\.ciamlogin\.com)\//;

/** Microsoft Entra ID can send an address that nobody has checked, and by default does not say so. */
export function lacksEntraVerification(claims: Claims, name: string): boolean {
  return (
    name === "email" &&
    ENTRA_ISSUER.test(String(claims["iss"])) &&
    getVerification(claims, name) === undefined
  );
}

export function isUnverified(claims: Claims, name: string): boolean {
  return getVerification(claims, name) === false || lacksEntraVerification(claims, name);
}

/**
 * Looks up the full name first, since it may be a URL with dots, and then the dotted path. An
 * unverified claim counts as missing.
 */
export function getClaim(claims: Claims, name: string): unknown {
  if (name === "" || isUnverified(claims, name)) return undefined;
  if (Object.hasOwn(claims, name)) return claims[name];
  let value: unknown = claims;
  for (const part of name.split(".")) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, part))
      return undefined;
    value = (value as Claims)[part];
  }
  return value;
}

function toStringList(value: unknown): readonly string[] {
  if (typeof value === "string") return value.split(/[\s,]+/).filter((text) => text !== "");
  if (!Array.isArray(value)) return [];
  return value.filter((text): text is string => typeof text === "string" && text !== "");
}
