/**
 * Hashes and verifies passwords with Bun's built-in bcrypt and argon2, which run off the main
 * thread.
 */
import type { HashOptions, PasswordCheck } from "../../../core/ports/authentication.ts";

export const bunPasswords: PasswordCheck = {
  // Bun throws if the stored hash is malformed. Treat that as a failed login.
  verify: (password, hash) => Bun.password.verify(password, hash).catch(() => false),
};

export function hashPassword(password: string, { algorithm, cost }: HashOptions): Promise<string> {
  return Bun.password.hash(
    password,
    algorithm === "bcrypt" ? { algorithm, cost } : { algorithm, timeCost: cost },
  );
}
