/** What calls between processes promise, whatever carries them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  PEER_CLOSED,
  RPC_CODES,
  type RpcDialer,
  RpcFailure,
  type RpcHandlers,
  type RpcListener,
  type ServedCall,
} from "./rpc.ts";

export interface RpcWorld extends RpcDialer {
  /** At an address of its own choice. */
  listen(handlers: RpcHandlers): Promise<RpcListener>;
  /** Lets time pass. */
  pass(ms: number): Promise<void>;
  close(): Promise<void>;
}

const bytes = (text: string) => new TextEncoder().encode(text);
const text = (message: Uint8Array) => new TextDecoder().decode(message);

async function* sent(...texts: string[]): AsyncGenerator<Uint8Array> {
  for (const each of texts) yield bytes(each);
}

/** Registers the tests. `make` gives a world without listeners, each time a new one. */
export function rpcContract(name: string, make: () => Promise<RpcWorld>): void {
  function given(handlers: RpcHandlers, run: (world: RpcWorld, address: string) => Promise<void>) {
    return async () => {
      const world = await make();
      try {
        await run(world, (await world.listen(handlers)).address);
      } finally {
        await world.close();
      }
    };
  }

  const silent = {
    unary: (_: Uint8Array, { signal }: ServedCall) =>
      new Promise<never>((_, reject) =>
        signal.addEventListener("abort", () => reject(signal.reason)),
      ),
  };

  test(
    `${name}: unary() brings the request and its metadata, and the answer back`,
    given(
      {
        "/a.B/Echo": {
          unary: async (request, { metadata }) =>
            bytes(`${metadata["x-scope-orgid"]} said ${text(request)}`),
        },
      },
      async (world, address) => {
        const peer = world.connect(address);
        const metadata = { "x-scope-orgid": "team|b" };
        const answer = await peer.unary("/a.B/Echo", bytes("hello"), { metadata });
        assert.equal(text(answer), "team|b said hello");
        const empty = await peer.unary("/a.B/Echo", new Uint8Array(0), { metadata });
        assert.equal(text(empty), "team|b said ");
        peer.close();
      },
    ),
  );

  test(
    `${name}: a failure keeps its code, its text and its details`,
    given(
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
      async (world, address) => {
        const peer = world.connect(address);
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

  test(`${name}: a call to nobody fails at once`, async () => {
    const world = await make();
    const listener = await world.listen({ "/a.B/Silent": silent });
    await listener.stop(0);
    const peer = world.connect(listener.address);
    const call = peer.unary("/a.B/Silent", bytes(""), { timeoutMs: 60_000 });
    await assert.rejects(call, { code: RPC_CODES.unavailable });
    await world.close();
  });

  const mute = {
    stream: async function* (_: AsyncIterable<Uint8Array>, call: ServedCall) {
      yield await silent.unary(bytes(""), call);
    },
  };

  test(
    `${name}: calls that a close ends are told that the peer is away`,
    given({ "/a.B/Silent": silent, "/a.B/Mute": mute }, async (world, address) => {
      const peer = world.connect(address);
      const calls = [
        peer.unary("/a.B/Silent", bytes("")),
        peer.stream("/a.B/Mute", sent(""))[Symbol.asyncIterator]().next(),
      ].map((call) => assert.rejects(call, PEER_CLOSED));
      peer.close();
      await Promise.all(calls);
    }),
  );

  test(`${name}: the server hears that a deadline has passed, and that a caller gave up`, async () => {
    const begun = new Set<string>();
    const ends = new Set<string>();
    const heard = {
      unary: (request: Uint8Array, call: ServedCall) => {
        begun.add(text(request));
        call.signal.addEventListener("abort", () => ends.add(text(request)));
        return silent.unary(request, call);
      },
    };
    await given({ "/a.B/Silent": heard }, async (world, address) => {
      const peer = world.connect(address);
      // On a busy machine a call may be late before it has left.
      while (!begun.has("late")) {
        const late = assert.rejects(peer.unary("/a.B/Silent", bytes("late"), { timeoutMs: 30 }), {
          code: RPC_CODES.deadlineExceeded,
        });
        await world.pass(100);
        await late;
      }
      const giving = new AbortController();
      const gone = assert.rejects(
        peer.unary("/a.B/Silent", bytes("gone"), { signal: giving.signal }),
        /had enough/,
      );
      while (!begun.has("gone")) await world.pass(30);
      giving.abort(new Error("had enough"));
      await gone;
      for (let looks = 0; looks < 1000 && ends.size < 2; looks++) await world.pass(30);
      assert.deepEqual([...ends], ["late", "gone"]);
      const signal = AbortSignal.abort(new Error("never mind"));
      await assert.rejects(peer.unary("/a.B/Silent", bytes(""), { signal }), /never mind/);
    })();
  });

  test(
    `${name}: stream() takes turns, and ends when both have`,
    given(
      {
        "/a.B/Shout": {
          stream: async function* (requests) {
            for await (const request of requests) yield bytes(text(request).toUpperCase());
            yield bytes("bye");
          },
        },
      },
      async (world, address) => {
        const peer = world.connect(address);
        const got: string[] = [];
        async function* requests() {
          yield bytes("one");
          while (got.length < 1) await world.pass(1);
          yield bytes("two");
        }
        for await (const answer of peer.stream("/a.B/Shout", requests())) got.push(text(answer));
        assert.deepEqual(got, ["ONE", "TWO", "bye"]);
      },
    ),
  );

  test(
    `${name}: a stream that fails gives what came before`,
    given(
      {
        "/a.B/Some": {
          stream: async function* () {
            yield bytes("a");
            throw new RpcFailure(500, "no more");
          },
        },
      },
      async (world, address) => {
        const got: string[] = [];
        const read = async () => {
          const peer = world.connect(address);
          for await (const answer of peer.stream("/a.B/Some", sent("x"))) got.push(text(answer));
        };
        await assert.rejects(read(), { code: 500, message: "no more" });
        assert.deepEqual(got, ["a"]);
      },
    ),
  );

  test(`${name}: who leaves a stream ends it, and what is not read is not made`, async () => {
    let made = 0;
    let ended = 0;
    const endless = {
      stream: async function* () {
        try {
          for (; ; made++) yield new Uint8Array(100_000);
        } finally {
          ended++;
        }
      },
    };
    await given({ "/a.B/Endless": endless }, async (world, address) => {
      const peer = world.connect(address);
      for await (const _ of peer.stream("/a.B/Endless", sent("x"))) {
        await world.pass(50);
        break;
      }
      await world.pass(50);
      assert.equal(ended, 1);
      assert.ok(made < 200, `${made} messages were made for one that was read`);
    })();
  });

  test(`${name}: close() ends what is under way; stop() lets it end by itself`, async () => {
    const slow = {
      unary: async (request: Uint8Array) => {
        await world.pass(0);
        return request;
      },
    };
    const world = await make();
    const listener = await world.listen({ "/a.B/Silent": silent, "/a.B/Slow": slow });
    const peer = world.connect(listener.address);
    const ended = assert.rejects(peer.unary("/a.B/Silent", bytes("")), (error: RpcFailure) =>
      [RPC_CODES.cancelled, RPC_CODES.unavailable].some((code) => code === error.code),
    );
    await world.pass(30);
    peer.close();
    await ended;
    const other = world.connect(listener.address);
    assert.equal(text(await other.unary("/a.B/Slow", bytes("a"))), "a");
    await listener.stop(1000);
    await assert.rejects(other.unary("/a.B/Slow", bytes("b")), { code: RPC_CODES.unavailable });
    await world.close();
  });
}
