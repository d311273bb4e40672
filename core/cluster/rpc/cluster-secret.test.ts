/** Tests the tokens with which cluster members authenticate each other. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ClusterSecret } from "./cluster-secret.ts";

const OLD = "o".repeat(32);
const NEW = "n".repeat(32);
const createSecret = (text: string, minute = 1000) =>
  new ClusterSecret(text, { nowMs: () => minute * 60_000 });

test("a token is valid for its secret, within ten minutes", () => {
  const token = createSecret(OLD).token();
  assert.deepEqual(
    [989, 990, 1010, 1011].map((minute) => createSecret(`${OLD}\r\n`, minute).verify(token)),
    [false, true, true, false],
  );
  for (const invalid of [
    undefined,
    "",
    "1000.",
    OLD,
    `${token}0`,
    token.replace("1000", "1001"),
    createSecret(NEW).token(),
  ])
    assert.equal(createSecret(OLD).verify(invalid), false, String(invalid));
});

test("each step of a secret rotation interoperates with the previous one", () => {
  const steps = [OLD, `${OLD}\n${NEW}`, `${NEW}\n${OLD}`, NEW].map((text) => createSecret(text));
  for (const [index, next] of steps.slice(1).entries())
    assert.ok(next.verify(steps[index]!.token()) && steps[index]!.verify(next.token()));
});

test("an empty or short secret is rejected", () => {
  for (const text of ["", "\n", "short", `${OLD}\nshort`])
    assert.throws(() => createSecret(text), /at least 20 characters/);
});
