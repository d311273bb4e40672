/** Tests the measuring of fixed-length and streamed response bodies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sizedResponse } from "../http/responses.ts";
import { measureResponseSize } from "./request-observer.ts";

async function measure(
  response: Response,
): Promise<{ sizes: number[]; text: string; status: number }> {
  const sizes: number[] = [];
  const result = measureResponseSize(response, (bytes) => sizes.push(bytes));
  return { text: await result.text(), sizes, status: result.status };
}

test("a text body is measured by its Content-Length in bytes", async () => {
  const response = sizedResponse("aé", { status: 201, headers: { A: "b" } });
  assert.equal(response.headers.get("Content-Length"), "3");
  assert.deepEqual(await measure(response), { sizes: [3], text: "aé", status: 201 });
});

test("a streamed body is counted and passed on unchanged", async () => {
  const pieces = [new Uint8Array([97]), new Uint8Array([98, 99])];
  const body = new ReadableStream({
    pull: (controller) => {
      const piece = pieces.shift();
      if (piece === undefined) controller.close();
      else controller.enqueue(piece);
    },
  });
  assert.deepEqual(await measure(new Response(body, { status: 202 })), {
    sizes: [3],
    text: "abc",
    status: 202,
  });
});

test("a missing body has size 0", async () => {
  assert.deepEqual(await measure(new Response(null, { status: 204 })), {
    sizes: [0],
    text: "",
    status: 204,
  });
});
