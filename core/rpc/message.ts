/**
 * Protobuf messages as tables of their fields. A table gives the types, the reader and the writer:
 *
 *   const HEADER = message({ key: [1, string], values: [2, repeated(string)] });
 *   HEADER.encode({ key: "Accept", values: ["*"] });
 *
 * Zeros are left out, as proto3 wants it, and fields are written in the order of their numbers. A message inside a
 * message is undefined when it was not sent, so what was read is written again as it came.
 */

import { ProtoReader, ProtoWriter } from "../bytes/proto.ts";
import { TooLarge } from "../model/errors.ts";

/** How a field is read and written. `S` is what may be sent, `T` what is received. */
export interface Kind<T, S = T> {
  /** The value of a field that was not sent. */
  readonly absent: T;
  /** Gives the new value of a field that had `before`. */
  read(field: ProtoReader, before: T): T;
  write(out: ProtoWriter, number: number, value: S): void;
  /** Whether a field with this value is left out. */
  isAbsent(value: S): boolean;
}

export interface MessageKind<T, S> extends Kind<T | undefined, S | undefined> {
  encode(value: S): Uint8Array<ArrayBuffer>;
  /** Throws Corrupt, and TooLarge beyond `messagesMax` nested messages. Fields that it does not know are skipped. */
  decode(bytes: Uint8Array, messagesMax?: number): T;
}

type Fields = Readonly<Record<string, readonly [number: number, kind: Kind<unknown>]>>;

type Received<F extends Fields> = {
  readonly [Name in keyof F]: F[Name][1] extends Kind<infer T, infer _> ? T : never;
};

type Sent<F extends Fields> = {
  readonly [Name in keyof F]?: F[Name][1] extends Kind<infer _, infer S> ? S : never;
};

/** What a message's reader gives. */
export type MessageOf<M> = M extends MessageKind<infer T, infer _> ? T : never;

/** What its writer takes. */
export type DraftOf<M> = M extends MessageKind<infer _, infer S> ? S : never;

interface Field {
  readonly name: string;
  readonly number: number;
  readonly kind: Kind<unknown>;
}

/** Of the running `decode`, which is synchronous. */
const nested = { count: 0, max: Number.POSITIVE_INFINITY };

export function message<F extends Fields>(table: F): MessageKind<Received<F>, Sent<F>> {
  const fields: readonly Field[] = Object.entries(table)
    .map(([name, [number, kind]]) => ({ name, number, kind }))
    .sort((a, b) => a.number - b.number);
  const byNumber = new Map(fields.map((field) => [field.number, field]));

  const read = (reader: ProtoReader): Received<F> => {
    if (++nested.count > nested.max)
      throw new TooLarge(`request has more than ${nested.max} nested messages`);
    const found: Record<string, unknown> = {};
    for (const { name, kind } of fields) found[name] = kind.absent;
    while (reader.next()) {
      const field = byNumber.get(reader.number);
      if (field === undefined) reader.skip();
      else found[field.name] = field.kind.read(reader, found[field.name]);
    }
    return found as Received<F>;
  };
  const fill = (out: ProtoWriter, value: Sent<F>): ProtoWriter => {
    for (const { name, number, kind } of fields) {
      const sent = value[name];
      if (sent !== undefined && !kind.isAbsent(sent)) kind.write(out, number, sent);
    }
    return out;
  };
  return {
    absent: undefined,
    read: (field) => read(field.message()),
    write: (out, number, value) => out.message(number, fill(new ProtoWriter(), value ?? {})),
    isAbsent: (value) => value === undefined,
    encode: (value) => fill(new ProtoWriter(), value).take(),
    decode: (bytes, messagesMax = Number.POSITIVE_INFINITY) => {
      nested.count = 0;
      nested.max = messagesMax;
      try {
        return read(new ProtoReader(bytes));
      } finally {
        nested.max = Number.POSITIVE_INFINITY;
      }
    },
  };
}

export function repeated<T, S>(kind: Kind<T | undefined, S>): Kind<readonly T[], readonly S[]> {
  return {
    absent: [],
    read: (field, before) => {
      const next = kind.read(field, kind.absent) as T;
      // The first value makes the list; `absent` is everybody's.
      if (before.length === 0) return [next];
      (before as T[]).push(next);
      return before;
    },
    write: (out, number, values) => {
      for (const value of values) kind.write(out, number, value);
    },
    isAbsent: (values) => values.length === 0,
  };
}

/** A map with text as its keys. */
export function mapOf<T, S>(
  kind: Kind<T, S>,
): Kind<Readonly<Record<string, T>>, Readonly<Record<string, S>>> {
  const absent = {};
  return {
    absent,
    read: (field, before) => {
      const entry = field.message();
      let [key, value] = ["", kind.absent];
      while (entry.next()) {
        if (entry.number === 1) key = entry.string();
        else if (entry.number === 2) value = kind.read(entry, value);
        else entry.skip();
      }
      // As an own property, whatever its name is.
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
        kind.write(entry, 2, value);
        out.message(number, entry);
      }
    },
    isAbsent: (values) => Object.keys(values).length === 0,
  };
}
