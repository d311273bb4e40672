/**
 * bcrypt in plain JavaScript, for runtimes without it. argon2 is unsupported: it would take seconds
 * and more memory than a worker has.
 */
import { compare, hash } from "bcryptjs";
import type { PasswordCheck } from "../../../core/ports/authentication.ts";

export const webPasswords: PasswordCheck = {
  verify: (password, hash) => compare(password, hash).catch(() => false),
};

export function hashBcrypt(password: string, cost: number): Promise<string> {
  return hash(password, cost);
}
