/** Converts the claims of a verified JWT to grants. */
import { createGrants, type Grants } from "./grants.ts";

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
}

/** The grants of every verified token, in addition to those from its claims. */
export type BaseGrants = Omit<Grants, "defaultTenant"> & {
  readonly defaultTenant?: string | undefined;
};

type Claims = Readonly<Record<string, unknown>>;

export function grantsFromClaims(claims: Claims, names: ClaimNames, base: BaseGrants): Grants {
  const readWriteTenants = toStringList(getClaim(claims, names.tenants));
  return createGrants({
    read: [...base.read, ...readWriteTenants, ...toStringList(getClaim(claims, names.read))],
    write: [...base.write, ...readWriteTenants, ...toStringList(getClaim(claims, names.write))],
    admin: [...base.admin, ...toStringList(getClaim(claims, names.admin))],
    defaultTenant: base.defaultTenant,
  });
}

export function nameFromClaims(claims: Claims, names: ClaimNames): string {
  const name = getClaim(claims, names.name);
  return typeof name === "string" ? name : "";
}

/** Looks up the full name first, since it may be a URL with dots, and then the dotted path. */
function getClaim(claims: Claims, name: string): unknown {
  if (name === "") return undefined;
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
