import assert from "node:assert/strict";
import { test } from "node:test";
import type { LogSource, Select } from "../../ports/log-source.ts";
import { type Meter, NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { meteredSource } from "./metered.ts";

const SELECT = {} as Select;

/** Creates a source whose calls take 250 ms and throw `failure` if it is set. */
function setUp(failure?: Error) {
  const seen: string[] = [];
  const clock = new SimClock();
  const respond = async () => {
    await clock.sleep(250);
    if (failure !== undefined) throw failure;
    return [];
  };
  const source: LogSource = {
    streams: respond,
    labelNames: respond,
    labelValues: respond,
    series: respond,
    volume: respond,
  };
  const meter: Meter = {
    ...NOOP_METER,
    observe: (name, value, labels = {}) =>
      void seen.push([name, value, ...Object.values(labels)].join(" ")),
  };
  const metered = meteredSource(source, { meter, clock });
  const after = async (request: Promise<unknown>) => {
    const ended = request.catch(() => {});
    await clock.advance(250);
    await ended;
    return seen.pop();
  };
  return { metered, after };
}

test("each index request is timed with its operation label", async () => {
  const { metered, after } = setUp();
  const want = (operation: string) =>
    `loki_index_request_duration_seconds 0.25 ${operation} 200 index-store`;
  assert.equal(await after(metered.streams(SELECT)), want("chunk_refs"));
  assert.equal(await after(metered.labelNames(SELECT)), want("label_names"));
  assert.equal(await after(metered.labelValues(SELECT, "a")), want("label_values"));
  assert.equal(await after(metered.series(SELECT)), want("series"));
  assert.equal(await after(metered.volume(SELECT)), want("volume"));
});

test("failed and cancelled requests are recorded with their status", async () => {
  const failed = setUp(new Error("no disk"));
  assert.match((await failed.after(failed.metered.streams(SELECT)))!, / chunk_refs 500 /);
  const aborted = setUp(new DOMException("gone", "AbortError"));
  assert.match((await aborted.after(aborted.metered.volume(SELECT)))!, / volume cancel /);
});
