/** Tests that the gossip and ring decoders reject oversized input. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeDesc, encodeDesc } from "../ring/desc.ts";
import { Envelope } from "./envelope.ts";
import { MESSAGE_TYPE } from "./messages.ts";
import { compressMessage, decodePacket, encodeCompound } from "./packet.ts";
import { readMessage } from "./stream.ts";

/** The decoder skips messages of a type that it does not know. */
const UNKNOWN_TYPE = 99;
const MAX_COMPOUND_PARTS = 255;

test("size and count limits apply to a compound packet as a whole", () => {
  const repeatInCompound = (part: Uint8Array) =>
    encodeCompound(new Array(MAX_COMPOUND_PARTS).fill(part));
  // Each part is small, but together they expand to 25.5 MB, above the limit of 20 MiB.
  assert.throws(
    () =>
      decodePacket(repeatInCompound(compressMessage(new Uint8Array(100_000).fill(UNKNOWN_TYPE)))),
    /unpacks to more than/,
  );
  assert.throws(
    () => decodePacket(repeatInCompound(repeatInCompound(Uint8Array.of(UNKNOWN_TYPE)))),
    /more than 4096 messages/,
  );
});

test("a stream is rejected by its declared size, before the rest arrives", async () => {
  for (const [bytes, expected] of [
    // This MessagePack map has one value, which declares a size of 32 MiB.
    [
      Uint8Array.of(MESSAGE_TYPE.compress, 0x81, 0xa0, 0xdb, 2, 0, 0, 0),
      /length exceeded.*20971520/,
    ],
    // This MessagePack map declares 2^24 fields.
    [Uint8Array.of(MESSAGE_TYPE.pushPull, 0xdf, 1, 0, 0, 0), /map length.*256/],
    // Maps and arrays cannot be nested without end.
    [
      Uint8Array.of(MESSAGE_TYPE.pushPull, ...Array(300).fill([0x81, 0xa0]).flat()),
      /more than 256 fields/,
    ],
    [Uint8Array.of(MESSAGE_TYPE.pushPull, 0x81, 0xa0, 0x91, 0x91), /array length/],
    [compressMessage(Uint8Array.of(MESSAGE_TYPE.pushPull)), /ends early/],
    // Compression, which is type 9, cannot be nested in a stream.
    [compressMessage(compressMessage(Uint8Array.of(0))), /unknown message type 9/],
  ] as const) {
    const chunks = [bytes];
    const stream = {
      from: "peer",
      read: async () => chunks.shift(),
      write: async () => {},
      close: () => {},
    };
    await assert.rejects(
      readMessage(stream, { envelope: new Envelope({ label: "" }), compress: true }),
      expected,
    );
  }
});

test("a ring with too many tokens is rejected", () => {
  const tokens = new Array((1 << 21) + 1).fill(1);
  const member = {
    id: "a",
    address: "",
    zone: "",
    state: "ACTIVE",
    tokens,
    heartbeatSeconds: 0,
    registeredSeconds: 0,
  } as const;
  assert.throws(() => decodeDesc(encodeDesc(new Map([["a", member]]))), /more than 2097152 tokens/);
});
