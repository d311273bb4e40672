/** Tests that decoding a large push yields to the event loop. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SlowClock } from "../../sim/slow-clock.ts";
import type { PushBody } from "../codec/body.ts";
import { Distributor } from "./distributor.ts";
import { nestedProtoFields, otlpJsonRequest, protoField, repeatBytes } from "./testing/bodies.ts";

const LINES = 20_000;

/** Each clock read takes a millisecond, so time slices expire quickly. */
class YieldCountingClock extends SlowClock {
  yields = 0;

  override async sleep(): Promise<void> {
    this.yields++;
  }
}

function setup() {
  const clock = new YieldCountingClock(1);
  const pushes: number[] = [];
  const distributor = new Distributor({
    pusher: { push: async (_, streams) => void pushes.push(streams[0]!.rows.rows) },
    limits: { forTenant: () => DEFAULT_LIMITS },
    clock,
    codecs: portableCodecs,
    meter: NOOP_METER,
    logger: NOOP_LOGGER,
    maxDecompressedBytes: 1 << 26,
  });
  return { clock, pushes, distributor };
}

const createBody = (bytes: Uint8Array, contentType: string): PushBody => ({
  bytes,
  contentType,
  contentEncoding: "",
});

function createJsonBody(lines: number): PushBody {
  const values = Array.from({ length: lines }, () => [`${new SimClock().now()}`, "a line"]);
  return createBody(
    utf8(JSON.stringify({ streams: [{ stream: { app: "a" }, values }] })),
    "application/json",
  );
}

test("decoding a long stream yields regularly, for JSON and both OTLP formats", async () => {
  const emptyRecord = protoField(2, new Uint8Array(0));
  const sends: ((target: Distributor) => Promise<unknown>)[] = [
    (target) => target.push(SINGLE_TENANT, createJsonBody(LINES)),
    (target) =>
      target.pushOtlp(
        SINGLE_TENANT,
        createBody(utf8(otlpJsonRequest(Array(LINES).fill("{}").join())), "application/json"),
      ),
    (target) =>
      target.pushOtlp(
        SINGLE_TENANT,
        createBody(
          nestedProtoFields([1, 2], repeatBytes(LINES, emptyRecord)),
          "application/x-protobuf",
        ),
      ),
  ];
  for (const send of sends) {
    const { clock, pushes, distributor } = setup();
    await send(distributor);
    assert.deepEqual(pushes, [LINES]);
    assert.ok(clock.yields >= LINES / 1000, `${clock.yields} yields`);
  }
});
