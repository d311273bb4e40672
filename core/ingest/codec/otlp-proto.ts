/**
 * Decodes an OpenTelemetry (OTLP) logs request in protobuf, `ExportLogsServiceRequest`, into
 * streams. All nested messages share one cursor, and each is read up to its end offset. Unknown
 * fields are skipped.
 */

import type { ByteCursor } from "../../lib/bytes/cursor.ts";
import type { Steps } from "../../lib/concurrency/steps.ts";
import { BadRequest, Corrupt } from "../../model/errors.ts";
import { FIELD, ProtoFields } from "./otlp-proto-fields.ts";
import { createEmptyRecord, type OtlpRecord } from "./otlp-record.ts";
import type { OtlpScope, OtlpStreams } from "./otlp-streams.ts";
import { OTLP_DEPTH_MAX, type OtlpMap, type OtlpValue } from "./otlp-value.ts";

/**
 * Decodes the body incrementally, copying the lines. Throws BadRequest if the message is invalid.
 */
export function* otlpProtoSteps(body: Uint8Array, builder: OtlpStreams): Steps {
  try {
    yield* new OtlpProtoReader(body, builder).request();
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    throw new BadRequest(`proto: ${error.message}`, { cause: error });
  }
}

class OtlpProtoReader {
  readonly #body: Uint8Array;
  readonly #proto: ProtoFields;
  readonly #cursor: ByteCursor;
  readonly #builder: OtlpStreams;

  constructor(body: Uint8Array, builder: OtlpStreams) {
    this.#body = body;
    this.#proto = new ProtoFields(body);
    this.#cursor = this.#proto.cursor;
    this.#builder = builder;
  }

  *request(): Steps {
    const end = this.#body.length;
    while (this.#cursor.at < end) {
      const tag = this.#proto.tag();
      if (tag === FIELD.resourceLogs) yield* this.#resourceLogs(this.#proto.span(end));
      else this.#proto.skip(tag, end);
      yield;
    }
  }

  /** Reads the resource before its records, whatever the field order. */
  *#resourceLogs(end: number): Steps {
    const [resource, scopes] = this.#proto.split(end, "scopes", FIELD.resource, FIELD.scopeLogs);
    const attributes = new Map<string, OtlpValue>();
    let dropped = 0;
    this.#proto.fieldsInRanges(resource, (tag, stop) => {
      if (tag === FIELD.resourceAttribute) this.#keyValue(this.#proto.span(stop), attributes, 0);
      else if (tag === FIELD.resourceDropped) dropped = this.#cursor.uvarint();
      else this.#proto.skip(tag, stop);
    });
    this.#builder.resource(attributes, dropped);
    for (const [start, stop] of scopes) {
      this.#cursor.at = start;
      yield* this.#scopeLogs(stop);
      yield;
    }
    this.#cursor.at = end;
  }

  *#scopeLogs(end: number): Steps {
    const [scope, records] = this.#proto.split(end, "records", FIELD.scope, FIELD.record);
    const attributes = new Map<string, OtlpValue>();
    const scopeFields = { name: "", version: "", dropped: 0 };
    this.#proto.fieldsInRanges(scope, (tag, stop) => {
      if (tag === FIELD.scopeName) scopeFields.name = this.#proto.text(stop);
      else if (tag === FIELD.scopeVersion) scopeFields.version = this.#proto.text(stop);
      else if (tag === FIELD.scopeAttribute) this.#keyValue(this.#proto.span(stop), attributes, 0);
      else if (tag === FIELD.scopeDropped) scopeFields.dropped = this.#cursor.uvarint();
      else this.#proto.skip(tag, stop);
    });
    this.#builder.scope({ ...scopeFields, attributes } satisfies OtlpScope);
    for (const [start, stop] of records) {
      this.#cursor.at = start;
      this.#record(stop);
      yield;
    }
    this.#cursor.at = end;
  }

  #record(end: number): void {
    const cursor = this.#cursor;
    const record = createEmptyRecord();
    const attributes = new Map<string, OtlpValue>();
    record.attributes = attributes;
    this.#proto.fields(end, (tag, stop) => {
      switch (tag) {
        case FIELD.time:
          record.time = this.#proto.lanes(stop);
          break;
        case FIELD.observed:
          record.observed = this.#proto.lanes(stop);
          break;
        case FIELD.severityNumber:
          record.severityNumber = cursor.uvarint();
          break;
        case FIELD.severityText:
          record.severityText = this.#proto.text(stop);
          break;
        case FIELD.body:
          record.body = this.#line(this.#proto.span(stop));
          break;
        case FIELD.attribute:
          this.#keyValue(this.#proto.span(stop), attributes, 0);
          break;
        case FIELD.dropped:
          record.dropped = cursor.uvarint();
          break;
        case FIELD.flags:
          record.flags = cursor.u32le();
          break;
        case FIELD.traceId:
          record.traceId = this.#proto.id(stop);
          break;
        case FIELD.spanId:
          record.spanId = this.#proto.id(stop);
          break;
        case FIELD.eventName:
          record.eventName = this.#proto.text(stop);
          break;
        default:
          this.#proto.skip(tag, stop);
      }
    });
    this.#builder.record(record);
  }

  /** Returns a string body as a byte range, without decoding it. */
  #line(end: number): OtlpRecord["body"] {
    const start = this.#cursor.at;
    if (start < end && this.#body[start] === FIELD.text) {
      this.#cursor.at = start + 1;
      const stop = this.#proto.span(end);
      const textStart = this.#cursor.at;
      if (stop === end) {
        this.#cursor.at = stop;
        return { bytes: this.#body, start: textStart, end: stop };
      }
      this.#cursor.at = start;
    }
    return this.#value(end, 0);
  }

  #keyValue(end: number, target: Map<string, OtlpValue>, depth: number): void {
    this.#builder.values.add();
    let key = "";
    let value: OtlpValue = null;
    this.#proto.fields(end, (tag, stop) => {
      if (tag === FIELD.key) key = this.#proto.text(stop);
      else if (tag === FIELD.value) value = this.#value(this.#proto.span(stop), depth);
      else this.#proto.skip(tag, stop);
    });
    target.set(key, value);
  }

  #value(end: number, depth: number): OtlpValue {
    if (depth > OTLP_DEPTH_MAX) {
      throw new BadRequest(`proto: value nested deeper than ${OTLP_DEPTH_MAX}`);
    }
    let value: OtlpValue = null;
    this.#proto.fields(end, (tag, stop) => {
      switch (tag) {
        case FIELD.text:
          value = this.#proto.text(stop);
          break;
        case FIELD.bool:
          value = this.#cursor.uvarint64() !== 0n;
          break;
        case FIELD.int:
          value = BigInt.asIntN(64, this.#cursor.uvarint64());
          break;
        case FIELD.double:
          value = this.#proto.double(stop);
          break;
        case FIELD.array:
          value = this.#array(this.#proto.span(stop), depth + 1);
          break;
        case FIELD.map:
          value = this.#map(this.#proto.span(stop), depth + 1);
          break;
        case FIELD.bytes:
          value = this.#proto.bytes(stop);
          break;
        default:
          this.#proto.skip(tag, stop);
      }
    });
    return value;
  }

  #array(end: number, depth: number): OtlpValue[] {
    const items: OtlpValue[] = [];
    this.#proto.fields(end, (tag, stop) => {
      if (tag === FIELD.item) {
        this.#builder.values.add();
        items.push(this.#value(this.#proto.span(stop), depth));
      } else this.#proto.skip(tag, stop);
    });
    return items;
  }

  #map(end: number, depth: number): OtlpMap {
    const map = new Map<string, OtlpValue>();
    this.#proto.fields(end, (tag, stop) => {
      if (tag === FIELD.item) this.#keyValue(this.#proto.span(stop), map, depth);
      else this.#proto.skip(tag, stop);
    });
    return map;
  }
}
