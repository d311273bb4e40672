/** Tests login against a stub that imitates the ways in which real identity providers differ. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import { inProcessCluster } from "../testing/in-process-cluster.ts";

const UI_URL = "https://logs.example.org/";
/** The defaults of nginx, for the headers of a response and for one header of a request. */
const MAX_RESPONSE_HEADER_BYTES = 4096;
const MAX_REQUEST_HEADER_BYTES = 8192;

const createKey = async () => ({ kid: crypto.randomUUID(), ...(await generateKeyPair("ES256")) });

/** Starts a provider and a server, and returns a browser with a cookie jar. */
async function setUp(oidc: object = {}, groupNames = ["ops"], metadata: object = {}) {
  const behavior = {
    key: await createKey(),
    clientAuth: "post",
    userInfo: () => Response.json({ sub: "u1" }),
  };
  const provider = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { origin, pathname } = new URL(request.url);
      const { kid, publicKey } = behavior.key;
      if (pathname === "/keys")
        return Response.json({ keys: [{ kid, ...(await exportJWK(publicKey)) }] });
      if (pathname === "/userinfo") return behavior.userInfo();
      if (pathname === "/token") {
        if (request.headers.has("authorization") !== (behavior.clientAuth === "basic"))
          return Response.json({ error: "invalid_client" }, { status: 401 });
        const code = new URLSearchParams(await request.text()).get("code")!;
        return Response.json({
          id_token: tokens[Number(code)],
          access_token: "a",
          token_type: "bearer",
        });
      }
      return Response.json({
        issuer: origin,
        authorization_endpoint: `${origin}/authorize`,
        token_endpoint: `${origin}/token`,
        userinfo_endpoint: `${origin}/userinfo`,
        end_session_endpoint: `${origin}/logout`,
        jwks_uri: `${origin}/keys`,
        id_token_signing_alg_values_supported: ["ES256"],
        token_endpoint_auth_methods_supported: ["client_secret_basic", "client_secret_post"],
        ...metadata,
      });
    },
  });
  const issuer = provider.url.origin;
  const client = { client_id: "lokits", client_secret: "secret", session_secret: "s".repeat(32) };
  const cluster = await inProcessCluster(["all"], {
    auth: {
      oidc: { issuer, ui_url: UI_URL, ...client, ...oidc },
      groups: groupNames.map((name, index) => ({ name, read: [`t${index}`] })),
    },
  });
  const url = await cluster.start("all");
  const tokens: string[] = [];
  const jar = new Map<string, string>();

  async function visit(path: string, method = "GET"): Promise<Response> {
    const headers = { Cookie: [...jar.values()].join("; "), "X-Requested-With": "lokits" };
    assert.ok(headers.Cookie.length < MAX_REQUEST_HEADER_BYTES);
    const response = await fetch(`${url}/${path}`, { method, headers, redirect: "manual" });
    assert.ok([...response.headers].flat().join("\r\n").length < MAX_RESPONSE_HEADER_BYTES);
    for (const cookie of response.headers.getSetCookie()) {
      const name = cookie.split("=")[0]!;
      if (cookie.includes("Max-Age=0")) jar.delete(name);
      else jar.set(name, cookie.split(";")[0]!);
    }
    const next = response.headers.get("location");
    return next?.startsWith(`${UI_URL}auth/`) ? await visit(next.slice(UI_URL.length)) : response;
  }

  /** Begins a login, and returns the function that finishes it. */
  async function begin(fragment = "") {
    const started = await visit(`auth/login?return_to=${encodeURIComponent(fragment)}`);
    const { searchParams } = new URL(started.headers.get("location")!);
    return async (claims: JWTPayload = { groups: ["ops"] }) => {
      const payload = { iss: issuer, aud: "lokits", sub: "u1", nonce: searchParams.get("nonce") };
      const token = await new SignJWT({ ...payload, ...claims })
        .setIssuedAt()
        .setExpirationTime("10m")
        .setProtectedHeader({ alg: "ES256", kid: behavior.key.kid })
        .sign(behavior.key.privateKey);
      const code = tokens.push(token) - 1;
      const response = await visit(`auth/callback?code=${code}&state=${searchParams.get("state")}`);
      return response.headers.get("location") ?? `${response.status} ${await response.text()}`;
    };
  }

  return {
    behavior,
    tokens,
    visit,
    begin,
    logIn: async (claims?: JWTPayload) => await (await begin())(claims),
    getSession: async () => await (await visit("loki/api/v1/session")).json(),
    async [Symbol.asyncDispose]() {
      await cluster[Symbol.asyncDispose]();
      await provider.stop(true);
    },
  };
}

test("an unverified address gives no permissions", async () => {
  const email = "admin@example.org";
  await using browser = await setUp({ groups_claim: "email" }, [email]);
  for (const claims of [
    { email_verified: false },
    { email_verified: "false" },
    { xms_edov: false },
  ])
    assert.match(await browser.logIn({ email, ...claims }), /^403 .*has not verified/);
  browser.behavior.userInfo = () => Response.json({ sub: "u1", email, email_verified: false });
  assert.match(await browser.logIn({ email }), /^403 .*has not verified/);
  assert.match(await browser.logIn({ email_verified: true }), /^403 .*has not verified/);
  assert.equal(await browser.logIn({ email, email_verified: true }), UI_URL);
});

test("a provider that can report verification must do so", async () => {
  const email = "admin@example.org";
  const metadata = { claims_supported: ["email", "email_verified"] };
  await using browser = await setUp({ groups_claim: "email" }, [email], metadata);
  assert.match(await browser.logIn({ email }), /^403 .*has not verified/);
  browser.behavior.userInfo = () => new Response("", { status: 403 });
  assert.match(await browser.logIn({ email }), /^403 .*has not verified/);
  browser.behavior.userInfo = () => Response.json({ sub: "u1", email, email_verified: true });
  assert.equal(await browser.logIn({ email }), UI_URL);
});

test("a provider that never reports verification is trusted only if a setting says so", async () => {
  const email = "admin@example.org";
  await using strict = await setUp({ groups_claim: "email" }, [email]);
  assert.match(await strict.logIn({ email }), /^403 .*set auth.oidc.assume_email_verified/);
  await using trusting = await setUp({ groups_claim: "email", assume_email_verified: true }, [
    email,
  ]);
  assert.equal(await trusting.logIn({ email }), UI_URL);
  assert.match(await trusting.logIn({ email, email_verified: false }), /^403 .*has not verified/);
});

test("an unverified address is marked in the user's name", async () => {
  await using browser = await setUp();
  await browser.logIn({ email: "ann@example.org", email_verified: false, groups: ["ops"] });
  assert.equal((await browser.getSession()).name, "u1 (unverified ann@example.org)");
});

test("allowed_domains admits only a hosted domain or a verified address", async () => {
  await using browser = await setUp({ read: ["*"], allowed_domains: ["Example.org"] }, []);
  const verified = (email: string) => ({ email, email_verified: true });
  browser.behavior.userInfo = () => Response.json({ sub: "u1", ...verified("a@example.net") });
  for (const claims of [{ hd: "example.org" }, verified("a@EXAMPLE.org")])
    assert.equal(await browser.logIn(claims), UI_URL);
  for (const claims of [
    {},
    { email: "a@example.org" },
    verified("example.org"),
    verified("a@bad-example.org"),
    verified("a@example.org@example.net"),
    { hd: "example.net", ...verified("a@example.org") },
  ]) {
    assert.match(await browser.logIn(claims), /^403 .*allowed_domains/, JSON.stringify(claims));
  }
});

test("login works with either client authentication, and after a key rotation", async () => {
  await using browser = await setUp();
  for (const clientAuth of ["basic", "basic", "post"]) {
    Object.assign(browser.behavior, { clientAuth, key: await createKey() });
    assert.equal(await browser.logIn(), UI_URL);
  }
});

test("the logout address has the parameters that Okta and Cognito require", async () => {
  await using browser = await setUp();
  await browser.logIn();
  const { url } = await (await browser.visit("auth/logout", "POST")).json();
  assert.deepEqual(Object.fromEntries(new URL(url).searchParams), {
    client_id: "lokits",
    id_token_hint: browser.tokens[0],
    logout_uri: UI_URL,
    post_logout_redirect_uri: UI_URL,
  });
});

test("a failing UserInfo endpoint matters only if the ID token lacks the groups", async () => {
  await using browser = await setUp({ groups_claim: "realm.roles" });
  for (const status of [401, 403, 500]) {
    browser.behavior.userInfo = () => Response.json({}, { status });
    assert.equal(await browser.logIn({ realm: { roles: ["ops"] } }), UI_URL);
    assert.match(await browser.logIn({}), new RegExp(`^[45]03 .*UserInfo.*${status}`));
  }
});

test("a group overage is reported with its remedy", async () => {
  await using browser = await setUp();
  assert.match(
    await browser.logIn({ _claim_names: { groups: "src1" } }),
    /^403 .*overage.*assigned/,
  );
});

test("several tabs can log in at once, and abandoned logins are evicted", async () => {
  await using browser = await setUp();
  for (let count = 0; count < 40; count++) await browser.begin();
  const fragments = ["a", "b"].map((letter) => `#${letter.repeat(1790)}`);
  const tabs = [await browser.begin(fragments[0]), await browser.begin(fragments[1])];
  for (const [index, finish] of tabs.entries())
    assert.equal(await finish(), UI_URL + fragments[index]);
});

test("many groups and a long link fit in a proxy's header buffer", async () => {
  const groups = Array.from({ length: 250 }, () => crypto.randomUUID());
  await using browser = await setUp({}, groups);
  const fragment = `#${"q".repeat(1900)}`;
  for (const count of [1, 20, 40, 72, 250]) {
    const finish = await browser.begin(fragment);
    assert.equal(await finish({ groups: groups.slice(0, count) }), UI_URL + fragment);
    assert.equal((await browser.getSession()).tenants.read.length, count);
  }
});
