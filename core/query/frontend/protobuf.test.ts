/** Questions in protobuf of which there is no recording are answered as they are in JSON. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { createTestFrontend, END, START, signal } from "../../../fixtures/http/frontend.ts";
import type { MessageInit } from "../../cluster/rpc/message.ts";
import { TYPED_REQUEST, TYPED_RESPONSE } from "../../cluster/rpc/query-range.ts";
import { nsToMs } from "../../model/time.ts";
import { createHttpApp } from "../../server/routes/app.ts";
import { messageOfResponse, requestOf } from "./http-messages.ts";
import { forFrontends } from "./loki-responses.ts";
import { toHttpRequest, toTypedResponse } from "./protobuf.ts";

const ASKED = { query: '{app="auth"}', start: START, end: END };

async function ask(draft: MessageInit<typeof TYPED_REQUEST>) {
  const app = createHttpApp(testServices({ query: createTestFrontend(0).querier }));
  const metadata = { ...draft.metadata, "X-Scope-OrgID": "fake" };
  const typed = TYPED_REQUEST.decode(TYPED_REQUEST.encode({ ...draft, metadata }));
  const answer = await forFrontends((request) => app.fetch(request))(
    requestOf(toHttpRequest(typed)!, signal),
  );
  return TYPED_RESPONSE.decode(
    TYPED_RESPONSE.encode(toTypedResponse(typed, await messageOfResponse(answer))),
  );
}

test("shards keep all 64 bits of their bounds", async () => {
  const shardsRequest = {
    ...ASKED,
    from: nsToMs(START),
    through: nsToMs(END),
    targetBytesPerShard: 4000,
  };
  const { shards } = (await ask({ shardsRequest })).shardsResponse!.response!;
  assert.equal(shards.at(-1)?.bounds?.max, 2n ** 64n - 1n);
});

test("detected labels have sketches, fields their parsers, and patterns may be none", async () => {
  const { detectedLabels } = (await ask({ detectedLabels: ASKED })).detectedLabels!.response!;
  assert.equal(detectedLabels.find(({ label }) => label === "app")?.sketch.length, 24);
  const { fields } = (await ask({ detectedFields: ASKED })).detectedFields!.response!;
  assert.deepEqual(fields.find(({ label }) => label === "level")?.parsers, ["logfmt"]);
  assert.deepEqual((await ask({ patternsRequest: ASKED })).patterns?.response?.series, []);
});

test("a scalar is one sample at the moment asked for", async () => {
  const { prom } = await ask({ instant: { query: "1 + 2", timeTs: END } });
  const result = [{ labels: [], samples: [{ value: 3, timestampMs: nsToMs(END) }] }];
  assert.deepEqual(prom?.response?.data, { resultType: "scalar", result });
});

test("parsed labels leave a stream whole where the client wants them apart", async () => {
  const streams = { query: '{app="auth"} | logfmt', startTs: START, endTs: END, limit: 5 };
  const metadata = { "X-Loki-Response-Encoding-Flags": "categorize-labels" };
  assert.equal((await ask({ streams })).streams?.data?.result.length, 5);
  assert.equal((await ask({ streams, metadata })).streams?.data?.result.length, 1);
});
