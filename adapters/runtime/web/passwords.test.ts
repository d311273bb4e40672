/** bcrypt hashes created on Bun must verify on other runtimes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hashPassword } from "../bun/password.ts";
import { webPasswords } from "./passwords.ts";

test("webPasswords verifies bcrypt hashes and rejects all other formats", async () => {
  const hash = await hashPassword("päss", { algorithm: "bcrypt", cost: 4 });
  assert.equal(await webPasswords.verify("päss", hash), true, hash);
  assert.equal(await webPasswords.verify("pass", hash), false);
  for (const invalid of ["", "päss", "$argon2id$v=19$m=8,t=1,p=1$c2FsdA$aGFzaA", "$2b$"]) {
    assert.equal(await webPasswords.verify("päss", invalid), false);
  }
});
