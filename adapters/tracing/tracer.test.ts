/** Tests which traceparent headers make a span join the client's trace. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { otelTracer } from "./tracer.ts";

const TRACE_ID = "0af7651916cd43dd8448eb211c80319c";
const SPAN_ID = "b7ad6b7169203331";

test("a traceparent is ignored if either of its IDs is zero, or its version is invalid", async () => {
  // With a ratio of 0, only a span with a valid parent is sampled. No span ends, so none is sent.
  const tracer = otelTracer({
    url: "http://127.0.0.1:24000",
    serviceName: "test",
    version: "1",
    ratio: 0,
  });
  const findTraceId = (parent: string) => tracer.start("request", { parent }).traceId;
  assert.equal(findTraceId(`00-${TRACE_ID}-${SPAN_ID}-01`), TRACE_ID);
  assert.equal(findTraceId(`00-${"0".repeat(32)}-${SPAN_ID}-01`), undefined);
  assert.equal(findTraceId(`00-${TRACE_ID}-${"0".repeat(16)}-01`), undefined);
  assert.equal(findTraceId(`ff-${TRACE_ID}-${SPAN_ID}-01`), undefined);
  await tracer.close();
});
