/**
 * Validates tenant IDs, which become folder names and key prefixes. Only the functions here create
 * the Tenant type. Storage code accepts any ID that passes `literalTenant`; `checkTenant` is the
 * stricter rule for headers that may list several tenants.
 */
import { BadRequest, unlessInvalid } from "./errors.ts";

declare const checked: unique symbol;

/** A tenant id that has passed one of the checks below. */
export type Tenant = string & { readonly [checked]: true };

/** The maximum length of an ID in Loki, in characters. */
const MAX_TENANT_LENGTH = 150;

/** The tenant of a server without `auth_enabled`. */
export const SINGLE_TENANT = "fake" as Tenant;

const STRICT_ID_PATTERN = /^[a-zA-Z0-9!\-_.*'()]*$/;

/** Returns the id as a Tenant, or throws BadRequest with Loki's message. */
export function checkTenant(id: string): Tenant {
  if (id === "." || id === ".." || id === "") throw new BadRequest("invalid tenant ID");
  if (!STRICT_ID_PATTERN.test(id)) {
    const bad = [...id].find((char) => !STRICT_ID_PATTERN.test(char));
    throw new BadRequest(`tenant ID '${id}' contains unsupported character '${bad}'`);
  }
  if (id.length > MAX_TENANT_LENGTH) {
    throw new BadRequest(`tenant ID is too long: max ${MAX_TENANT_LENGTH} characters`);
  }
  return id as Tenant;
}

/** Whether a stored ID can appear in a header that lists several tenants. */
export function isListableTenant(id: string): boolean {
  return (
    storedTenant(id) !== undefined && STRICT_ID_PATTERN.test(id) && id.length <= MAX_TENANT_LENGTH
  );
}

/** The maximum length of a folder name, and therefore of any stored ID. */
const MAX_FOLDER_NAME = 255;

/** Printable ASCII, which is safe in a header, except for path separators. */
const FOLDER_SAFE_PATTERN = /^[ -.0-[\]-~]+$/;

/**
 * Validates an ID without treating `|` as a separator: `a|b` is one tenant, as in Loki 2.9.1 with
 * multi-tenant queries off. Throws BadRequest if the ID is not a safe folder name.
 */
export function literalTenant(id: string): Tenant {
  if (id === "." || id === ".." || !FOLDER_SAFE_PATTERN.test(id))
    throw new BadRequest("invalid tenant ID");
  if (id.length > MAX_FOLDER_NAME) {
    throw new BadRequest(`tenant ID is too long: max ${MAX_FOLDER_NAME} characters`);
  }
  return id as Tenant;
}

/** Validates an id from a folder name or index file. Returns undefined if it is invalid. */
export function storedTenant(id: string): Tenant | undefined {
  return unlessInvalid(() => literalTenant(id), undefined);
}
