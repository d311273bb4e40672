/**
 * Tests label policies, which limit a reader to the streams that match certain selectors. The
 * selectors come from the reader's credential, from the `X-Prom-Label-Policy` header, or from both.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { getCallTenant, getPushTenant } from "../../cluster/rpc/call-metadata.ts";
import { compileSelectors, printLabelPolicy } from "../../lib/labels/label-policy.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { POLICY_HEADER } from "../../model/label-policy.ts";
import { literalTenant } from "../../model/tenant.ts";
import { SimClock } from "../../sim/clock.ts";
import type { Authenticator } from "../auth/authenticate.ts";
import { grantsFromClaims } from "../auth/claims.ts";
import { createGrants, type Grants, grantedSelectors } from "../auth/grants.ts";
import { createAuthMiddleware } from "./auth-middleware.ts";
import { getLabelPolicy, resolveLabelPolicy } from "./label-policy.ts";
import type { QueryInfo } from "./query-log.ts";
import { RunningQueries } from "./running-queries.ts";

const TENANT = literalTenant("shop");
const SETTINGS = { authEnabled: true, multiTenantQueries: true };
const READ_ROUTE = { access: "read", supportsLabelPolicy: true } as const;
const READER = { read: [TENANT], write: [], admin: [] };
/** This is `shop:{env="dev"}`, with the selector URL-encoded. */
const DEV_POLICY = "shop:%7Benv%3D%22dev%22%7D";
const envSelector = (value: string) => [{ name: "env", op: "=", value }] as const;

function createRequest(policy: string): Request {
  return new Request("http://localhost/", {
    headers: { "X-Scope-OrgID": TENANT, [POLICY_HEADER]: policy },
  });
}

/** Passes the request through the auth middleware as a caller with these grants. */
async function authenticate(request: Request, grants: Grants): Promise<void> {
  const result = { kind: "authenticated", credential: { grants } };
  const middleware = createAuthMiddleware({
    authenticator: { authenticate: async () => result } as unknown as Authenticator,
    tenants: SETTINGS,
    openPaths: [],
    adminRoutes: "loopback",
    trustedProxies: [],
    getPeer: () => "127.0.0.1",
  });
  assert.equal(await middleware(request, { path: "/", access: "read", env: {} }), undefined);
}

test("a stream is visible exactly if both the credential and the header permit it", async () => {
  // The last value has the header's separators and other characters that need escaping.
  const values = ["", "x", "y", "x|y", ".+", 'a,b:"c" 1+1%'];
  const matcher = fc.record({
    name: fc.constantFrom("a", "b"),
    op: fc.constantFrom("=", "!=", "=~", "!~"),
    value: fc.constantFrom(...values),
  });
  const sizes = { minLength: 1, maxLength: 2 };
  const selectors = fc.array(fc.array(matcher, sizes), sizes);
  const streams = values.flatMap((a) => values.map((b) => createLabels({ a, b })));
  const property = fc.property(selectors, selectors, async (granted, requested) => {
    const request = createRequest(printLabelPolicy(new Map([[TENANT, requested]])));
    await authenticate(request, createGrants({ ...READER, selectors: granted }));
    resolveLabelPolicy(request, READ_ROUTE, SETTINGS);
    assert.deepEqual(
      streams.filter(compileSelectors(getLabelPolicy(request)?.get(TENANT))),
      streams.filter(compileSelectors(granted)).filter(compileSelectors(requested)),
    );
  });
  await fc.assert(property, { seed: 1, numRuns: 100 });
});

test("a repeated header adds selectors, and a malformed one is rejected", () => {
  const request = createRequest(DEV_POLICY);
  request.headers.append(POLICY_HEADER, DEV_POLICY.replace("dev", "prod"));
  assert.deepEqual(getLabelPolicy(request)?.get(TENANT), [envSelector("dev"), envSelector("prod")]);
  for (const header of [
    "",
    "shop",
    "shop:",
    ':{a="b"}',
    "shop:%zz",
    'shop:{a=~"("}',
    'shop:{a="b"}|json',
  ]) {
    assert.throws(() => getLabelPolicy(createRequest(header)), /X-Prom-Label-Policy has/, header);
  }
});

test("a header that cannot take effect is rejected", () => {
  const request = createRequest(DEV_POLICY);
  const singleTenant = { ...SETTINGS, authEnabled: false };
  assert.throws(() => resolveLabelPolicy(request, READ_ROUTE, singleTenant), /tenant "fake"/);
  const adminRoute = { ...READ_ROUTE, access: "admin" } as const;
  assert.throws(() => resolveLabelPolicy(request, adminRoute, SETTINGS), /covers all streams/);
});

test("the groups of a token add up by tenant, and selectors exclude admin", () => {
  const mapping = {
    assumesVerified: true,
    names: { name: "", tenants: "", read: "", write: "", admin: "admin", groups: "groups" },
    base: { ...READER, selectors: [envSelector("dev")] },
    groups: [
      { ...READER, name: "on call", selectors: [envSelector("prod")] },
      { ...READER, name: "bank", read: ["bank"] },
      { ...READER, name: "ops", read: ["*"] },
    ],
  };
  const getSelectors = (groups: unknown) =>
    grantedSelectors(grantsFromClaims({ groups }, mapping), TENANT);
  // "bank" grants another tenant, and "not ops" is an unknown group, so only the base applies.
  assert.deepEqual(getSelectors(["bank", "not ops"]), [envSelector("dev")]);
  assert.deepEqual(getSelectors("on call"), [envSelector("dev"), envSelector("prod")]);
  // "ops" may read every tenant without selectors, which lifts the restriction.
  assert.equal(getSelectors(["on call", "ops"]), undefined);
  assert.deepEqual(grantsFromClaims({ admin: ["*"] }, mapping).admin, []);
});

test("a restricted caller sees only the running queries with its own policy", async () => {
  const queries = new RunningQueries(new SimClock());
  const tenants = [TENANT];
  const info = { tenants, http: createRequest(DEV_POLICY) } as unknown as QueryInfo;
  // The callers have no policy, the running query's policy, and a different policy.
  const policies = [null, DEV_POLICY, DEV_POLICY.replace("dev", "prod")];
  const counts = await queries.run(info, async () =>
    policies.map((policy) => queries.list({ tenants, policy }).length),
  );
  assert.deepEqual(counts, [1, 1, 0]);
});

test("a gRPC read that carries a policy is rejected, but a push is not", () => {
  const metadata = { "x-scope-orgid": TENANT, "x-prom-label-policy": DEV_POLICY };
  const call = { metadata, peer: "127.0.0.1", signal: new AbortController().signal };
  assert.throws(() => getCallTenant(call), /need lokits queriers/);
  assert.equal(getPushTenant(call), TENANT);
});
