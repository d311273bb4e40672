/** Tests snappy-compressed requests with a raw HTTP/2 client. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { test } from "node:test";
import { snappyFrame } from "../../../core/lib/compress/snappy-frame.ts";
import { listenGrpc } from "./server.ts";

test("the server decompresses snappy requests up to the message size limit", async () => {
  const received: string[] = [];
  const unary = async (request: Uint8Array) =>
    Uint8Array.of(received.push(`${Buffer.from(request)}`));
  const listener = await listenGrpc(
    { "/a.B/C": { unary } },
    { hostname: "127.0.0.1", port: 0, receiveBytesMax: 1000, sendBytesMax: 1000 },
  );
  const session = connect(`http://${listener.address}`);
  const sendRequest = async (text: string) => {
    const compressed = snappyFrame(Buffer.from(text));
    const call = session.request({
      ":method": "POST",
      ":path": "/a.B/C",
      te: "trailers",
      "content-type": "application/grpc",
      "grpc-encoding": "snappy",
    });
    let status: unknown;
    for (const event of ["response", "trailers"])
      call.on(event, (headers) => (status = headers["grpc-status"]));
    call.end(Buffer.concat([Buffer.of(1, 0, 0, 0, compressed.length), compressed])).resume();
    await once(call, "close");
    return status;
  };
  try {
    assert.equal(await sendRequest("a".repeat(1000)), "0");
    assert.equal(await sendRequest("a".repeat(1001)), "13");
    assert.deepEqual(received, ["a".repeat(1000)]);
  } finally {
    session.close();
    await listener.stop(0);
  }
});
