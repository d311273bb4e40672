/** Tests that a displayed command line contains no secrets. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FLAGS } from "./keys.ts";
import { maskCommandLine } from "./mask-command-line.ts";

const MASK = "********";

function assertMaskedAs(args: readonly string[], want: readonly string[]): void {
  assert.deepEqual(maskCommandLine(args), want);
}

test("secret flag values are masked in every flag syntax, and other values are kept", () => {
  assertMaskedAs(["bun", "lokits.ts", "serve"], ["bun", "lokits.ts", "serve"]);
  assertMaskedAs(
    ["-target=all", "-config.expand-env", "x"],
    ["-target=all", "-config.expand-env", "x"],
  );
  assertMaskedAs(["-s3.secret-access-key=a=b"], [`-s3.secret-access-key=${MASK}`]);
  assertMaskedAs(["--s3.secret-access-key=a"], [`--s3.secret-access-key=${MASK}`]);
  assertMaskedAs(
    ["-s3.secret-access-key", "a", "-target", "all"],
    ["-s3.secret-access-key", MASK, "-target", "all"],
  );
  assertMaskedAs(["-s3.secret-access-key", "-a=b"], ["-s3.secret-access-key", MASK]);
  assertMaskedAs(["-s3.secret-access-key="], ["-s3.secret-access-key="]);
});

test("URL passwords are masked in both flag forms", () => {
  assertMaskedAs(["-s3.url=s3://key:pass@host/b"], [`-s3.url=s3://key:${MASK}@host/b`]);
  assertMaskedAs(["-s3.url", "s3://key:pass@host/b"], ["-s3.url", `s3://key:${MASK}@host/b`]);
});

test("no secret flag of the schema shows its value", () => {
  const secrets = [...FLAGS].filter(([, { type }]) => type === "secret").map(([name]) => name);
  assert.ok(secrets.length > 10, String(secrets.length));
  for (const name of secrets) {
    const shown = maskCommandLine([`-${name}=sesame`, `-${name}`, "sesame"]);
    assert.doesNotMatch(shown.join(" "), /sesame/, name);
  }
});
