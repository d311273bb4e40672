/** Bun's bcrypt and argon2, which work on threads of their own. */
import type { HashOptions, PasswordCheck } from "../../../core/ports/authentication.ts";

export const bunPasswords: PasswordCheck = {
  // Bun throws for a text that is no hash; such a user cannot sign in.
  verify: (password, hash) => Bun.password.verify(password, hash).catch(() => false),
};

export function hashPassword(password: string, { algorithm, cost }: HashOptions): Promise<string> {
  return Bun.password.hash(
    password,
    algorithm === "bcrypt" ? { algorithm, cost } : { algorithm, timeCost: cost },
  );
}
