/**
 * Tests the protobuf requests that Loki's frontends send to queriers. It covers the request types
 * for which there is no recording from Loki.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { createTestFrontend, END, START, signal } from "../../../fixtures/http/frontend.ts";
import { TYPED_REQUEST, TYPED_RESPONSE } from "../../cluster/rpc/query-range.ts";
import type { MessageInit } from "../../lib/bytes/proto-message.ts";
import { nsToMs } from "../../model/time.ts";
import { createHttpApp } from "../../server/routes/app.ts";
import { toFetchRequest, toResponseMessage } from "./http-messages.ts";
import { adaptForLokiFrontends } from "./loki-responses.ts";
import { toHttpRequest, toProtobufResponse } from "./protobuf.ts";

const BASE_REQUEST = { query: '{app="auth"}', start: START, end: END };

/**
 * Passes a protobuf request through a querier's HTTP API, and returns the decoded protobuf
 * response.
 */
async function send(fields: MessageInit<typeof TYPED_REQUEST>) {
  const app = createHttpApp(testServices({ query: createTestFrontend().querier }));
  const metadata = { ...fields.metadata, "X-Scope-OrgID": "fake" };
  const message = TYPED_REQUEST.decode(TYPED_REQUEST.encode({ ...fields, metadata }));
  const response = await adaptForLokiFrontends((request) => app.fetch(request))(
    toFetchRequest(toHttpRequest(message)!, signal),
  );
  return TYPED_RESPONSE.decode(
    TYPED_RESPONSE.encode(toProtobufResponse(message, await toResponseMessage(response))),
  );
}

test("shards keep all 64 bits of their bounds", async () => {
  const shardsRequest = {
    ...BASE_REQUEST,
    from: nsToMs(START),
    through: nsToMs(END),
    targetBytesPerShard: 4000,
  };
  const { shards } = (await send({ shardsRequest })).shardsResponse!.response!;
  assert.equal(shards.at(-1)?.bounds?.max, 2n ** 64n - 1n);
});

test("detected labels have sketches, fields have parsers, and patterns may be empty", async () => {
  const { detectedLabels } = (await send({ detectedLabels: BASE_REQUEST })).detectedLabels!
    .response!;
  // A sketch has 20 bytes of framing, and 4 for the only value of `app`.
  assert.equal(detectedLabels.find(({ label }) => label === "app")?.sketch.length, 24);
  const { fields } = (await send({ detectedFields: BASE_REQUEST })).detectedFields!.response!;
  assert.deepEqual(fields.find(({ label }) => label === "level")?.parsers, ["logfmt"]);
  assert.deepEqual((await send({ patternsRequest: BASE_REQUEST })).patterns?.response?.series, []);
});

test("a scalar becomes one sample at the requested time", async () => {
  const { prom } = await send({ instant: { query: "1 + 2", timeTs: END } });
  const result = [{ labels: [], samples: [{ value: 3, timestampMs: nsToMs(END) }] }];
  assert.deepEqual(prom?.response?.data, { resultType: "scalar", result });
});

test("parsed labels do not split a stream under categorize-labels", async () => {
  const streams = { query: '{app="auth"} | logfmt', startTs: START, endTs: END, limit: 5 };
  const metadata = { "X-Loki-Response-Encoding-Flags": "categorize-labels" };
  // Each of the five lines has different parsed labels, so by default it forms its own stream.
  assert.equal((await send({ streams })).streams?.data?.result.length, 5);
  assert.equal((await send({ streams, metadata })).streams?.data?.result.length, 1);
});
