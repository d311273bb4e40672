/** Tests calls on lasting streams against the RPC contract, and how the streams are reused. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../lib/bytes/text.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { type Codecs, ENCODINGS } from "../../../ports/codecs.ts";
import { rpcContract } from "../../../ports/rpc.contract.ts";
import { RPC_CODES, type RpcHandlers, type RpcPeer } from "../../../ports/rpc.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SimRpc } from "../../../sim/rpc.ts";
import { singleMessage } from "../call.ts";
import { LASTING_PATH } from "./frames.ts";
import { withLastingStreams } from "./peer.ts";
import { serveLastingStreams } from "./server.ts";

const ECHO = "/a.B/Echo";
const HANDLERS: RpcHandlers = {
  [ECHO]: { unary: async (request) => request },
  "/a.B/Endless": {
    async *stream(_, { signal }) {
      yield utf8("first");
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    },
  },
};

/** Snappy stands in for zstd, which only the runtimes write. */
function createCodecs(onCompress = () => {}): Codecs {
  return {
    ...portableCodecs,
    compress: (_, bytes) => {
      onCompress();
      return portableCodecs.compress(ENCODINGS.snappy, bytes);
    },
    decompress: (_, bytes, options) => portableCodecs.decompress(ENCODINGS.snappy, bytes, options),
  };
}

function createNetwork(codecs = createCodecs()) {
  const clock = new SimClock();
  const net = new SimRpc({ clock });
  /** The paths of the gRPC calls that were made. */
  const paths: string[] = [];
  const recordPaths = (peer: RpcPeer): RpcPeer => ({
    unary: (path, ...rest) => {
      paths.push(path);
      return peer.unary(path, ...rest);
    },
    stream: (path, ...rest) => {
      paths.push(path);
      return peer.stream(path, ...rest);
    },
    close: () => peer.close(),
  });
  const dialer = withLastingStreams(
    { connect: (address) => recordPaths(net.dialer("caller").connect(address)) },
    { clock, codecs, compresses: true },
  );
  const listen = (address: string, handlers: RpcHandlers) => {
    const stopping = new AbortController();
    const deps = { clock, codecs, maxRequestBytes: 1 << 20, stopping: stopping.signal };
    const listener = net.listen(address, { ...handlers, ...serveLastingStreams(handlers, deps) });
    const stop = (waitMs: number) => {
      stopping.abort();
      return listener.stop(waitMs);
    };
    return { address, stop };
  };
  /** Returns a peer whose probe has succeeded. */
  const connect = async (address: string) => {
    const peer = dialer.connect(address);
    await peer.unary("/a.B/Probe", utf8("")).catch(() => {});
    await clock.advance(1);
    paths.length = 0;
    return peer;
  };
  return { clock, net, paths, dialer, listen, connect };
}

rpcContract("lasting streams", async () => {
  const { clock, dialer, listen, connect } = createNetwork();
  const probed = new Map<string, RpcPeer>();
  return {
    connect: (address) => {
      const peer = probed.get(address) ?? dialer.connect(address);
      probed.delete(address);
      return peer;
    },
    async listen(handlers) {
      const listener = listen("member:1", handlers);
      probed.set(listener.address, await connect(listener.address));
      return listener;
    },
    advanceTime: (ms) => clock.advance(ms),
    close: async () => {},
  };
});

test("one stream carries one call after another, also after failures and cancellations", async () => {
  const { clock, paths, listen, connect } = createNetwork();
  const peer = await connect(listen("a:1", HANDLERS).address);
  for (let round = 0; round < 3; round++) {
    await assert.rejects(peer.unary("/a.B/Other", utf8("")), { code: RPC_CODES.unimplemented });
    for await (const _ of peer.stream("/a.B/Endless", singleMessage(utf8("")))) break;
    await clock.advance(1);
    assert.deepEqual(await peer.unary(ECHO, utf8(`${round}`)), utf8(`${round}`));
  }
  assert.deepEqual(paths, []);
});

test("concurrent calls get a stream each, and their own responses", async () => {
  const { paths, listen, connect } = createNetwork();
  const peer = await connect(listen("a:1", HANDLERS).address);
  const requests = Array.from({ length: 5 }, (_, index) => utf8(`${index}`));
  assert.deepEqual(await Promise.all(requests.map((one) => peer.unary(ECHO, one))), requests);
  assert.deepEqual(paths, new Array(4).fill(LASTING_PATH));
});

test("a member without lasting streams gets plain calls, and is seldom probed", async () => {
  const { clock, net, paths, listen, connect } = createNetwork();
  net.listen("a:1", HANDLERS);
  const peer = await connect("a:1");
  await peer.unary(ECHO, utf8(""));
  assert.deepEqual(paths.splice(0), [ECHO]);

  listen("a:1", HANDLERS);
  await clock.advance(61_000);
  for (let call = 0; call < 3; call++) {
    await peer.unary(ECHO, utf8(""));
    await clock.advance(1);
  }
  assert.deepEqual(paths.splice(0), [LASTING_PATH, ECHO]);

  // The member is rolled back.
  net.listen("a:1", HANDLERS);
  await clock.advance(1);
  assert.deepEqual(await peer.unary(ECHO, utf8("a")), utf8("a"));
});

test("a stream ends after five minutes, so that its caller is authenticated again", async () => {
  const { clock, paths, listen, connect } = createNetwork();
  const peer = await connect(listen("a:1", HANDLERS).address);
  await clock.advance(301_000);
  for (let call = 0; call < 3; call++) {
    assert.deepEqual(await peer.unary(ECHO, utf8("a")), utf8("a"));
    await clock.advance(1);
  }
  assert.deepEqual(paths, [LASTING_PATH, ECHO]);
});

test("a request for several peers is compressed once, and limited by its full size", async () => {
  let compressions = 0;
  const { listen, connect } = createNetwork(createCodecs(() => compressions++));
  const peers = [];
  for (const address of ["a:1", "b:1"])
    peers.push(await connect(listen(address, HANDLERS).address));
  const request = utf8("line ".repeat(1000));
  for (const peer of peers) assert.deepEqual(await peer.unary(ECHO, request), request);
  assert.equal(compressions, 1);
  await assert.rejects(peers[0]!.unary(ECHO, new Uint8Array(2 << 20)), {
    code: RPC_CODES.resourceExhausted,
  });
});
