/**
 * Encodes profiles in pprof's protobuf format (github.com/google/pprof, proto/profile.proto), which
 * `go tool pprof` and Grafana Pyroscope read. A sample is a call stack with its measured values.
 * The stack is a list of location IDs, and a location is a line in a function. Strings are stored
 * as indexes into a table whose first entry is "".
 */
import { type MessageInit, message, repeated } from "../../lib/bytes/proto-message.ts";
import { bytes, int64, string, uint } from "../../lib/bytes/proto-scalars.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Frame } from "../../ports/profiler.ts";

const VALUE_TYPE = message({ type: [1, uint], unit: [2, uint] });
const SAMPLE = message({ locationIds: [1, bytes], values: [2, bytes] });
const LINE = message({ functionId: [1, uint], line: [2, uint] });
const LOCATION = message({ id: [1, uint], line: [4, LINE] });
const FUNCTION = message({
  id: [1, uint],
  name: [2, uint],
  systemName: [3, uint],
  file: [4, uint],
});
const PROFILE = message({
  sampleTypes: [1, repeated(VALUE_TYPE)],
  samples: [2, repeated(SAMPLE)],
  locations: [4, repeated(LOCATION)],
  functions: [5, repeated(FUNCTION)],
  strings: [6, repeated(string)],
  time: [9, int64],
  durationNs: [10, uint],
  periodType: [11, VALUE_TYPE],
  period: [12, uint],
});

/** What a value measures and its unit, such as `["cpu", "nanoseconds"]`. */
export type ValueType = readonly [type: string, unit: string];

export interface Profile {
  readonly types: readonly ValueType[];
  readonly samples: readonly ProfileSample[];
  /** The start of the profile in Unix nanoseconds. */
  readonly time: bigint;
  readonly durationNs?: number;
  /** The interval between samples, in the unit of `type`. */
  readonly period?: { readonly type: ValueType; readonly value: number };
}

export interface ProfileSample {
  /** The call stack, innermost frame first. */
  readonly frames: readonly Frame[];
  /** One value for each entry of `Profile.types`. */
  readonly values: readonly number[];
}

export function encodePprof(profile: Profile): Uint8Array<ArrayBuffer> {
  const strings = new Map([["", 0]]);
  const functions = new Map<string, MessageInit<typeof FUNCTION> & { id: number }>();
  const locations = new Map<string, MessageInit<typeof LOCATION> & { id: number }>();
  const intern = (text: string): number => strings.getOrInsert(text, strings.size);
  const toValueType = ([type, unit]: ValueType) => ({ type: intern(type), unit: intern(unit) });
  // IDs start at 1.
  const locate = ({ name, file, line }: Frame): number => {
    const { id: functionId } = functions.getOrInsert(`${file}\n${name}`, {
      id: functions.size + 1,
      name: intern(name),
      systemName: intern(name),
      file: intern(file),
    });
    const location = { id: locations.size + 1, line: { functionId, line } };
    return locations.getOrInsert(`${functionId} ${line}`, location).id;
  };
  return PROFILE.encode({
    sampleTypes: profile.types.map(toValueType),
    samples: profile.samples.map(({ frames, values }) => ({
      locationIds: encodePacked(frames.map(locate)),
      values: encodePacked(values),
    })),
    periodType: profile.period && toValueType(profile.period.type),
    period: profile.period?.value ?? 0,
    time: profile.time,
    durationNs: profile.durationNs ?? 0,
    // The tables come last, because the fields above fill them.
    locations: [...locations.values()],
    functions: [...functions.values()],
    strings: [...strings.keys()],
  });
}

function encodePacked(values: readonly number[]): Uint8Array {
  const out = new ByteWriter(16);
  for (const value of values) out.uvarint(value);
  return out.take();
}
