/**
 * The scalar field types for the protobuf message tables of proto-message.ts, such as `string` in
 * `message({ key: [1, string] })`. Each says how a value is read and written, and what a field that
 * was not sent decodes to.
 */

import { NS_PER_SECOND } from "../../model/time.ts";
import type { ProtoReader, ProtoWriter } from "./proto.ts";
import { type FieldCodec, message } from "./proto-message.ts";

function scalar<T>(
  absent: T,
  read: (field: ProtoReader) => T,
  write: (out: ProtoWriter, number: number, value: T) => void,
): FieldCodec<T> {
  return { absent, read, write, isAbsent: (value) => value === absent };
}

export const string = scalar(
  "",
  (field) => field.string(),
  (out, number, value) => out.string(number, value),
);

export const bytes: FieldCodec<Uint8Array> = {
  absent: new Uint8Array(0),
  read: (field) => field.bytes(),
  write: (out, number, value) => out.bytes(number, value),
  isAbsent: (value) => value.length === 0,
};

export const bool = scalar(
  false,
  (field) => field.bool(),
  (out, number, value) => out.bool(number, value),
);

/** uint32, and enums. */
export const uint = scalar(
  0,
  (field) => field.uint(),
  (out, number, value) => out.uint(number, value),
);

/** int32 and int64 as a number, exact up to 2^53. */
export const int = scalar(
  0,
  (field) => Number(field.int64()),
  (out, number, value) =>
    value < 0 ? out.int64(number, BigInt(value)) : out.uint(number, Math.round(value)),
);

export const uint64 = scalar(
  0n,
  (field) => field.uint64(),
  (out, number, value) => out.int64(number, value),
);

export const int64 = scalar(
  0n,
  (field) => field.int64(),
  (out, number, value) => out.int64(number, value),
);

export const double: FieldCodec<number> = {
  absent: 0,
  read: (field) => field.double(),
  write: (out, number, value) => out.double(number, value),
  // Negative zero is not the default value, so it is written.
  isAbsent: (value) => Object.is(value, 0),
};

const SECONDS_AND_NANOS = message({ seconds: [1, int64], nanos: [2, int] });

/** google.protobuf.Timestamp as Unix nanoseconds, google.protobuf.Duration as nanoseconds. */
export const nanoseconds: FieldCodec<bigint | undefined> = {
  absent: undefined,
  read: (field) => {
    const { seconds, nanos } = SECONDS_AND_NANOS.read(field, undefined)!;
    return seconds * NS_PER_SECOND + BigInt(nanos);
  },
  write: (out, number, value = 0n) => {
    // A Timestamp's nanos are never negative, even before 1970.
    const nanos = ((value % NS_PER_SECOND) + NS_PER_SECOND) % NS_PER_SECOND;
    const seconds = (value - nanos) / NS_PER_SECOND;
    SECONDS_AND_NANOS.write(out, number, { seconds, nanos: Number(nanos) });
  },
  isAbsent: (value) => value === undefined,
};
