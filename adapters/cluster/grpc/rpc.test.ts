/** Runs the shared RPC contract tests on gRPC over real sockets, with and without compression. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { MemoryBudget } from "../../../core/lib/concurrency/memory-budget.ts";
import { rpcContract } from "../../../core/ports/rpc.contract.ts";
import type { RpcHandlers, RpcListener } from "../../../core/ports/rpc.ts";
import { GrpcDialer } from "./dialer.ts";
import { toBytes } from "./messages.ts";
import { listenGrpc } from "./server.ts";

const SIZE_LIMITS = { maxReceiveBytes: 100 << 20, maxSendBytes: 100 << 20 };

for (const compression of ["none", "gzip"] as const) {
  rpcContract(`grpc, compression ${compression}`, async () => {
    const listeners: RpcListener[] = [];
    const memory = new MemoryBudget().holder("grpc");
    const dialer = new GrpcDialer({ ...SIZE_LIMITS, memory, compression });
    return {
      connect: (address) => dialer.connect(address),
      listen: async (handlers) => {
        const listener = await listenGrpc(handlers, {
          hostname: "127.0.0.1",
          port: 0,
          memory,
          ...SIZE_LIMITS,
        });
        listeners.push(listener);
        return listener;
      },
      advanceTime: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
      close: async () => {
        for (const listener of listeners) await listener.stop(0);
        await waitUntil(() => memory.usedBytes === 0);
      },
    };
  });
}

test("small calls that pile up are not all compressed at once", async () => {
  const flags: number[] = [];
  const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
    stream.once("data", (data: Buffer) => flags.push(data[0]!));
    stream.on("end", () => {
      const headers = { ":status": 200, "content-type": "application/grpc", "grpc-status": "14" };
      stream.respond(headers, { endStream: true });
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const dialer = new GrpcDialer({ ...SIZE_LIMITS, compression: "gzip" });
  const peer = dialer.connect(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  const countCompressed = async (sizes: number[]) => {
    await Promise.allSettled(sizes.map((size) => peer.unary("/a.B/C", new Uint8Array(size))));
    assert.equal(flags.length, sizes.length);
    return flags.splice(0).filter(Boolean).length;
  };
  try {
    assert.equal(await countCompressed([...Array(60).fill(2000), 1 << 20]), 33);
    assert.equal(await countCompressed([2000, 10]), 1);
  } finally {
    peer.close();
    server.close();
  }
});

test("a slice of a message does not hold on to the message", () => {
  assert.equal(toBytes(Buffer.alloc(1 << 20)).slice(0, 10).buffer.byteLength, 10);
});

async function waitUntil(condition: () => boolean): Promise<void> {
  for (let poll = 0; poll < 2000 && !condition(); poll++)
    await new Promise((resolve) => setTimeout(resolve, 10));
  assert.ok(condition(), `${condition}`);
}

test("responses are reserved until the peer has read them or has left", async () => {
  const memory = new MemoryBudget().holder("grpc");
  const message = new Uint8Array(256 << 10);
  async function* repeat(count: number) {
    for (let sent = 0; sent < count; sent++) yield message;
  }
  const handlers = {
    "/a.B/One": { unary: async () => message },
    "/a.B/Many": { stream: () => repeat(1000) },
  };
  const listener = await listenGrpc(handlers, {
    hostname: "127.0.0.1",
    port: 0,
    memory,
    ...SIZE_LIMITS,
  });
  const peer = new GrpcDialer({ ...SIZE_LIMITS, memory }).connect(listener.address);
  try {
    await peer.unary("/a.B/One", message);
    await waitUntil(() => memory.usedBytes === 0);
    for await (const _ of peer.stream("/a.B/Many", repeat(0))) {
      await waitUntil(() => memory.usedBytes >= 2 * message.length);
      break;
    }
    await waitUntil(() => memory.usedBytes === 0);
  } finally {
    peer.close();
    await listener.stop(0);
  }
});

test("incoming messages are charged until they are read or handled", async () => {
  const [client, server] = [new MemoryBudget().holder("grpc"), new MemoryBudget().holder("grpc")];
  const message = new Uint8Array(100 << 10);
  async function* repeat(count: number) {
    for (let sent = 0; sent < count; sent++) yield message;
  }
  let heldForRequest = 0;
  const handlers: RpcHandlers = {
    "/a.B/One": {
      unary: async () => {
        heldForRequest = server.usedBytes;
        return new Uint8Array();
      },
    },
    "/a.B/Many": { stream: () => repeat(4) },
    "/a.B/Stalled": {
      async *stream(requests) {
        await requests[Symbol.asyncIterator]().next();
        await waitUntil(() => server.usedBytes >= 3 * message.length);
        yield new Uint8Array();
      },
    },
  };
  const listener = await listenGrpc(handlers, {
    hostname: "127.0.0.1",
    port: 0,
    memory: server,
    ...SIZE_LIMITS,
  });
  const peer = new GrpcDialer({ ...SIZE_LIMITS, memory: client }).connect(listener.address);
  try {
    await peer.unary("/a.B/One", message);
    assert.equal(heldForRequest, message.length);
    for await (const _ of peer.stream("/a.B/Many", repeat(0))) {
      await waitUntil(() => client.usedBytes === 3 * message.length);
      break;
    }
    assert.equal((await Array.fromAsync(peer.stream("/a.B/Stalled", repeat(4)))).length, 1);
    await waitUntil(() => client.usedBytes + server.usedBytes === 0);
  } finally {
    peer.close();
    await listener.stop(0);
  }
});
