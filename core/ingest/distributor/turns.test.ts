/** Large pushes give turns to others while they are read. */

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
import { nested, otlpRecord, records, times } from "./testing/bodies.ts";

const LINES = 20_000;

/** Every look at the clock takes a millisecond, so work that can be left is left. */
class TurnsClock extends SlowClock {
  turns = 0;

  override async sleep(): Promise<void> {
    this.turns++;
  }
}

function given() {
  const clock = new TurnsClock(1);
  const pushes: number[] = [];
  const distributor = new Distributor({
    pusher: { push: async (_, streams) => void pushes.push(streams[0]!.rows.rows) },
    limits: { of: () => DEFAULT_LIMITS },
    clock,
    codecs: portableCodecs,
    meter: NOOP_METER,
    journal: NOOP_LOGGER,
    bodyBytesMax: 1 << 26,
  });
  return { clock, pushes, distributor };
}

const bodyOf = (bytes: Uint8Array, contentType: string): PushBody => ({
  bytes,
  contentType,
  contentEncoding: "",
});

function jsonOf(lines: number): PushBody {
  const values = Array.from({ length: lines }, () => [`${new SimClock().now()}`, "a line"]);
  return bodyOf(
    utf8(JSON.stringify({ streams: [{ stream: { app: "a" }, values }] })),
    "application/json",
  );
}

test("one stream of many lines is read with turns for others, in JSON and in both forms of OTLP", async () => {
  const record = otlpRecord(new Uint8Array(0)).subarray(4);
  const sends: ((to: Distributor) => Promise<unknown>)[] = [
    (to) => to.push(SINGLE_TENANT, jsonOf(LINES)),
    (to) =>
      to.pushOtlp(
        SINGLE_TENANT,
        bodyOf(utf8(records(Array(LINES).fill("{}").join())), "application/json"),
      ),
    (to) =>
      to.pushOtlp(
        SINGLE_TENANT,
        bodyOf(nested([1, 2], times(LINES, record)), "application/x-protobuf"),
      ),
  ];
  for (const send of sends) {
    const { clock, pushes, distributor } = given();
    await send(distributor);
    assert.deepEqual(pushes, [LINES]);
    assert.ok(clock.turns >= LINES / 1000, `${clock.turns} turns`);
  }
});
