/** Tests the duration metric that `meteredSource` records for index requests. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LogSource, Select } from "../../ports/log-source.ts";
import { type Meter, NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { meteredSource } from "./metered.ts";

const SELECT = {} as Select;

/** Creates a source whose calls take 250 ms and throw `failure` if it is set. */
function setUp(failure?: Error) {
  const observations: string[] = [];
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
      void observations.push([name, value, ...Object.values(labels)].join(" ")),
  };
  const metered = meteredSource(source, { meter, clock });
  const observeRequest = async (request: Promise<unknown>) => {
    const ended = request.catch(() => {});
    await clock.advance(250);
    await ended;
    return observations.pop();
  };
  return { metered, observeRequest };
}

test("each index request is timed with its operation label", async () => {
  const { metered, observeRequest } = setUp();
  const expectedObservation = (operation: string) =>
    `loki_index_request_duration_seconds 0.25 ${operation} 200 index-store`;
  assert.equal(await observeRequest(metered.streams(SELECT)), expectedObservation("chunk_refs"));
  assert.equal(
    await observeRequest(metered.labelNames(SELECT)),
    expectedObservation("label_names"),
  );
  assert.equal(
    await observeRequest(metered.labelValues(SELECT, "a")),
    expectedObservation("label_values"),
  );
  assert.equal(await observeRequest(metered.series(SELECT)), expectedObservation("series"));
  assert.equal(await observeRequest(metered.volume(SELECT)), expectedObservation("volume"));
});

test("failed and cancelled requests are recorded with their status", async () => {
  const failed = setUp(new Error("no disk"));
  assert.match((await failed.observeRequest(failed.metered.streams(SELECT)))!, / chunk_refs 500 /);
  const aborted = setUp(new DOMException("gone", "AbortError"));
  assert.match((await aborted.observeRequest(aborted.metered.volume(SELECT)))!, / volume cancel /);
});
