/**
 * Checks tenants and label policies, as one setup of the differential test. Tenant `a` has the
 * dataset, and `b` other lines in some of the same streams. Both also have streams that every policy
 * hides. A request for `a` is compared with the common reference. The others have a reference of
 * their own, which never received the hidden streams.
 */
import { applyDeletions, SECOND, timeSlice } from "./data.ts";
import { NO_FAST_PATHS } from "./fast-paths.ts";
import { type ComparedOutcome, queryServer, type TestRequest } from "./results.ts";
import { flush, NO_INDEX, push, type Testbed } from "./testbed.ts";

const MULTI_TENANT = { auth_enabled: true, querier: { multi_tenant_queries_enabled: true } };
const READERS = ["a", "a", "b", "a|b", "a|b"];
/** A single selector narrows the index lookup, whereas several only filter its result. */
const POLICIES = [['{hidden!="yes"}'], ['{env="prod",hidden=""}', '{env="dev",hidden=""}']];

export async function startTenants(testbed: Testbed) {
  const { streams } = testbed.data;
  const some = streams.filter(({ labels }, index) => index % 3 === 0 && labels["app"] !== "bulk");
  const hidden = some.map(({ labels, entries }) => ({
    labels: { ...labels, hidden: "yes" },
    entries,
  }));
  const earlier = some.map(({ labels, entries }) => ({
    labels,
    entries: entries.map((entry) => ({ ...entry, time: entry.time - SECOND })),
  }));
  const { url } = await testbed.serve(testbed.createFolder(), MULTI_TENANT, {
    fastPaths: "parts.bufferBytes=1000000",
  });
  const pushSlice = async (from: number, to: number) => {
    await push(url, timeSlice([...streams, ...hidden], from, to), asTenant("a"));
    await push(url, timeSlice([...earlier, ...hidden], from, to), asTenant("b"));
  };
  await pushSlice(0, 0.5);
  await flush(url);
  await pushSlice(0.5, 1);
  await testbed.requestDeletions(url, asTenant("a"));
  const reference = await testbed.serve(
    testbed.createFolder(),
    { ...MULTI_TENANT, ...NO_INDEX },
    { fastPaths: NO_FAST_PATHS },
  );
  await push(reference.url, applyDeletions(testbed.data), asTenant("a"));
  await push(reference.url, earlier, asTenant("b"));

  async function query(request: TestRequest): Promise<ComparedOutcome[]> {
    // The request's times make the choice, so that it stays the same when the query is shrunk.
    const draw = Number(BigInt(request.time ?? request.end!) % 9973n);
    const policy = POLICIES[draw % POLICIES.length]!;
    const policyHeader = ["a", "b"]
      .flatMap((tenant) => policy.map((selector) => `${tenant}:${encodeURIComponent(selector)}`))
      .join();
    const outcomes: ComparedOutcome[] = [];
    for (const reader of new Set(["a", READERS[draw % READERS.length]!])) {
      const headers = asTenant(reader);
      // This leaves results with the hidden streams in the caches.
      if (request.step !== undefined) await queryServer(url, request, headers);
      outcomes.push({
        ...(await queryServer(url, request, { ...headers, "X-Prom-Label-Policy": policyHeader })),
        ...(reader !== "a" && { expected: await queryServer(reference.url, request, headers) }),
      });
    }
    return outcomes;
  }
  return { url, query };
}

function asTenant(tenant: string) {
  return { "X-Scope-OrgID": tenant };
}
