/** Compares the encoding of messages byte for byte with Go's memberlist. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { Envelope } from "./envelope.ts";
import { Keyring } from "./keyring.ts";
import { decodeMessage, encodeMessage, type GossipMessage } from "./messages.ts";
import { compressMessage, decodePacket, encodeCompound, encodePackets } from "./packet.ts";
import { decodePushPull, encodePushPull, type PushPull } from "./push-pull.ts";

const source = { address: "10.0.0.1:7946", node: "n1" };
const versions = [1, 5, 2, 0, 0, 0] as const;
const nodeFields = { address: "10.0.0.1:7946", meta: new Uint8Array(), versions };

/** Each message is paired with its encoding by Go's memberlist, in hex. */
const VECTORS: readonly (readonly [GossipMessage, string])[] = [
  [
    { kind: "ping", seq: 300, node: "n2", source },
    "0085a44e6f6465a26e32a55365714e6fcd012caa536f7572636541646472a40a000001aa536f757263654e6f6465a26e31aa536f75726365506f7274cd1f0a",
  ],
  [{ kind: "ping", seq: 1, node: "n2" }, "0082a44e6f6465a26e32a55365714e6f01"],
  [
    { kind: "indirectPing", seq: 2, target: "10.0.0.2:7946", node: "n2", nack: true, source },
    "0188a44e61636bc3a44e6f6465a26e32a4506f7274cd1f0aa55365714e6f02aa536f7572636541646472a40a000001aa536f757263654e6f6465a26e31aa536f75726365506f7274cd1f0aa6546172676574a40a000002",
  ],
  [{ kind: "ack", seq: 70_000 }, "0282a75061796c6f6164c0a55365714e6fce00011170"],
  [{ kind: "nack", seq: 7 }, "0b81a55365714e6f07"],
  [{ kind: "error", text: "boom" }, "0d81a54572726f72a4626f6f6d"],
  [
    { kind: "suspect", incarnation: 1, node: "n2", from: "n1" },
    "0383a446726f6da26e31ab496e6361726e6174696f6e01a44e6f6465a26e32",
  ],
  [
    { kind: "alive", incarnation: 1, node: "n1", ...nodeFields },
    "0486a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e6f6465a26e31a4506f7274cd1f0aa356736ea6010502000000",
  ],
  [
    { kind: "dead", incarnation: 1, node: "n2", from: "n2" },
    "0583a446726f6da26e32ab496e6361726e6174696f6e01a44e6f6465a26e32",
  ],
];

test("encodeMessage() and decodeMessage() agree with memberlist", () => {
  for (const [message, hex] of VECTORS) {
    assert.equal(encodeMessage(message).toHex(), hex, message.kind);
    assert.deepEqual(decodeMessage(Uint8Array.fromHex(hex)), message);
  }
});

test("encodePushPull() and decodePushPull() agree with memberlist", () => {
  const hex =
    "0683a44a6f696ec3a54e6f64657301ac5573657253746174654c656e0387a441646472a40a000001ab496e6361726e6174696f6e01a44d657461c0a44e616d65a26e31a4506f7274cd1f0aa5537461746500a356736ea6010502000000010203";
  const nodes = [{ name: "n1", incarnation: 1, state: "alive" as const, ...nodeFields }];
  const state: PushPull = { join: true, nodes, userState: Uint8Array.of(1, 2, 3) };
  assert.equal(encodePushPull(state).toHex(), hex);
  assert.deepEqual(decodePushPull(Uint8Array.fromHex(hex)), state);
  for (let size = 1; size < hex.length / 2; size++)
    assert.throws(() => decodePushPull(Uint8Array.fromHex(hex).subarray(0, size)), /ends early/);
});

test("compressed and compound messages match memberlist's bytes", () => {
  const compressed = compressMessage(utf8("a".repeat(20)));
  assert.equal(compressed.toHex(), "0982a4416c676f00a3427566a900c3081c48b060c180");
  // These are two user messages (type 8).
  const parts = [Uint8Array.fromHex("0801"), Uint8Array.fromHex("080203")];
  assert.equal(encodeCompound(parts).toHex(), "0702000200030801080203");
  for (const options of [
    { compress: true, crc: true },
    { compress: false, crc: false },
  ]) {
    const [packet, ...more] = encodePackets(parts, options);
    assert.equal(more.length, 0);
    assert.deepEqual(decodePacket(packet!).map(encodeMessage), parts);
  }
});

test("Envelope writes labels and encryption that memberlist reads", async () => {
  const key = utf8("0123456789abcdef");
  const random = { int: () => 0, bytes: () => utf8("nonce-12byte") };
  const keyring = await Keyring.fromKeys([key], random);
  const text = Uint8Array.fromHex("086869");
  // Each row has the encryption version, the cluster label and the encrypted `text`.
  const vectors = [
    [
      0,
      "",
      "006e6f6e63652d313262797465aafb1a2cb0e9ca487b8219cc057c5273c24c6b07d45cda594b04de94aa26eb2d",
    ],
    [
      0,
      "lbl",
      "006e6f6e63652d313262797465aafb1a2cb0e9ca487b8219cc057c52731b39c79df551af6d17513754ebf11a5c",
    ],
    [1, "", "016e6f6e63652d313262797465aafb1ad2d6de20d2aa7ec281255115cc9026f1"],
    [1, "lbl", "016e6f6e63652d313262797465aafb1a0ba372baf3a70bf6dd70b8d58d47d780"],
  ] as const;
  for (const [version, label, hex] of vectors) {
    assert.equal((await keyring.encrypt(text, utf8(label), version)).toHex(), hex);
    assert.deepEqual(await keyring.decrypt(Uint8Array.fromHex(hex), utf8(label)), text);
  }
  // A stream has the `encrypt` type byte, the size and the encrypted message. This omits the final
  // authentication tag, which depends on the label.
  const stream = "0a00000020016e6f6e63652d313262797465aafb1a";
  assert.equal(
    (await new Envelope({ label: "", keyring }).wrapStream(text)).toHex(),
    `${stream}320302712fa12c40cb60be1085154ce8`,
  );
  const labelled = await new Envelope({ label: "lbl", keyring }).wrapStream(text);
  // `f4036c626c` is the label header: its type byte, the length 3 and "lbl".
  assert.equal(labelled.toHex(), `f4036c626c${stream}f122c5813a46a91f6114eb304c518279`);
  assert.deepEqual(await new Envelope({ label: "lbl", keyring }).unwrapStream(labelled), text);
  const unencrypted = new Envelope({ label: "lbl" });
  assert.equal(
    (await unencrypted.wrapPacket(Uint8Array.fromHex("0801"))).toHex(),
    "f4036c626c0801",
  );
  await assert.rejects(unencrypted.unwrapPacket(Uint8Array.fromHex("0801")), /another label/);
  await assert.rejects(
    new Envelope({ label: "" }).unwrapPacket(Uint8Array.fromHex("f4036c626c0801")),
    /another label/,
  );
});
