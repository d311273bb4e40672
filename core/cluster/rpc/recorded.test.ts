/**
 * Decodes and re-encodes every gRPC message recorded from Loki. The result may differ only in field
 * order, because Loki 3.x orders some fields differently.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { RECORDED_VERSIONS, recordedCalls } from "../../../fixtures/grpc/calls.ts";
import type { MessageCodec } from "../../lib/bytes/proto-message.ts";
import * as services from "./methods.ts";

interface Messages {
  readonly path: string;
  readonly request: MessageCodec<unknown, unknown>;
  readonly response: MessageCodec<unknown, unknown>;
}

const METHODS = new Map(
  Object.values(services)
    .flatMap((methods) => Object.values(methods) as Messages[])
    .map((method) => [method.path, method]),
);

for (const version of RECORDED_VERSIONS) {
  test(`recorded messages of ${version} round-trip`, () => {
    const seen = new Set<string>();
    const different: string[] = [];
    for (const { n, path, messages } of recordedCalls(version)) {
      // Skip records that have no gRPC method path.
      if (!path.startsWith("/")) continue;
      const method = METHODS.get(path);
      assert.ok(method !== undefined, path);
      messages.forEach(({ by, bytes }, index) => {
        const codec = by === "client" ? method.request : method.response;
        const decoded = codec.decode(bytes);
        const reencoded = codec.encode(decoded);
        const isSame =
          reencoded.length === bytes.length && isDeepStrictEqual(codec.decode(reencoded), decoded);
        if (!isSame) different.push(`${path} ${by} ${n}.${index}`);
        seen.add(`${path} ${by}`);
      });
    }
    assert.deepEqual(different, []);
    assert.ok(seen.size > 40, `${seen.size} kinds of messages`);
  });
}
