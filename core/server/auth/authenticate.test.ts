/** Tests each kind of credential, throttling, and that secrets are never logged. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sha256 } from "../../lib/bytes/digest.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { Unavailable } from "../../model/errors.ts";
import type { ClientCertificate, TokenVerification } from "../../ports/authentication.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { Authenticator, type AuthenticatorSettings } from "./authenticate.ts";
import type { KnownCertificate } from "./certificates.ts";
import { createGrants } from "./grants.ts";
import { PasswordVerifier } from "./passwords.ts";

const GRANTS = createGrants({ read: ["a"], write: ["a"], admin: [] });
const CLAIM_NAMES = {
  name: "sub",
  tenants: "realm.tenants",
  read: "r",
  write: "",
  admin: "adm",
  groups: "groups",
};
const NO_GRANTS = { read: [], write: [], admin: [] };

const basicAuthHeader = (user: string, password: string) =>
  `Basic ${(utf8(`${user}:${password}`)).toBase64()}`;

function jwtSettings(verify: (token: string) => TokenVerification, read: string[] = []) {
  const verifier = { verify: async (token: string) => verify(token) };
  return {
    jwt: {
      names: CLAIM_NAMES,
      base: { ...NO_GRANTS, read },
      groups: [],
      assumesVerified: true,
      verifier,
    },
  };
}

/**
 * Creates an authenticator with the user "anna" and the token "agent". The returned `authenticate`
 * gives "<credential kind> <name>" on success, and otherwise "unauthenticated" (bad credentials),
 * "forbidden" (rejected certificate) or "throttled".
 */
async function setup(overrides: Partial<AuthenticatorSettings> = {}) {
  const clock = new SimClock();
  const logLines: string[] = [];
  const hashedPasswords: string[] = [];
  const authenticator = new Authenticator(
    {
      realm: "lokits",
      users: [{ name: "anna", passwordHash: "hash of open sesame", grants: GRANTS }],
      tokens: [{ name: "agent", digest: sha256("t".repeat(40)), grants: GRANTS }],
      certificates: [],
      throttle: { maxFailures: 3, windowMs: 60_000 },
      ...overrides,
    },
    {
      clock,
      logger: {
        log: (level, message, fields) => logLines.push(JSON.stringify([level, message, fields])),
      },
      meter: NOOP_METER,
      passwords: {
        verify: async (password, hash) => {
          hashedPasswords.push(password);
          return hash === `hash of ${password}`;
        },
      },
      salt: "salt",
    },
  );
  const authenticate = async (
    header: string | null,
    { peer = "9.9.9.9", certificate }: { peer?: string; certificate?: ClientCertificate } = {},
  ) => {
    const result = await authenticator.authenticate(header, peer, certificate);
    return result.kind === "authenticated"
      ? `${result.credential.kind} ${result.credential.name}`
      : result.kind;
  };
  return { authenticator, authenticate, clock, logLines, hashedPasswords };
}

test("a valid password or stored token is accepted, and everything else is rejected", async () => {
  // A `maxFailures` of 0 disables throttling.
  const { authenticate } = await setup({ throttle: { maxFailures: 0, windowMs: 1 } });
  const cases: [string | null, string][] = [
    [basicAuthHeader("anna", "open sesame"), "user anna"],
    [basicAuthHeader("anna", "open sesame").replace("Basic", "basic"), "user anna"],
    [basicAuthHeader("anna", "wrong"), "unauthenticated"],
    [basicAuthHeader("bert", "open sesame"), "unauthenticated"],
    [basicAuthHeader("", ""), "unauthenticated"],
    [`Bearer ${"t".repeat(40)}`, "token agent"],
    [`Bearer ${"t".repeat(39)}`, "unauthenticated"],
    ["Bearer a.b.c", "unauthenticated"],
    [`Basic ${"t".repeat(40)}`, "unauthenticated"],
    ["Basic !!!", "unauthenticated"],
    [`Basic ${btoa("\xff:x")}`, "unauthenticated"],
    [`Basic ${btoa("anna")}`, "unauthenticated"],
    ["Digest x", "unauthenticated"],
    [`Bearer ${"t".repeat(20_000)}`, "unauthenticated"],
    [null, "unauthenticated"],
    ["", "unauthenticated"],
  ];
  for (const [header, result] of cases)
    assert.equal(await authenticate(header), result, String(header));
});

test("a password may contain colons and non-ASCII characters", async () => {
  const { authenticate } = await setup({
    users: [{ name: "ü", passwordHash: "hash of a:b:ß", grants: GRANTS }],
  });
  assert.equal(await authenticate(basicAuthHeader("ü", "a:b:ß")), "user ü");
});

test("a verified password is cached for a while, and a wrong one never is", async () => {
  const { authenticate, clock, hashedPasswords } = await setup();
  await authenticate(basicAuthHeader("anna", "open sesame"));
  await authenticate(basicAuthHeader("anna", "open sesame"));
  assert.equal(hashedPasswords.length, 1);
  await authenticate(basicAuthHeader("anna", "wrong"));
  await authenticate(basicAuthHeader("anna", "wrong"));
  assert.equal(hashedPasswords.length, 3);
  await clock.advance(5 * 60_000);
  await authenticate(basicAuthHeader("anna", "open sesame"));
  assert.equal(hashedPasswords.length, 4);
});

test("a password hash is computed even for an unknown user", async () => {
  const { authenticate, hashedPasswords } = await setup();
  await authenticate(basicAuthHeader("nobody", "x"));
  assert.deepEqual(hashedPasswords, ["x"]);
});

test("unknown names are spread over the users' hashes, stably per name", async () => {
  const clock = new SimClock();
  const hashes: string[] = [];
  const check = {
    verify: async (_password: string, hash: string) => {
      hashes.push(hash);
      return false;
    },
  };
  const users = ["cheap", "expensive"].map((name) => ({
    name,
    passwordHash: name,
    grants: GRANTS,
  }));
  const passwords = new PasswordVerifier(users, { passwords: check, clock, salt: "s" });
  const names = Array.from({ length: 40 }, (_, index) => `nobody${index}`);
  for (const name of [...names, ...names]) await passwords.verify(name, "x");
  assert.deepEqual(hashes.slice(0, 40), hashes.slice(40));
  assert.deepEqual([...new Set(hashes)].sort(), ["cheap", "expensive"]);
  const nobody = new PasswordVerifier([], { passwords: check, clock, salt: "s" });
  assert.equal(await nobody.verify("a", "x"), undefined);
});

test("repeated failures throttle an address, but cached passwords and tokens still work", async () => {
  const { authenticate, clock, hashedPasswords } = await setup();
  await authenticate(basicAuthHeader("anna", "open sesame"));
  for (let failure = 0; failure < 3; failure++)
    assert.equal(await authenticate(basicAuthHeader("anna", "no")), "unauthenticated");
  const before = hashedPasswords.length;
  assert.equal(await authenticate(basicAuthHeader("anna", "no")), "throttled");
  assert.equal(hashedPasswords.length, before);
  assert.equal(await authenticate("Bearer nonsense"), "throttled");
  assert.equal(await authenticate(basicAuthHeader("anna", "open sesame")), "user anna");
  assert.equal(await authenticate(`Bearer ${"t".repeat(40)}`), "token agent");
  assert.equal(
    await authenticate(basicAuthHeader("anna", "no"), { peer: "8.8.8.8" }),
    "unauthenticated",
  );
  await clock.advance(60_000);
  assert.equal(await authenticate(basicAuthHeader("anna", "no")), "unauthenticated");
});

test("a throttled address can use only the cached passwords of users it has authenticated as", async () => {
  const users = ["anna", "bert"].map((name) => ({
    name,
    passwordHash: `hash of ${name}'s password`,
    grants: GRANTS,
  }));
  const { authenticate } = await setup({ users });
  const anna = basicAuthHeader("anna", "anna's password");
  const bert = basicAuthHeader("bert", "bert's password");
  for (const header of [anna, bert]) await authenticate(header, { peer: "192.0.2.1" });
  assert.equal(await authenticate(bert), "user bert");
  for (let failure = 0; failure < 3; failure++) await authenticate(basicAuthHeader("anna", "no"));
  assert.equal(await authenticate(anna), "throttled");
  assert.equal(await authenticate(bert), "user bert");
});

test("guesses at a cached password are limited and logged while the address is throttled", async () => {
  const { authenticate, clock, logLines } = await setup();
  const anna = basicAuthHeader("anna", "open sesame");
  await authenticate(anna);
  for (let guess = 0; guess < 40; guess++) await authenticate(basicAuthHeader("anna", `${guess}`));
  assert.equal(await authenticate(anna), "throttled");
  assert.equal(await authenticate(anna, { peer: "8.8.8.8" }), "user anna");
  assert.equal(logLines.filter((line) => line.includes("too many guesses")).length, 1);
  await clock.advance(60_000);
  assert.equal(await authenticate(anna), "user anna");
});

test("failures are logged without the credentials", async () => {
  const { authenticate, logLines } = await setup();
  await authenticate(basicAuthHeader("anna", "hunter2"));
  await authenticate(basicAuthHeader("hunter3", "x"), { peer: "8.8.8.8" });
  await authenticate("Bearer hunter4hunter4", { peer: "7.7.7.7" });
  await authenticate("Basic hunter5", { peer: "6.6.6.6" });
  assert.equal(logLines.length, 4);
  assert.match(logLines[0]!, /"peer":"9.9.9.9".*"user":"anna".*wrong password/);
  assert.doesNotMatch(logLines.join(), /hunter/);
});

test("a flood of failures logs two lines per window", async () => {
  const { authenticate, logLines } = await setup();
  for (let attempt = 0; attempt < 50; attempt++) await authenticate("Bearer nonsense");
  // One line is for the first failure, and one for the failure that starts throttling.
  assert.equal(logLines.length, 2);
});

test("claims of a verified token become grants", async () => {
  const claims = { sub: "ci", realm: { tenants: ["a", "b"] }, r: "c d", adm: "*" };
  const { authenticator } = await setup(jwtSettings(() => ({ ok: true, claims }), ["z"]));
  const result = await authenticator.authenticate("Bearer a.b.c", "9.9.9.9");
  assert.ok(result.kind === "authenticated");
  assert.deepEqual(result.credential, {
    kind: "jwt",
    name: "ci",
    grants: {
      read: ["z", "a", "b", "c", "d"],
      write: ["a", "b"],
      admin: ["*"],
      defaultTenant: undefined,
      permissions: [{ read: ["z", "a", "b", "c", "d"], write: ["a", "b"], admin: ["*"] }],
    },
  });
});

test("claims with unexpected types grant nothing", async () => {
  for (const claims of [{}, { realm: 5 }, { realm: { tenants: [1, null, ""] } }, { r: { a: 1 } }]) {
    const { authenticator } = await setup(jwtSettings(() => ({ ok: true, claims })));
    const result = await authenticator.authenticate("Bearer a.b.c", "9.9.9.9");
    assert.ok(result.kind === "authenticated");
    const { read, write, admin } = result.credential.grants;
    assert.deepEqual([read, write, admin], [[], [], []]);
  }
});

test("unavailable JWT keys are a server error, not a failed login", async () => {
  const { authenticate, logLines } = await setup(
    jwtSettings(() => {
      throw new Unavailable("no keys");
    }),
  );
  await assert.rejects(authenticate("Bearer a.b.c"), Unavailable);
  assert.equal(logLines.length, 0);
});

test("the challenge lists the configured schemes", async () => {
  const challenge = async (
    overrides: Partial<AuthenticatorSettings>,
    header: string | null = null,
  ) => {
    const result = await (await setup(overrides)).authenticator.authenticate(header, "9.9.9.9");
    return result.kind === "unauthenticated" ? result.challenge : result.kind;
  };
  const both = 'Basic realm="lokits", charset="UTF-8", Bearer realm="lokits"';
  assert.equal(await challenge({}), both);
  assert.equal(await challenge({}, "Bearer x"), `${both}, error="invalid_token"`);
  assert.equal(await challenge({ tokens: [] }), 'Basic realm="lokits", charset="UTF-8"');
  assert.equal(await challenge({ users: [], realm: 'a"b' }), 'Bearer realm="a\\"b"');
});

test("a client certificate authenticates unless an Authorization header is present", async () => {
  const { authenticate } = await setup({ unlistedCertificateGrants: GRANTS });
  const certificate = createCertificate({});
  assert.equal(await authenticate(null), "unauthenticated");
  // An unlisted certificate without a common name is named by its digest.
  assert.equal(await authenticate(null, { certificate }), `certificate ${certificate.sha256}`);
  assert.equal(
    await authenticate(basicAuthHeader("anna", "wrong"), { certificate }),
    "unauthenticated",
  );
  assert.equal(
    await authenticate(basicAuthHeader("anna", "open sesame"), { certificate }),
    "user anna",
  );
});

function createCertificate(overrides: Partial<ClientCertificate>): ClientCertificate {
  return { commonNames: [], altNames: [], sha256: "ab".repeat(32), expiresMs: 2e12, ...overrides };
}

const certificateEntry = (
  name: string,
  field: KnownCertificate["field"],
  value: string,
): KnownCertificate => ({
  name,
  field,
  value,
  grants: GRANTS,
});

test("a certificate matches by common name, alternative name or digest, and the first entry wins", async () => {
  const { authenticate } = await setup({
    certificates: [
      certificateEntry("one", "common_name", "agent"),
      certificateEntry("two", "alt_name", "URI:spiffe://x/Agent"),
      certificateEntry("three", "alt_name", "DNS:Host.example"),
      certificateEntry("four", "sha256", `${"CD:".repeat(31)}CD`),
    ],
  });
  const cases: [Partial<ClientCertificate>, string][] = [
    [{ commonNames: ["agent"] }, "certificate one"],
    [{ commonNames: ["Agent"] }, "forbidden"],
    [{ commonNames: ["agent", "other"] }, "forbidden"],
    [{ commonNames: ["URI:spiffe://x/Agent"] }, "forbidden"],
    [{ altNames: ["DNS:z", "URI:spiffe://x/Agent"] }, "certificate two"],
    [{ altNames: ["URI:spiffe://x/agent"] }, "forbidden"],
    [{ altNames: ["DNS:hOST.EXAMPLE"] }, "certificate three"],
    [{ altNames: ["agent"] }, "forbidden"],
    [{ sha256: "cd".repeat(32) }, "certificate four"],
    [{ commonNames: ["agent"], sha256: "cd".repeat(32) }, "certificate one"],
    // By the simulated clock, this certificate has expired.
    [{ commonNames: ["agent"], expiresMs: 1_700_000_000_000 }, "forbidden"],
    [{}, "forbidden"],
  ];
  for (const [overrides, result] of cases) {
    const certificate = createCertificate(overrides);
    assert.equal(await authenticate(null, { certificate }), result, JSON.stringify(overrides));
  }
});

test("an unlisted certificate is logged once a minute with its digest, and does not throttle its address", async () => {
  const { authenticate, authenticator, logLines, clock } = await setup({
    certificates: [certificateEntry("one", "common_name", "a")],
  });
  const certificate = createCertificate({ commonNames: ["mallory"] });
  for (let attempt = 0; attempt < 9; attempt++)
    assert.equal(await authenticate(null, { certificate }), "forbidden");
  assert.equal(logLines.length, 1);
  assert.match(logLines[0]!, /"common_name":"mallory","sha256":"(ab){32}".*auth\.certificates/);
  assert.equal(await authenticate(basicAuthHeader("anna", "open sesame")), "user anna");
  await clock.advance(60_000);
  const result = await authenticator.authenticate(null, "9.9.9.9", certificate);
  assert.equal(logLines.length, 2);
  assert.deepEqual(result, {
    kind: "forbidden",
    message:
      "the client certificate of this connection is none of those that auth.certificates lists",
  });
});

test("replace() applies only the new credentials and keeps the failure counts", async () => {
  const { authenticate, authenticator, hashedPasswords } = await setup();
  const settings = { realm: "lokits", tokens: [], certificates: [] };
  const throttle = { maxFailures: 3, windowMs: 60_000 };
  assert.equal(await authenticate(basicAuthHeader("anna", "open sesame")), "user anna");
  await authenticate(basicAuthHeader("anna", "no"));
  const users = [{ name: "anna", passwordHash: "hash of new", grants: GRANTS }];
  authenticator.replace({ ...settings, throttle, users });
  assert.equal(await authenticate(basicAuthHeader("anna", "open sesame")), "unauthenticated");
  assert.equal(await authenticate(basicAuthHeader("anna", "new")), "user anna");
  assert.equal(await authenticate(`Bearer ${"t".repeat(40)}`), "unauthenticated");
  const before = hashedPasswords.length;
  // The limit of three failures is reached: one before `replace()` and two after it.
  assert.equal(await authenticate(basicAuthHeader("anna", "open sesame")), "throttled");
  assert.equal(hashedPasswords.length, before);
});

test("createGrants() makes a sole tenant the default", () => {
  const getDefaultTenant = (read: string[], write: string[] = [], defaultTenant?: string) =>
    createGrants({ read, write, admin: [], defaultTenant }).defaultTenant;
  assert.equal(getDefaultTenant(["a"], ["a"]), "a");
  assert.equal(getDefaultTenant(["a"], ["b"]), undefined);
  assert.equal(getDefaultTenant(["*"]), undefined);
  assert.equal(getDefaultTenant(["*"], [], "x"), "x");
});
