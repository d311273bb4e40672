/**
 * The tests that every RPC transport must pass, so that real gRPC and the simulated network behave
 * alike.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  PEER_CLOSED,
  RPC_CODES,
  type RpcDialer,
  RpcFailure,
  type RpcHandlers,
  type RpcListener,
  type ServerCallContext,
} from "./rpc.ts";

export interface RpcTestNetwork extends RpcDialer {
  /** Listens at an address that the transport chooses. */
  listen(handlers: RpcHandlers): Promise<RpcListener>;
  /** Lets `ms` milliseconds pass, on the real or the simulated clock. */
  advanceTime(ms: number): Promise<void>;
  close(): Promise<void>;
}

const bytes = (text: string) => new TextEncoder().encode(text);
const text = (message: Uint8Array) => new TextDecoder().decode(message);

async function* toMessages(...texts: string[]): AsyncGenerator<Uint8Array> {
  for (const message of texts) yield bytes(message);
}

/** `create` returns a new network without listeners each time. */
export function rpcContract(name: string, create: () => Promise<RpcTestNetwork>): void {
  function withServer(
    handlers: RpcHandlers,
    run: (network: RpcTestNetwork, address: string) => Promise<void>,
  ) {
    return async () => {
      const network = await create();
      try {
        await run(network, (await network.listen(handlers)).address);
      } finally {
        await network.close();
      }
    };
  }

  // A handler that never responds, and rejects when its call is aborted.
  const hangingUnary = {
    unary: (_: Uint8Array, { signal }: ServerCallContext) =>
      new Promise<never>((_, reject) =>
        signal.addEventListener("abort", () => reject(signal.reason)),
      ),
  };

  test(
    `${name}: unary() delivers the request and metadata, and returns the response`,
    withServer(
      {
        "/a.B/Echo": {
          unary: async (request, { metadata }) =>
            bytes(`${metadata["x-scope-orgid"]} said ${text(request)}`),
        },
      },
      async (network, address) => {
        const peer = network.connect(address);
        const metadata = { "x-scope-orgid": "team|b" };
        const response = await peer.unary("/a.B/Echo", bytes("hello"), { metadata });
        assert.equal(text(response), "team|b said hello");
        const empty = await peer.unary("/a.B/Echo", new Uint8Array(0), { metadata });
        assert.equal(text(empty), "team|b said ");
        peer.close();
      },
    ),
  );

  test(
    `${name}: a failure keeps its code, its text and its details`,
    withServer(
      {
        "/a.B/Fail": {
          unary: async () => {
            const detail = { type: "type.googleapis.com/a.C", value: Uint8Array.of(8, 1) };
            throw new RpcFailure(429, "zu viel: 100% “ä”\n", [detail]);
          },
        },
        "/a.B/Break": {
          unary: () => Promise.reject(new Error("boom")),
        },
      },
      async (network, address) => {
        const peer = network.connect(address);
        const failure = await peer.unary("/a.B/Fail", bytes("")).catch((error) => error);
        assert.ok(failure instanceof RpcFailure);
        assert.equal(failure.code, 429);
        assert.equal(failure.message, "zu viel: 100% “ä”\n");
        assert.deepEqual(
          failure.details.map(({ type, value }) => [type, [...value]]),
          [["type.googleapis.com/a.C", [8, 1]]],
        );
        const broken = { code: RPC_CODES.unknown, message: "boom" };
        await assert.rejects(peer.unary("/a.B/Break", bytes("")), broken);
        const missing = { code: RPC_CODES.unimplemented };
        await assert.rejects(peer.unary("/a.B/Other", bytes("")), missing);
      },
    ),
  );

  test(`${name}: a call to an address without a listener fails at once`, async () => {
    const network = await create();
    const listener = await network.listen({ "/a.B/Silent": hangingUnary });
    await listener.stop(0);
    const peer = network.connect(listener.address);
    const call = peer.unary("/a.B/Silent", bytes(""), { timeoutMs: 60_000 });
    await assert.rejects(call, { code: RPC_CODES.unavailable });
    await network.close();
  });

  const hangingStream = {
    stream: async function* (_: AsyncIterable<Uint8Array>, call: ServerCallContext) {
      yield await hangingUnary.unary(bytes(""), call);
    },
  };

  test(
    `${name}: closing a peer rejects its calls with PEER_CLOSED`,
    withServer(
      { "/a.B/Silent": hangingUnary, "/a.B/Mute": hangingStream },
      async (network, address) => {
        const peer = network.connect(address);
        const calls = [
          peer.unary("/a.B/Silent", bytes("")),
          peer.stream("/a.B/Mute", toMessages(""))[Symbol.asyncIterator]().next(),
        ].map((call) => assert.rejects(call, PEER_CLOSED));
        peer.close();
        await Promise.all(calls);
      },
    ),
  );

  test(`${name}: the handler's signal aborts on a deadline and on cancellation`, async () => {
    const started = new Set<string>();
    const aborted = new Set<string>();
    const recording = {
      unary: (request: Uint8Array, call: ServerCallContext) => {
        started.add(text(request));
        call.signal.addEventListener("abort", () => aborted.add(text(request)));
        return hangingUnary.unary(request, call);
      },
    };
    await withServer({ "/a.B/Silent": recording }, async (network, address) => {
      const peer = network.connect(address);
      // On a busy machine the deadline may pass before the call is sent.
      while (!started.has("late")) {
        const late = assert.rejects(peer.unary("/a.B/Silent", bytes("late"), { timeoutMs: 30 }), {
          code: RPC_CODES.deadlineExceeded,
        });
        await network.advanceTime(100);
        await late;
      }
      // Cancel a second call once it has reached the handler.
      const controller = new AbortController();
      const cancelled = assert.rejects(
        peer.unary("/a.B/Silent", bytes("gone"), { signal: controller.signal }),
        /had enough/,
      );
      while (!started.has("gone")) await network.advanceTime(30);
      controller.abort(new Error("had enough"));
      await cancelled;
      for (let polls = 0; polls < 1000 && aborted.size < 2; polls++) await network.advanceTime(30);
      assert.deepEqual([...aborted], ["late", "gone"]);
      // A signal that is already aborted rejects the call too.
      const signal = AbortSignal.abort(new Error("never mind"));
      await assert.rejects(peer.unary("/a.B/Silent", bytes(""), { signal }), /never mind/);
    })();
  });

  test(
    `${name}: stream() interleaves requests and responses until both sides end`,
    withServer(
      {
        "/a.B/Shout": {
          stream: async function* (requests) {
            for await (const request of requests) yield bytes(text(request).toUpperCase());
            yield bytes("bye");
          },
        },
      },
      async (network, address) => {
        const peer = network.connect(address);
        const got: string[] = [];
        async function* requests() {
          yield bytes("one");
          // Hold back the second request until the first response has arrived.
          while (got.length < 1) await network.advanceTime(1);
          yield bytes("two");
        }
        for await (const response of peer.stream("/a.B/Shout", requests()))
          got.push(text(response));
        assert.deepEqual(got, ["ONE", "TWO", "bye"]);
      },
    ),
  );

  test(
    `${name}: a failing stream delivers its earlier messages`,
    withServer(
      {
        "/a.B/Some": {
          stream: async function* () {
            yield bytes("a");
            throw new RpcFailure(500, "no more");
          },
        },
      },
      async (network, address) => {
        const got: string[] = [];
        const read = async () => {
          const peer = network.connect(address);
          for await (const response of peer.stream("/a.B/Some", toMessages("x")))
            got.push(text(response));
        };
        await assert.rejects(read(), { code: 500, message: "no more" });
        assert.deepEqual(got, ["a"]);
      },
    ),
  );

  test(`${name}: a stream applies backpressure, and ends when its consumer stops`, async () => {
    let produced = 0;
    let ended = 0;
    const endless = {
      stream: async function* () {
        try {
          for (; ; produced++) yield new Uint8Array(100_000);
        } finally {
          ended++;
        }
      },
    };
    await withServer({ "/a.B/Endless": endless }, async (network, address) => {
      const peer = network.connect(address);
      for await (const _ of peer.stream("/a.B/Endless", toMessages("x"))) {
        await network.advanceTime(50);
        break;
      }
      await network.advanceTime(50);
      assert.equal(ended, 1);
      // The bound of 200 messages (20 MB) leaves room for the transport's buffers.
      assert.ok(produced < 200, `${produced} messages were made for one that was read`);
    })();
  });

  test(`${name}: close() aborts calls in flight, and stop() rejects new ones`, async () => {
    const slow = {
      unary: async (request: Uint8Array) => {
        await network.advanceTime(0);
        return request;
      },
    };
    const network = await create();
    const listener = await network.listen({ "/a.B/Silent": hangingUnary, "/a.B/Slow": slow });
    const peer = network.connect(listener.address);
    const ended = assert.rejects(peer.unary("/a.B/Silent", bytes("")), (error: RpcFailure) =>
      [RPC_CODES.cancelled, RPC_CODES.unavailable].some((code) => code === error.code),
    );
    await network.advanceTime(30);
    peer.close();
    await ended;
    // The listener still serves other peers until it is stopped.
    const other = network.connect(listener.address);
    assert.equal(text(await other.unary("/a.B/Slow", bytes("a"))), "a");
    await listener.stop(1000);
    await assert.rejects(other.unary("/a.B/Slow", bytes("b")), { code: RPC_CODES.unavailable });
    await network.close();
  });
}
