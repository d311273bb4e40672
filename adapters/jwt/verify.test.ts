/** Tests JWT verification with every kind of key source. */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { exportJWK, exportSPKI, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { Unavailable } from "../../core/model/errors.ts";
import { joseVerifier, type KeySource, type VerifyOptions } from "./verify.ts";

const NOW = 1_700_000_000;
const ISSUER = "https://issuer.example";

const pair = await generateKeyPair("ES256", { extractable: true });
const otherPair = await generateKeyPair("ES256", { extractable: true });
const jwks = JSON.stringify({
  keys: [{ ...(await exportJWK(pair.publicKey)), kid: "k1", alg: "ES256", use: "sig" }],
});

interface TokenOptions {
  readonly claims?: JWTPayload;
  readonly issuer?: string;
  readonly audience?: string;
  /**
   * The expiry in Unix seconds, by default a minute after NOW. An explicit undefined omits the
   * claim.
   */
  readonly expires?: number | undefined;
  readonly key?: CryptoKey;
  readonly kid?: string;
}

async function signToken(overrides: TokenOptions = {}): Promise<string> {
  const { claims = {}, issuer = ISSUER, audience = "lokits", key = pair.privateKey } = overrides;
  const jwt = new SignJWT({ sub: "ci", ...claims })
    .setProtectedHeader({ alg: "ES256", kid: overrides.kid ?? "k1" })
    .setIssuer(issuer)
    .setAudience(audience);
  if (!("expires" in overrides)) jwt.setExpirationTime(NOW + 60);
  else if (overrides.expires !== undefined) jwt.setExpirationTime(overrides.expires);
  return await jwt.sign(key);
}

function createVerifier(overrides: Partial<VerifyOptions> = {}) {
  return joseVerifier({
    keys: { kind: "jwks", text: jwks },
    issuer: ISSUER,
    audience: ["lokits", "loki"],
    algorithms: ["ES256", "RS256"],
    clockSkewMs: 30_000,
    nowMs: () => NOW * 1000,
    onRefreshFailed: () => {},
    ...overrides,
  });
}

async function verifyToken(text: string, overrides: Partial<VerifyOptions> = {}): Promise<string> {
  const verdict = await createVerifier(overrides).verify(text);
  return verdict.ok ? `ok ${verdict.claims["sub"]}` : verdict.why;
}

const createUnsignedToken = (header: object, claims: object) =>
  `${[header, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".")}.`;

test("a valid token is accepted, and an invalid one is rejected with the reason", async () => {
  const claims = { sub: "x", iss: ISSUER, aud: "lokits", exp: NOW + 60 };
  const cases: [string, string][] = [
    [await signToken(), "ok ci"],
    [await signToken({ audience: "loki" }), "ok ci"],
    // The verifier allows 30 seconds of clock skew, so 20 seconds pass and 40 do not.
    [await signToken({ expires: NOW - 20 }), "ok ci"],
    [await signToken({ expires: NOW - 40 }), "the token has expired"],
    [await signToken({ expires: undefined }), "the token's claim exp is missing"],
    [await signToken({ issuer: "https://evil.example" }), "the token's claim iss is invalid"],
    [await signToken({ audience: "grafana" }), "the token's claim aud is invalid"],
    [await signToken({ claims: { nbf: NOW + 40 } }), "the token's claim nbf is invalid"],
    [await signToken({ key: otherPair.privateKey }), "the token's signature is wrong"],
    [await signToken({ kid: "k2" }), "the token is not signed by a known key"],
    [createUnsignedToken({ alg: "none" }, claims), "the token's algorithm is not allowed"],
    [
      createUnsignedToken({ alg: "HS256", kid: "k1" }, claims),
      "the token's algorithm is not allowed",
    ],
    ["a.b.c", "no token"],
    ["", "no token"],
    [`${(await signToken()).slice(0, -6)}AAAAAA`, "the token's signature is wrong"],
  ];
  for (const [text, want] of cases) assert.equal(await verifyToken(text), want, text);
});

test("a disallowed algorithm is rejected even if its key is known", async () => {
  assert.equal(
    await verifyToken(await signToken(), { algorithms: ["RS256"] }),
    "the token's algorithm is not allowed",
  );
});

test("a public key cannot be used as an HMAC secret", async () => {
  const pem = await exportSPKI(pair.publicKey);
  const forged = await new SignJWT({ sub: "evil" })
    .setProtectedHeader({ alg: "HS256" })
    .setIssuer(ISSUER)
    .setAudience("lokits")
    .setExpirationTime(NOW + 60)
    .sign(new TextEncoder().encode(pem));
  const keys: KeySource = { kind: "pem", text: pem };
  assert.equal(await verifyToken(forged, { keys }), "the token's algorithm is not allowed");
  assert.equal(await verifyToken(await signToken(), { keys }), "ok ci");
});

async function startKeyServer(
  respond: (path: string, url: string) => { status: number; body: string },
) {
  let requests = 0;
  const server = createServer((request, response) => {
    requests++;
    const { status, body } = respond(request.url ?? "", url());
    response.writeHead(status, { "Content-Type": "application/json" }).end(body);
  });
  const url = () => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return { url: url(), requests: () => requests, close: () => server.close() };
}

test("a JWKS URL is fetched once for many tokens", async () => {
  const server = await startKeyServer(() => ({ status: 200, body: jwks }));
  const tokenVerifier = createVerifier({ keys: { kind: "url", url: server.url } });
  for (let time = 0; time < 3; time++)
    assert.equal((await tokenVerifier.verify(await signToken())).ok, true);
  assert.equal(server.requests(), 1);
  server.close();
});

test("OpenID discovery finds the keys only if the issuer matches", async () => {
  let advertisedIssuer = "";
  const server = await startKeyServer((path, url) =>
    path === "/.well-known/openid-configuration"
      ? { status: 200, body: JSON.stringify({ issuer: advertisedIssuer, jwks_uri: `${url}/keys` }) }
      : { status: 200, body: jwks },
  );
  let nowMs = NOW * 1000;
  const tokenVerifier = createVerifier({
    keys: { kind: "discovery" },
    issuer: server.url,
    nowMs: () => nowMs,
  });
  const token = await signToken({ issuer: server.url });
  await assert.rejects(tokenVerifier.verify(token), Unavailable);
  advertisedIssuer = server.url;
  // A failed discovery is retried after one second.
  nowMs += 1000;
  assert.equal((await tokenVerifier.verify(token)).ok, true);
  server.close();
});

test("a failing key server gives Unavailable, not an invalid token", async () => {
  const broken = await startKeyServer(() => ({ status: 500, body: "" }));
  await assert.rejects(
    verifyToken(await signToken(), { keys: { kind: "url", url: broken.url } }),
    Unavailable,
  );
  broken.close();
  await assert.rejects(
    verifyToken(await signToken(), { keys: { kind: "url", url: broken.url } }),
    Unavailable,
  );
  await assert.rejects(
    verifyToken(await signToken(), { keys: { kind: "discovery" }, issuer: broken.url }),
    Unavailable,
  );
});

test("an unresolvable provider gives Unavailable for both URL and discovery", async () => {
  const signed = await signToken({ issuer: "http://id.invalid" });
  const keys: KeySource[] = [{ kind: "discovery" }, { kind: "url", url: "http://id.invalid/keys" }];
  for (const source of keys) {
    const requests = verifyToken(signed, { issuer: "http://id.invalid", keys: source });
    await assert.rejects(requests, Unavailable, source.kind);
  }
});

test("oversized JWKS and discovery responses are rejected", async () => {
  const oversized = await startKeyServer((_path, url) => ({
    status: 200,
    body: JSON.stringify({
      issuer: url,
      jwks_uri: url,
      ...JSON.parse(jwks),
      x: "x".repeat(2 << 20),
    }),
  }));
  await assert.rejects(
    verifyToken(await signToken(), { keys: { kind: "url", url: oversized.url } }),
    Unavailable,
  );
  const discovering = { keys: { kind: "discovery" }, issuer: oversized.url } as const;
  await assert.rejects(
    verifyToken(await signToken({ issuer: oversized.url }), discovering),
    Unavailable,
  );
  oversized.close();
});

/** Starts a verifier whose key server and clock the test controls. */
async function startRotationTest() {
  let body = jwks;
  let isUp = true;
  let elapsedMs = 0;
  let failedRefreshes = 0;
  const server = await startKeyServer(() => ({ status: isUp ? 200 : 500, body }));
  const tokenVerifier = createVerifier({
    keys: { kind: "url", url: server.url },
    // The huge skew keeps tokens from expiring as the clock advances.
    clockSkewMs: 1e12,
    nowMs: () => NOW * 1000 + elapsedMs,
    onRefreshFailed: () => {
      failedRefreshes++;
    },
  });
  return {
    requests: server.requests,
    close: server.close,
    failedRefreshes: () => failedRefreshes,
    verdict: async (tokenOptions: TokenOptions = {}) => {
      const verdict = await tokenVerifier.verify(await signToken(tokenOptions)).catch((error) => {
        assert.ok(error instanceof Unavailable, String(error));
        return { ok: false, why: "unavailable" } as const;
      });
      return verdict.ok ? "ok" : verdict.why;
    },
    publish: (text: string) => {
      body = text;
    },
    setServerAvailable: (value: boolean) => {
      isUp = value;
    },
    advanceMinutes: (minutes: number) => {
      elapsedMs += minutes * 60_000;
    },
  };
}

const MINUTE = 1;
const DAY = 24 * 60;
const formatJwks = async (keys: Readonly<Record<string, CryptoKey>>) => {
  const entries = Object.entries(keys).map(async ([kid, key]) => {
    return { ...(await exportJWK(key)), kid, alg: "ES256", use: "sig" };
  });
  return JSON.stringify({ keys: await Promise.all(entries) });
};
const UNKNOWN_KEY = "the token is not signed by a known key";

test("an unknown key ID triggers a refresh, at most twice a minute", async () => {
  const { verdict, publish, advanceMinutes, requests, close } = await startRotationTest();
  const renewed = { key: otherPair.privateKey, kid: "k2" };
  assert.equal(await verdict(), "ok");
  publish(await formatJwks({ k1: pair.publicKey, k2: otherPair.publicKey }));
  // The new key stays unknown during the 30-second cooldown after the first fetch.
  for (let time = 0; time < 5; time++) assert.equal(await verdict(renewed), UNKNOWN_KEY);
  assert.equal(requests(), 1);
  advanceMinutes(MINUTE);
  assert.equal(await verdict(renewed), "ok");
  assert.equal(await verdict({ ...renewed, kid: "k3" }), UNKNOWN_KEY);
  assert.equal(requests(), 2);
  close();
});

test("a revoked key is rejected after the next periodic refresh", async () => {
  const { verdict, publish, advanceMinutes, close } = await startRotationTest();
  assert.equal(await verdict(), "ok");
  publish(await formatJwks({ k2: otherPair.publicKey }));
  assert.equal(await verdict(), "ok");
  // Keys are refreshed once they are ten minutes old.
  advanceMinutes(11 * MINUTE);
  assert.equal(await verdict(), UNKNOWN_KEY);
  close();
});

test("when refreshes fail, keys stay trusted for a day and each retry is reported", async () => {
  const { verdict, setServerAvailable, advanceMinutes, requests, failedRefreshes, close } =
    await startRotationTest();
  assert.equal(await verdict(), "ok");
  setServerAvailable(false);
  // A refresh is due after ten minutes. It fails once, and the cooldown prevents further attempts.
  advanceMinutes(11 * MINUTE);
  for (let time = 0; time < 5; time++) assert.equal(await verdict(), "ok");
  assert.deepEqual([requests(), failedRefreshes()], [2, 1]);
  // During the outage, an unknown key could be a valid new one.
  assert.equal(await verdict({ kid: "k2" }), "unavailable");
  advanceMinutes(MINUTE);
  assert.equal(await verdict(), "ok");
  assert.deepEqual([requests(), failedRefreshes()], [3, 2]);
  // After a day, the cached keys are no longer trusted until the server is back.
  advanceMinutes(DAY);
  assert.equal(await verdict(), "unavailable");
  setServerAvailable(true);
  advanceMinutes(MINUTE);
  assert.equal(await verdict(), "ok");
  assert.equal(await verdict({ kid: "k2" }), UNKNOWN_KEY);
  close();
});

test("without keys, a failing provider gets one request a second", async () => {
  for (const kind of ["url", "discovery"] as const) {
    const { url, requests, close } = await startKeyServer(() => ({ status: 500, body: "" }));
    let nowMs = NOW * 1000;
    const verifier = createVerifier({ keys: { kind, url }, issuer: url, nowMs: () => nowMs });
    const token = await signToken({ issuer: url });
    // Of eight attempts in two seconds, only those at 0 s and 1 s reach the provider.
    for (let attempt = 0; attempt < 8; attempt++) {
      await assert.rejects(verifier.verify(token), Unavailable);
      nowMs += 250;
    }
    close();
    assert.equal(requests(), 2, kind);
  }
});
