/** Decodes and re-encodes every message recorded between two Loki 2.9.1 members. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { extractPacket, recordedConnections } from "../../../fixtures/gossip/capture.ts";
import { encodeMessage, type GossipMessage, MESSAGE_TYPE } from "./messages.ts";
import {
  compressMessage,
  decodePacket,
  decompressMessage,
  encodeCompound,
  encodePackets,
} from "./packet.ts";
import { decodePushPull, encodePushPull } from "./push-pull.ts";

const MAX_SIZE = 1 << 20;

test("recorded packets round-trip byte for byte", () => {
  const counts: Partial<Record<GossipMessage["kind"], number>> = {};
  for (const connection of recordedConnections()) {
    const packet = extractPacket(connection);
    if (packet === undefined) continue;
    const messages = decodePacket(packet);
    for (const { kind } of messages) counts[kind] = (counts[kind] ?? 0) + 1;
    assert.deepEqual(decodePacket(encodeCompound(messages.map(encodeMessage))), messages);

    // Remove the 5-byte CRC header and the compression, then check that adding them gives the same
    // packet.
    const crc = packet[0] === MESSAGE_TYPE.crc;
    const inner = crc ? packet.subarray(5) : packet;
    const plain = inner[0] === MESSAGE_TYPE.compress ? decompressMessage(inner, MAX_SIZE) : inner;
    const [reencoded] = encodePackets([plain], { compress: true, crc });
    assert.equal(reencoded!.toHex(), packet.toHex(), `at ${connection.atMs} ms`);
    if (messages.length === 1) assert.equal(encodeMessage(messages[0]!).toHex(), plain.toHex());
  }
  assert.deepEqual(counts, { ack: 4, alive: 16, dead: 4, ping: 4, user: 332 });
});

test("recorded push/pulls round-trip byte for byte", () => {
  let count = 0;
  for (const { client, server, atMs } of recordedConnections()) {
    // The first byte of a connection is 2 if it carries a stream rather than a packet.
    if (client[0] !== 2) continue;
    for (const bytes of [client.subarray(1), server]) {
      if (bytes.length === 0) continue;
      const plain = decompressMessage(bytes, MAX_SIZE);
      assert.equal(compressMessage(plain).toHex(), bytes.toHex());
      const reencoded = encodePushPull(decodePushPull(plain));
      assert.equal(reencoded.toHex(), plain.toHex(), `at ${atMs} ms`);
      count++;
    }
  }
  assert.equal(count, 8);
});
