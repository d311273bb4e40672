/** Tests the protobuf decoder's limit on nested messages. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { HTTP_REQUEST } from "./httpgrpc.ts";

test("the nested message limit of one decode() call does not affect the next", () => {
  const bytes = HTTP_REQUEST.encode({ headers: new Array(20).fill({}) });
  assert.throws(() => HTTP_REQUEST.decode(bytes, 10), /more than 10 nested messages/);
  assert.equal(HTTP_REQUEST.decode(bytes).headers.length, 20);
});
