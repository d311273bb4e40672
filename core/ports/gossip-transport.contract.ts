/** What every GossipTransport does. An adapter's test calls this with a way to open one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../lib/bytes/text.ts";
import type { GossipStream, GossipTransport } from "./gossip-transport.ts";

export type OpenTransport = () => Promise<GossipTransport & { readonly address: string }>;

/** `sizeMax`: bytes of the largest packet that surely comes. */
export function gossipTransportContract(name: string, open: OpenTransport, sizeMax: number): void {
  test(`${name} brings packets whole, with where their sender can be reached`, async () => {
    const one = await open();
    const other = await open();
    for (const size of [1, sizeMax]) {
      const came = new Promise<[string, Uint8Array]>((resolve) => {
        other.listen({ packet: (...packet) => resolve(packet), stream: () => {} });
      });
      const packet = new Uint8Array(size).fill(7);
      one.send(other.address, packet.slice());
      const [from, bytes] = await came;
      assert.equal(from, one.address);
      assert.deepEqual(Uint8Array.from(bytes), packet);
    }
    await Promise.all([one.close(), other.close()]);
  });

  test(`${name} carries conversations of any length`, async () => {
    const one = await open();
    const other = await open();
    const long = new Uint8Array(3_000_000).map((_, at) => at);
    other.listen({
      packet: () => {},
      stream: async (stream) => {
        const size = (await readSize(stream, long.length)).length;
        await stream.write(utf8(`${size} bytes`));
        stream.close();
      },
    });
    const stream = await one.dial(other.address);
    await stream.write(long);
    assert.deepEqual(Uint8Array.from(await readSize(stream, 13)), utf8("3000000 bytes"));
    assert.equal(await stream.read(), undefined);
    stream.close();
    await Promise.all([one.close(), other.close()]);
  });

  test(`${name} says when nobody is there`, async () => {
    const one = await open();
    const gone = await open();
    await gone.close();
    one.send(gone.address, utf8("lost"));
    await assert.rejects(one.dial(gone.address), { name: "Unavailable" });
    await one.close();
  });

  test(`${name} loses a packet that it cannot send, without a failure`, async () => {
    const one = await open();
    const other = await open();
    for (const port of ["0", "65536", ""]) {
      const to = other.address.replace(/\d+$/, port);
      assert.doesNotThrow(() => one.send(to, utf8("to no port")));
    }
    await one.close();
    assert.doesNotThrow(() => one.send(other.address, utf8("too late")));
    await other.close();
  });
}

async function readSize(stream: GossipStream, size: number): Promise<Uint8Array> {
  const bytes: number[][] = [];
  let count = 0;
  while (count < size) {
    const next = await stream.read();
    if (next === undefined) break;
    bytes.push([...next]);
    count += next.length;
  }
  return Uint8Array.from(bytes.flat());
}
