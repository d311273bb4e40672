/**
 * bcrypt where a runtime has none: bcryptjs is the kept one in plain JavaScript. argon2 would take seconds so, and more
 * memory than a worker has: nobody signs in by such a hash here.
 */
import { compare, hash } from "bcryptjs";
import type { PasswordCheck } from "../../../core/ports/authentication.ts";

export const webPasswords: PasswordCheck = {
  verify: (password, hash) => compare(password, hash).catch(() => false),
};

export function hashBcrypt(password: string, cost: number): Promise<string> {
  return hash(password, cost);
}
