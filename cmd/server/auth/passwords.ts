/** Password hashing for the current runtime. Hashes are portable between runtimes. */
import * as bun from "../../../adapters/runtime/bun/password.ts";
import type { HashOptions, PasswordCheck } from "../../../core/ports/authentication.ts";

const argon2 = () => import("../../../adapters/runtime/node/argon2.ts");
const bcrypt = () => import("../../../adapters/runtime/web/passwords.ts");

export const passwords: PasswordCheck = {
  async verify(password, hash) {
    if ("Bun" in globalThis) return await bun.bunPasswords.verify(password, hash);
    if (hash.startsWith("$argon2")) return await (await argon2()).verifyArgon2(password, hash);
    return await (await bcrypt()).webPasswords.verify(password, hash);
  },
};

export async function hashPassword(password: string, options: HashOptions): Promise<string> {
  if ("Bun" in globalThis) return await bun.hashPassword(password, options);
  const hash =
    options.algorithm === "bcrypt" ? (await bcrypt()).hashBcrypt : (await argon2()).hashArgon2;
  return await hash(password, options.cost);
}
