/**
 * Encodes profiles in pprof's protobuf format (github.com/google/pprof, proto/profile.proto), which
 * `go tool pprof` and Grafana Pyroscope read. A sample is a call stack with its measured values.
 * The stack is a list of location IDs, and a location is a line in a function. Strings are stored
 * as indexes into a table whose first entry is "".
 *
 * The protobuf field numbers used below are:
 * - Profile: 1 sample_type, 2 sample, 4 location, 5 function, 6 string_table, 9 time, 10 duration,
 * 11 period_type, 12 period
 * - ValueType: 1 type, 2 unit
 * - Sample: 1 location IDs, 2 values (both packed)
 * - Location: 1 ID, 4 Line
 * - Line: 1 function ID, 2 line number
 * - Function: 1 ID, 2 name, 3 system name, 4 file
 */
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Frame } from "../../ports/profiler.ts";

/** What a value measures and its unit, such as `["cpu", "nanoseconds"]`. */
export type ValueType = readonly [type: string, unit: string];

export interface Profile {
  readonly types: readonly ValueType[];
  readonly samples: readonly ProfileSample[];
  /** The start of the profile in Unix nanoseconds. */
  readonly time: bigint;
  readonly durationNs?: number;
  readonly period?: { readonly type: ValueType; readonly value: number };
}

export interface ProfileSample {
  /** The call stack, innermost frame first. */
  readonly frames: readonly Frame[];
  /** One value for each entry of `Profile.types`. */
  readonly values: readonly number[];
}

export function encodePprof(profile: Profile): Uint8Array<ArrayBuffer> {
  const tables = new Tables();
  const out = new ProtoWriter();
  for (const type of profile.types) out.message(1, tables.encodeValueType(type));
  for (const { frames, values } of profile.samples) {
    const ids = frames.map((frame) => tables.internLocation(frame));
    out.message(2, new ProtoWriter().bytes(1, encodePacked(ids)).bytes(2, encodePacked(values)));
  }
  for (const location of tables.locations) out.message(4, location);
  for (const message of tables.functions) out.message(5, message);
  const periodType = profile.period && tables.encodeValueType(profile.period.type);
  for (const text of tables.strings) out.string(6, text);
  out.int64(9, profile.time);
  if (profile.durationNs !== undefined) out.uint(10, profile.durationNs);
  if (periodType !== undefined) out.message(11, periodType).uint(12, profile.period!.value);
  return out.take();
}

/** Interns the strings, functions and locations that samples refer to by id. */
class Tables {
  readonly locations: ProtoWriter[] = [];
  readonly functions: ProtoWriter[] = [];
  readonly #strings = new Map<string, number>([["", 0]]);
  readonly #ids = new Map<string, number>();

  get strings(): Iterable<string> {
    return this.#strings.keys();
  }

  encodeValueType([type, unit]: ValueType): ProtoWriter {
    return new ProtoWriter().uint(1, this.#internString(type)).uint(2, this.#internString(unit));
  }

  internLocation({ name, file, line }: Frame): number {
    return this.#intern(`line ${line} ${file}\n${name}`, this.locations, (id) => {
      const lineMessage = new ProtoWriter().uint(1, this.#internFunction(name, file)).uint(2, line);
      return new ProtoWriter().uint(1, id).message(4, lineMessage);
    });
  }

  #internFunction(name: string, file: string): number {
    return this.#intern(`function ${file}\n${name}`, this.functions, (id) => {
      const text = this.#internString(name);
      const writer = new ProtoWriter().uint(1, id).uint(2, text).uint(3, text);
      return writer.uint(4, this.#internString(file));
    });
  }

  /**
   * Returns the ID for `key`, which is its 1-based position in `list`. For a new key, the message
   * from `make` is appended first.
   */
  #intern(key: string, list: ProtoWriter[], make: (id: number) => ProtoWriter): number {
    const existing = this.#ids.get(key);
    if (existing !== undefined) return existing;
    const id = list.length + 1;
    list.push(make(id));
    this.#ids.set(key, id);
    return id;
  }

  #internString(text: string): number {
    const existing = this.#strings.get(text);
    if (existing !== undefined) return existing;
    this.#strings.set(text, this.#strings.size);
    return this.#strings.size - 1;
  }
}

function encodePacked(values: readonly number[]): Uint8Array {
  const out = new ByteWriter(16);
  for (const value of values) out.uvarint(value);
  return out.take();
}
