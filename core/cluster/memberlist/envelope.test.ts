/** Tests the encryption modes of gossip messages. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type EncryptionMode, Envelope } from "./envelope.ts";
import { Keyring } from "./keyring.ts";

const MESSAGE = Uint8Array.from({ length: 64 }, (_, at) => at);

async function createEnvelope(mode: EncryptionMode, keyByte = 1): Promise<Envelope> {
  const random = { int: () => 0, bytes: (size: number) => new Uint8Array(size) };
  const keyring = await Keyring.fromKeys([new Uint8Array(32).fill(keyByte)], random);
  return new Envelope({ label: "prod", keyring, mode: () => mode });
}

test("each step of enabling encryption interoperates with the previous one", async () => {
  const steps = [
    new Envelope({ label: "prod" }),
    await createEnvelope("accept"),
    await createEnvelope("send"),
    await createEnvelope("enforce"),
  ];
  for (const [index, sender] of steps.entries()) {
    // Each step sends to itself and to the steps just before and after it.
    for (const receiver of steps.slice(Math.max(0, index - 1), index + 2)) {
      assert.deepEqual(await receiver.unwrapPacket(await sender.wrapPacket(MESSAGE)), MESSAGE);
      assert.deepEqual(await receiver.unwrapStream(await sender.wrapStream(MESSAGE)), MESSAGE);
    }
  }
});

test("enforce mode rejects plaintext and unknown keys", async () => {
  const receiver = await createEnvelope("enforce");
  // The first sender sends plaintext, and the second uses another key.
  for (const sender of [await createEnvelope("accept"), await createEnvelope("enforce", 2)]) {
    await assert.rejects(receiver.unwrapPacket(await sender.wrapPacket(MESSAGE)), /encrypted/);
    await assert.rejects(receiver.unwrapStream(await sender.wrapStream(MESSAGE)), /encrypted/);
  }
});
