/** Who asks Google, in each way there is, against a service of tokens on this machine. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BadRequest } from "../../../core/model/errors.ts";
import { SimClock } from "../../../core/sim/clock.ts";
import { startTokenServer } from "../../../scripts/integration/token-server.ts";
import { tokensOf } from "./credentials.ts";

const { signal } = new AbortController();
const START = 1_700_000_000_000_000_000n;

/** Every address that is asked is the test's own. */
function worldOf(url: string, clock = new SimClock(START)) {
  const readFile = async (path: string) => (path === "/token" ? "from-the-platform\n" : "");
  return { clock, readFile, metadataUrl: url };
}

test("a service account signs for its token with its key", async () => {
  const algorithm = { name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" };
  const shape = { ...algorithm, modulusLength: 2048, publicExponent: new Uint8Array([1, 0, 1]) };
  const keys = await crypto.subtle.generateKey(shape, true, ["sign", "verify"]);
  const der = Buffer.from(await crypto.subtle.exportKey("pkcs8", keys.privateKey));
  const pem = `-----BEGIN PRIVATE KEY-----\n${der.toString("base64")}\n-----END PRIVATE KEY-----\n`;
  await using server = await startTokenServer(() => ({ access_token: "t1", expires_in: 3600 }));
  const credentials = {
    type: "service_account",
    client_email: "loki@project.iam.gserviceaccount.com",
    private_key: pem,
    private_key_id: "k1",
    token_uri: `${server.url}/token`,
  };
  const tokens = tokensOf(credentials, worldOf(server.url));
  assert.equal(await tokens.token(signal), "t1");
  const [head = "", claims = "", signature = ""] =
    server.requests[0]!.fields["assertion"]!.split(".");
  const text = new TextEncoder().encode(`${head}.${claims}`);
  const bytes = Buffer.from(signature, "base64url");
  assert.ok(await crypto.subtle.verify(algorithm, keys.publicKey, bytes, text));
  assert.deepEqual(JSON.parse(Buffer.from(claims, "base64url").toString()), {
    iss: credentials.client_email,
    scope: "https://www.googleapis.com/auth/devstorage.read_write",
    aud: credentials.token_uri,
    iat: 1_700_000_000,
    exp: 1_700_003_600,
  });
});

test("a machine asks its metadata server, once for all who wait, and anew before the token ends", async () => {
  let count = 0;
  await using server = await startTokenServer(() => ({
    access_token: `t${++count}`,
    expires_in: 3600,
  }));
  const clock = new SimClock(START);
  const tokens = tokensOf(undefined, worldOf(server.url, clock));
  assert.deepEqual(await Promise.all([tokens.token(signal), tokens.token(signal)]), ["t1", "t1"]);
  assert.equal(server.requests[0]!.headers["metadata-flavor"], "Google");
  await clock.advance(54 * 60_000);
  assert.equal(await tokens.token(signal), "t1");
  await clock.advance(2 * 60_000);
  assert.equal(await tokens.token(signal), "t2");
  tokens.expired("t2");
  assert.equal(await tokens.token(signal), "t3");
});

test("a workload changes the token of its platform for one of Google's, and that for an account's", async () => {
  await using server = await startTokenServer(({ path }) =>
    path === "/sts" ? { access_token: "federated", expires_in: 3600 } : { accessToken: "lent" },
  );
  const credentials = {
    type: "external_account",
    audience: "//iam.googleapis.com/pool",
    subject_token_type: "urn:ietf:params:oauth:token-type:jwt",
    token_url: `${server.url}/sts`,
    service_account_impersonation_url: `${server.url}/lend`,
    credential_source: { file: "/token" },
  };
  assert.equal(await tokensOf(credentials, worldOf(server.url)).token(signal), "lent");
  assert.equal(server.requests[0]!.fields["subject_token"], "from-the-platform");
  assert.equal(server.requests[1]!.headers["authorization"], "Bearer federated");
});

test("credentials of another kind are refused by name", () => {
  const f = (credentials: object, message: RegExp) =>
    assert.throws(
      () => tokensOf({ ...credentials }, worldOf("http://127.0.0.1:1")),
      (error) => error instanceof BadRequest && message.test(error.message),
    );
  f({ type: "gdch_service_account" }, /"gdch_service_account", want service_account/);
  f(
    {
      type: "external_account",
      credential_source: { environment_id: "aws1", url: "http://127.0.0.1:1" },
    },
    /environment_id "aws1" is not supported/,
  );
  f({ type: "external_account", credential_source: {} }, /neither file nor url/);
});

test("an impersonated service account gets its token with that of its source", async () => {
  await using server = await startTokenServer(({ path }) =>
    path === "/source" ? { access_token: "source" } : { accessToken: "lent" },
  );
  const credentials = {
    type: "impersonated_service_account",
    service_account_impersonation_url: `${server.url}/lend`,
    delegates: ["between"],
    source_credentials: { type: "authorized_user", token_uri: `${server.url}/source` },
  };
  assert.equal(await tokensOf(credentials, worldOf(server.url)).token(signal), "lent");
  assert.equal(server.requests[1]!.headers["authorization"], "Bearer source");
  assert.deepEqual(JSON.parse(server.requests[1]!.body).delegates, ["between"]);
});
