/**
 * Defines protobuf messages as field tables, from which the types, decoder and encoder are derived:
 *
 * const HEADER = message({ key: [1, string], values: [2, repeated(string)] });
 * HEADER.encode({ key: "Accept", values: ["*"] });
 *
 * As in proto3, zero values are omitted. Fields are written in number order. An absent nested
 * message decodes to undefined, so messages round-trip.
 *
 * protobufjs is not used. It cannot limit the nested messages of a request before it allocates
 * them, and with times as bigint it decodes a stream of lines about half as fast.
 */

import { TooLarge } from "../../model/errors.ts";
import { ProtoReader, ProtoWriter } from "./proto.ts";

/**
 * How a field is read and written. The two types differ for messages, whose fields are all optional
 * when encoding and all present after decoding.
 */
export interface FieldCodec<Decoded, Encodable = Decoded> {
  /** The value of a field that was not sent. */
  readonly absent: Decoded;
  /** Returns the field's new value, given its value so far. */
  read(field: ProtoReader, before: Decoded): Decoded;
  write(out: ProtoWriter, number: number, value: Encodable): void;
  /** Whether a field with this value is left out. */
  isAbsent(value: Encodable): boolean;
}

export interface MessageCodec<Decoded, Encodable>
  extends FieldCodec<Decoded | undefined, Encodable | undefined> {
  encode(value: Encodable): Uint8Array<ArrayBuffer>;
  /**
   * Decodes a message, skipping unknown fields. Throws Corrupt for invalid input, and TooLarge if
   * there are more than `maxMessages` nested messages.
   */
  decode(bytes: Uint8Array, maxMessages?: number): Decoded;
}

type Fields = Readonly<Record<string, readonly [number: number, codec: FieldCodec<unknown>]>>;

type DecodedFields<F extends Fields> = {
  readonly [Name in keyof F]: F[Name][1] extends FieldCodec<infer Decoded, infer _>
    ? Decoded
    : never;
};

type EncodableFields<F extends Fields> = {
  readonly [Name in keyof F]?: F[Name][1] extends FieldCodec<infer _, infer Encodable>
    ? Encodable
    : never;
};

/** The type that decoding a message returns. */
export type MessageOf<M> = M extends MessageCodec<infer Decoded, infer _> ? Decoded : never;

/** The type that encoding a message accepts. */
export type MessageInit<M> = M extends MessageCodec<infer _, infer Encodable> ? Encodable : never;

interface Field {
  readonly name: string;
  readonly number: number;
  readonly codec: FieldCodec<unknown>;
}

/** The state of the running `decode`. It can be global because decoding is synchronous. */
const nestedMessages = { count: 0, max: Number.POSITIVE_INFINITY };

/** Creates a message's codec from a table of `name: [field number, codec]`. */
export function message<F extends Fields>(
  table: F,
): MessageCodec<DecodedFields<F>, EncodableFields<F>> {
  const fields: readonly Field[] = Object.entries(table)
    .map(([name, [number, codec]]) => ({ name, number, codec }))
    .sort((a, b) => a.number - b.number);
  const byNumber = new Map(fields.map((field) => [field.number, field]));

  const read = (reader: ProtoReader): DecodedFields<F> => {
    if (++nestedMessages.count > nestedMessages.max)
      throw new TooLarge(`request has more than ${nestedMessages.max} nested messages`);
    const decoded: Record<string, unknown> = {};
    for (const { name, codec } of fields) decoded[name] = codec.absent;
    while (reader.next()) {
      const field = byNumber.get(reader.number);
      if (field === undefined) reader.skip();
      else decoded[field.name] = field.codec.read(reader, decoded[field.name]);
    }
    return decoded as DecodedFields<F>;
  };
  const writeFields = (out: ProtoWriter, value: EncodableFields<F>): ProtoWriter => {
    for (const { name, number, codec } of fields) {
      const sent = value[name];
      if (sent !== undefined && !codec.isAbsent(sent)) codec.write(out, number, sent);
    }
    return out;
  };
  return {
    absent: undefined,
    read: (field) => read(field.message()),
    write: (out, number, value) => out.message(number, writeFields(new ProtoWriter(), value ?? {})),
    isAbsent: (value) => value === undefined,
    encode: (value) => writeFields(new ProtoWriter(), value).take(),
    decode: (bytes, maxMessages = Number.POSITIVE_INFINITY) => {
      nestedMessages.count = 0;
      nestedMessages.max = maxMessages;
      try {
        return read(new ProtoReader(bytes));
      } finally {
        nestedMessages.max = Number.POSITIVE_INFINITY;
      }
    },
  };
}

/** A list of values of another codec. */
export function repeated<Decoded, Encodable>(
  codec: FieldCodec<Decoded | undefined, Encodable>,
): FieldCodec<readonly Decoded[], readonly Encodable[]> {
  return {
    absent: [],
    read: (field, before) => {
      const next = codec.read(field, codec.absent) as Decoded;
      // The first value creates a new array, because `absent` is shared.
      if (before.length === 0) return [next];
      (before as Decoded[]).push(next);
      return before;
    },
    write: (out, number, values) => {
      for (const value of values) codec.write(out, number, value);
    },
    isAbsent: (values) => values.length === 0,
  };
}

/** A map with string keys. */
export function mapOf<Decoded, Encodable>(
  codec: FieldCodec<Decoded, Encodable>,
): FieldCodec<Readonly<Record<string, Decoded>>, Readonly<Record<string, Encodable>>> {
  const absent = {};
  return {
    absent,
    read: (field, before) => {
      const entry = field.message();
      let key = "";
      let value = codec.absent;
      while (entry.next()) {
        if (entry.number === 1) key = entry.string();
        else if (entry.number === 2) value = codec.read(entry, value);
        else entry.skip();
      }
      // Define an own property, so that a key such as `__proto__` is safe.
      return Object.defineProperty(before === absent ? {} : before, key, {
        value,
        enumerable: true,
        configurable: true,
        writable: true,
      });
    },
    write: (out, number, values) => {
      for (const [key, value] of Object.entries(values)) {
        const entry = new ProtoWriter().string(1, key);
        codec.write(entry, 2, value);
        out.message(number, entry);
      }
    },
    isAbsent: (values) => Object.keys(values).length === 0,
  };
}
