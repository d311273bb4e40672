/** A frontend of ours in the place of a recorded one: it understands those queriers, and answers that ruler. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RECORDED, recordedCalls } from "../../../fixtures/grpc/calls.ts";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { FRONTEND, HTTP } from "../../cluster/rpc/methods.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { httpCalls } from "../../server/grpc/http-service.ts";
import { DEFAULT_HTTP_SETTINGS } from "../../server/http/services.ts";
import { makeApp } from "../../server/routes/app.ts";
import { answerResponse } from "../../server/routes/query-routes.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimRpc } from "../../sim/rpc.ts";
import type { HttpResponseMessage } from "../frontend/http-messages.ts";
import { QuerierApi } from "../frontend/querier-api.ts";
import { readAnswer } from "../frontend/read-answer.ts";
import { createFrontend } from "../frontend/service.ts";

const jsonOf = ({ body }: HttpResponseMessage) => JSON.parse(fromUtf8(body));

for (const version of RECORDED) {
  test(`results of queriers of ${version} come out of a frontend as they went in`, async () => {
    const answers = recordedCalls(version)
      .filter(({ path }) => path === FRONTEND.result.path)
      .flatMap(
        ({ messages }) => FRONTEND.result.request.decode(messages[0]!.bytes).httpResponse ?? [],
      )
      .flatMap((answer) => (answer.code === 200 ? [jsonOf(answer)] : []))
      .filter(({ data }) => data?.resultType !== undefined);
    assert.ok(answers.length > 15, `${answers.length}`);
    for (const json of answers) {
      const categorize = json.data.encodingFlags !== undefined;
      const ours = JSON.parse(await answerResponse(readAnswer(json), { categorize }).text());
      assert.deepEqual(ours.data.result, json.data.result);
    }
  });

  test(`what a ruler of ${version} asks reaches a querier, and its result the ruler`, async () => {
    const calls = recordedCalls(version).filter(
      ({ path, status }) => path === HTTP.handle.path && status === 0,
    );
    assert.ok(calls.length > 0);
    for (const { messages, metadata } of calls) {
      const question = messages[0]!.bytes;
      const recorded = HTTP.handle.answer.decode(messages[1]!.bytes);
      const form = new URLSearchParams(fromUtf8(HTTP.handle.request.decode(question).body));
      const ask = async (tenant: string, { url = "" }) => {
        const params = new URL(url, "http://querier").searchParams;
        assert.deepEqual(
          [tenant, params.get("query"), Number(params.get("time")!.slice(0, -6))],
          [metadata["x-scope-orgid"], form.get("query"), Date.parse(form.get("time")!)],
        );
        return recorded;
      };
      const parts = { clock: new SimClock(), limits: { of: () => DEFAULT_LIMITS } };
      const query = createFrontend({
        ...parts,
        api: new QuerierApi({ queriers: { ask }, triesMax: 1 }),
      });
      const app = makeApp(testServices({ ...parts, query }), {
        ...DEFAULT_HTTP_SETTINGS,
        authEnabled: true,
      });
      const net = new SimRpc(parts);
      net.listen(
        "frontend",
        httpCalls((request) => app.fetch(request)),
      );
      const peer = net.dialer("ruler").connect("frontend");
      const ours = HTTP.handle.answer.decode(
        await peer.unary(HTTP.handle.path, question, { metadata }),
      );
      assert.equal(ours.code, recorded.code);
      if (ours.code === 200)
        assert.deepEqual(jsonOf(ours).data.result, jsonOf(recorded).data.result);
    }
  });
}
