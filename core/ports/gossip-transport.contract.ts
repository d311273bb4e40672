/**
 * The tests that every GossipTransport, which carries packets and streams between cluster members,
 * must pass.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../lib/bytes/text.ts";
import type { GossipStream, GossipTransport } from "./gossip-transport.ts";

export type OpenTransport = () => Promise<GossipTransport & { readonly address: string }>;

/**
 * Registers the tests. `maxPacketBytes` is the size of the largest packet that is reliably
 * delivered.
 */
export function gossipTransportContract(
  name: string,
  open: OpenTransport,
  maxPacketBytes: number,
): void {
  test(`${name} delivers packets intact, with the sender's address`, async () => {
    const sender = await open();
    const receiver = await open();
    for (const size of [1, maxPacketBytes]) {
      const received = new Promise<[string, Uint8Array]>((resolve) => {
        receiver.listen({ packet: (...packet) => resolve(packet), stream: () => {} });
      });
      const packet = new Uint8Array(size).fill(7);
      sender.send(receiver.address, packet.slice());
      const [from, bytes] = await received;
      assert.equal(from, sender.address);
      assert.deepEqual(Uint8Array.from(bytes), packet);
    }
    await Promise.all([sender.close(), receiver.close()]);
  });

  test(`${name} carries streams of any length`, async () => {
    const sender = await open();
    const receiver = await open();
    const long = new Uint8Array(3_000_000).map((_, at) => at);
    receiver.listen({
      packet: () => {},
      stream: async (stream) => {
        const size = (await readAtLeast(stream, long.length)).length;
        await stream.write(utf8(`${size} bytes`));
        stream.close();
      },
    });
    const stream = await sender.dial(receiver.address);
    await stream.write(long);
    const expectedReply = utf8("3000000 bytes");
    assert.deepEqual(
      Uint8Array.from(await readAtLeast(stream, expectedReply.length)),
      expectedReply,
    );
    assert.equal(await stream.read(), undefined);
    stream.close();
    await Promise.all([sender.close(), receiver.close()]);
  });

  test(`${name} rejects a dial to a closed address`, async () => {
    const sender = await open();
    const closed = await open();
    await closed.close();
    // Unlike a dial, a packet to the closed address is lost without an error.
    sender.send(closed.address, utf8("lost"));
    await assert.rejects(sender.dial(closed.address), { name: "Unavailable" });
    await sender.close();
  });

  test(`${name} drops an unsendable packet without throwing`, async () => {
    const sender = await open();
    const receiver = await open();
    for (const port of ["0", "65536", ""]) {
      const to = receiver.address.replace(/\d+$/, port);
      assert.doesNotThrow(() => sender.send(to, utf8("to no port")));
    }
    await sender.close();
    assert.doesNotThrow(() => sender.send(receiver.address, utf8("too late")));
    await receiver.close();
  });
}

async function readAtLeast(stream: GossipStream, size: number): Promise<Uint8Array> {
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
