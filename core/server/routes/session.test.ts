/** What `session` tells: who asks, for which tenants, and what is switched on. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { everyApp } from "../../../fixtures/http/routes.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Authenticator } from "../auth/authenticate.ts";
import { createGrants } from "../auth/grants.ts";
import { makeGate } from "../http/gate.ts";

const PATH = "/loki/api/v1/session";

/** Only what the gate asks of it. */
const SIGN_IN = {
  who: async (authorization: string | null) =>
    authorization === null
      ? { kind: "unknown", challenge: 'Basic realm="r", charset="UTF-8"' }
      : {
          kind: "known",
          credential: {
            kind: "user",
            name: "ann",
            grants: createGrants({ read: ["shop", "web"], write: ["shop"], admin: [] }),
          },
        },
} as unknown as Authenticator;

const gate = makeGate({
  signIn: SIGN_IN,
  tenants: { authEnabled: true, multiTenantQueries: false },
  openPaths: [],
  adminRoutes: "loopback",
  trustedProxies: [],
  peerOf: () => "127.0.0.1",
});

const partsOf = (answer: { parts: { name: string; on: boolean }[] }) =>
  Object.fromEntries(answer.parts.map(({ name, on }) => [name, on]));

test("without sign-in everybody may do everything, and parts are as the tenant has them", async () => {
  const limits = {
    of: (tenant: string) => ({ ...DEFAULT_LIMITS, volumeEnabled: tenant === "big" }),
  };
  const app = everyApp({ authEnabled: true }, { limits });
  const told = async (tenant: string) =>
    (await app.request(PATH, { headers: { "X-Scope-OrgID": tenant } })).json();
  assert.deepEqual((await told("")).tenants, {
    wanted: true,
    several: false,
    read: ["*"],
    write: ["*"],
    admin: ["*"],
  });
  assert.equal(partsOf(await told("big"))["volume"], true);
  assert.equal(partsOf(await told("small"))["volume"], false);
  assert.equal(partsOf(await told("small"))["tail"], true);
});

test("who has signed in is told what the credential opens", async () => {
  const app = everyApp({ authEnabled: true }, { gate });
  const answer = await (await app.request(PATH, { headers: { Authorization: "x" } })).json();
  assert.deepEqual([answer.name, answer.kind], ["ann", "user"]);
  assert.deepEqual(answer.tenants.read, ["shop", "web"]);
});

test("a page's own request is not answered with the browser's dialog", async () => {
  const app = everyApp({ authEnabled: true }, { gate });
  const challenge = async (headers: Record<string, string>) => {
    const response = await app.request(PATH, { headers });
    assert.equal(response.status, 401);
    return response.headers.get("www-authenticate");
  };
  assert.match((await challenge({})) ?? "", /^Basic /);
  assert.match((await challenge({ "sec-fetch-mode": "navigate" })) ?? "", /^Basic /);
  assert.match((await challenge({ "sec-fetch-mode": "cors" })) ?? "", /^X-Basic /);
  assert.match((await challenge({ "x-requested-with": "lokits" })) ?? "", /^X-Basic /);
});
