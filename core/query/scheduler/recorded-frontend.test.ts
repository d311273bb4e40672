/**
 * Tests the frontend against gRPC calls recorded from Loki's queriers and ruler.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RECORDED_VERSIONS, recordedCalls } from "../../../fixtures/grpc/calls.ts";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { FRONTEND, HTTP } from "../../cluster/rpc/methods.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { serveHttpOverGrpc } from "../../server/grpc/http-service.ts";
import { DEFAULT_HTTP_SETTINGS } from "../../server/http/services.ts";
import { createHttpApp } from "../../server/routes/app.ts";
import { createQueryResponse } from "../../server/routes/query-routes.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimRpc } from "../../sim/rpc.ts";
import type { HttpResponseMessage } from "../frontend/http-messages.ts";
import { parseQuerierResponse } from "../frontend/parse-response.ts";
import { QuerierApi } from "../frontend/querier-api.ts";
import { createFrontend } from "../frontend/service.ts";

/** A new frontend sends this query first, to find out what its queriers support. */
const PROBE_QUERY = "vector(0)";
const PROBE_RESULT = { resultType: "vector", result: [{ metric: {}, value: [0, "0"] }] };
const PROBE_RESPONSE = {
  code: 200,
  body: utf8(JSON.stringify({ status: "success", data: PROBE_RESULT })),
};

const parseBody = ({ body }: HttpResponseMessage) => JSON.parse(fromUtf8(body));

for (const version of RECORDED_VERSIONS) {
  test(`the frontend returns the results of Loki ${version} queriers unchanged`, async () => {
    const responses = recordedCalls(version)
      .filter(({ path }) => path === FRONTEND.result.path)
      .flatMap(
        ({ messages }) => FRONTEND.result.request.decode(messages[0]!.bytes).httpResponse ?? [],
      )
      .flatMap((response) => (response.code === 200 ? [parseBody(response)] : []))
      .filter(({ data }) => data?.resultType !== undefined);
    assert.ok(responses.length > 15, `${responses.length}`);
    for (const json of responses) {
      const categorize = json.data.encodingFlags !== undefined;
      const ours = JSON.parse(
        await createQueryResponse(parseQuerierResponse(json), { categorize }).text(),
      );
      assert.deepEqual(ours.data.result, json.data.result);
    }
  });

  test(`the frontend forwards a Loki ${version} ruler's query and returns its result`, async () => {
    const calls = recordedCalls(version).filter(
      ({ path, status }) => path === HTTP.handle.path && status === 0,
    );
    assert.ok(calls.length > 0);
    for (const { messages, metadata } of calls) {
      const requestBytes = messages[0]!.bytes;
      const recorded = HTTP.handle.response.decode(messages[1]!.bytes);
      const form = new URLSearchParams(fromUtf8(HTTP.handle.request.decode(requestBytes).body));
      const queries: (string | null)[] = [];
      const sendRequest = async (tenant: string, { url = "" }) => {
        const params = new URL(url, "http://querier").searchParams;
        queries.push(params.get("query"));
        if (params.get("query") === PROBE_QUERY) return { ...recorded, ...PROBE_RESPONSE };
        assert.deepEqual(
          // Dropping six digits converts nanoseconds to milliseconds.
          [tenant, params.get("query"), Number(params.get("time")!.slice(0, -6))],
          [metadata["x-scope-orgid"], form.get("query"), Date.parse(form.get("time")!)],
        );
        return recorded;
      };
      const deps = { clock: new SimClock(), limits: { forTenant: () => DEFAULT_LIMITS } };
      const query = createFrontend({
        ...deps,
        api: new QuerierApi({ queriers: { sendRequest }, maxAttempts: 1 }),
      });
      const app = createHttpApp(testServices({ ...deps, query }), {
        ...DEFAULT_HTTP_SETTINGS,
        authEnabled: true,
      });
      const net = new SimRpc(deps);
      net.listen(
        "frontend",
        serveHttpOverGrpc((request) => app.fetch(request)),
      );
      const peer = net.dialer("ruler").connect("frontend");
      const ours = HTTP.handle.response.decode(
        await peer.unary(HTTP.handle.path, requestBytes, { metadata }),
      );
      assert.deepEqual(queries, [PROBE_QUERY, form.get("query")]);
      assert.equal(ours.code, recorded.code);
      if (ours.code === 200)
        assert.deepEqual(parseBody(ours).data.result, parseBody(recorded).data.result);
    }
  });
}
