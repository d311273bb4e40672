/** Tests which claims count as verified. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { grantsFromClaims, groupsFromClaims, nameFromClaims } from "./claims.ts";
import { explainMissingGroups, findDomain } from "./login-claims.ts";

const email = "ann@example.org";

test("a personal Google account has no domain, even with a verified company address", () => {
  const claims = { iss: "https://accounts.google.com", email, email_verified: true };
  assert.equal(findDomain(claims), undefined);
  assert.equal(findDomain({ ...claims, hd: "example.org" }), "example.org");
});

test("a bearer token's unverified address gives neither groups nor tenants", () => {
  const base = { read: [], write: [], admin: [] };
  const names = { name: "sub", tenants: "email", read: "", write: "", admin: "", groups: "email" };
  const mapping = {
    names,
    base,
    groups: [{ ...base, name: email, read: ["shop"] }],
    assumesVerified: true,
  };
  assert.deepEqual(grantsFromClaims({ email }, mapping).read, [email, "shop"]);
  assert.deepEqual(grantsFromClaims({ email }, { ...mapping, assumesVerified: false }).read, []);
  assert.deepEqual(grantsFromClaims({ email, email_verified: false }, mapping).read, []);
  assert.deepEqual(grantsFromClaims({ email, email_verified: true }, mapping).read, [
    email,
    "shop",
  ]);
});

test("an address from Entra ID gives groups only with xms_edov, but still names the user", () => {
  const groups = [{ name: email, read: ["shop"], write: [], admin: [] }];
  for (const iss of ["https://login.microsoftonline.com/t/v2.0", "https://sts.windows.net/t/"]) {
    const claims = { iss, email };
    assert.deepEqual(groupsFromClaims(claims, "email", groups), []);
    assert.deepEqual(groupsFromClaims({ ...claims, xms_edov: true }, "email", groups), groups);
    assert.match(
      explainMissingGroups(
        { claims, idToken: "" },
        { groupsClaim: "email", assumesVerified: true },
      )!,
      /xms_edov/,
    );
    assert.equal(nameFromClaims(claims, "email"), email);
  }
});
