import assert from "node:assert/strict";
import { test } from "node:test";
import { Keyring } from "./keyring.ts";
import { type EncryptionMode, Seal } from "./seal.ts";

const MESSAGE = Uint8Array.from({ length: 64 }, (_, at) => at);

async function seal(mode: EncryptionMode, key = 1): Promise<Seal> {
  const random = { int: () => 0, bytes: (size: number) => new Uint8Array(size) };
  const keyring = await Keyring.of([new Uint8Array(32).fill(key)], random);
  return new Seal({ label: "prod", keyring, mode: () => mode });
}

test("each step of turning encryption on works beside the one before", async () => {
  const steps = [
    new Seal({ label: "prod" }),
    await seal("accept"),
    await seal("send"),
    await seal("enforce"),
  ];
  for (const [at, from] of steps.entries()) {
    for (const to of steps.slice(Math.max(0, at - 1), at + 2)) {
      assert.deepEqual(await to.openPacket(await from.packet(MESSAGE)), MESSAGE);
      assert.deepEqual(await to.openStream(await from.stream(MESSAGE)), MESSAGE);
    }
  }
});

test("enforce refuses plain text and other keys", async () => {
  const to = await seal("enforce");
  for (const from of [await seal("accept"), await seal("enforce", 2)]) {
    await assert.rejects(to.openPacket(await from.packet(MESSAGE)), /encrypted/);
    await assert.rejects(to.openStream(await from.stream(MESSAGE)), /encrypted/);
  }
});
