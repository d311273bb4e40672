/**
 * Decodes an OpenTelemetry (OTLP) logs request in protobuf, `ExportLogsServiceRequest`, into
 * streams. All nested messages share one cursor, and each is read up to its end offset. Unknown
 * fields are skipped.
 */

import type { ByteCursor } from "../../lib/bytes/cursor.ts";
import { OffsetSteps, type Steps } from "../../lib/concurrency/steps.ts";
import { BadRequest, Corrupt } from "../../model/errors.ts";
import { type ByteRanges, FIELD, ProtoFieldReader } from "./otlp-proto-fields.ts";
import { createEmptyRecord, type OtlpRecord } from "./otlp-record.ts";
import type { OtlpScope, OtlpStreamsBuilder } from "./otlp-streams.ts";
import { MAX_OTLP_DEPTH, type OtlpMap, type OtlpValue } from "./otlp-value.ts";

/**
 * Decodes the body incrementally, copying the lines. Throws BadRequest if the message is invalid.
 */
export function* decodeOtlpProtoInSteps(body: Uint8Array, builder: OtlpStreamsBuilder): Steps {
  try {
    yield* new OtlpProtoReader(body, builder).request();
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    throw new BadRequest(`proto: ${error.message}`, { cause: error });
  }
}

class OtlpProtoReader {
  readonly #body: Uint8Array;
  readonly #proto: ProtoFieldReader;
  readonly #cursor: ByteCursor;
  readonly #builder: OtlpStreamsBuilder;
  readonly #steps = new OffsetSteps();

  constructor(body: Uint8Array, builder: OtlpStreamsBuilder) {
    this.#body = body;
    this.#proto = new ProtoFieldReader(body);
    this.#cursor = this.#proto.cursor;
    this.#builder = builder;
  }

  *request(): Steps {
    const end = this.#body.length;
    while (this.#cursor.offset < end) {
      const tag = this.#proto.readTag();
      if (tag === FIELD.resourceLogs) yield* this.#readResourceLogs(this.#proto.enterField(end));
      else this.#proto.skip(tag, end);
      if (this.#steps.endsStep(this.#cursor.offset)) yield;
    }
  }

  /** Reads the resource before its records, whatever the field order. */
  *#readResourceLogs(end: number): Steps {
    const { header: resource, children: scopes } = this.#proto.findHeaderAndChildren(end, "scopes");
    const bytes = resource.length === 1 ? this.#body.subarray(...resource[0]!) : undefined;
    if (bytes === undefined || !this.#builder.beginCachedResource("otlp protobuf", bytes))
      this.#readResource(resource);
    for (const [start, stop] of scopes) {
      this.#cursor.offset = start;
      yield* this.#readScopeLogs(stop);
      if (this.#steps.endsStep(this.#cursor.offset)) yield;
    }
    this.#cursor.offset = end;
  }

  #readResource(ranges: ByteRanges): void {
    const attributes = new Map<string, OtlpValue>();
    let droppedAttributes = 0;
    this.#proto.forEachFieldInRanges(ranges, (tag, stop) => {
      if (tag === FIELD.resourceAttribute)
        this.#readKeyValue(this.#proto.enterField(stop), attributes, 0);
      else if (tag === FIELD.resourceDropped) droppedAttributes = this.#cursor.uvarint();
      else this.#proto.skip(tag, stop);
    });
    this.#builder.beginResource(attributes, droppedAttributes);
  }

  *#readScopeLogs(end: number): Steps {
    const { header: scope, children: records } = this.#proto.findHeaderAndChildren(end, "records");
    const attributes = new Map<string, OtlpValue>();
    const scopeFields = { name: "", version: "", droppedAttributes: 0 };
    this.#proto.forEachFieldInRanges(scope, (tag, stop) => {
      if (tag === FIELD.scopeName) scopeFields.name = this.#proto.readString(stop);
      else if (tag === FIELD.scopeVersion) scopeFields.version = this.#proto.readString(stop);
      else if (tag === FIELD.scopeAttribute)
        this.#readKeyValue(this.#proto.enterField(stop), attributes, 0);
      else if (tag === FIELD.scopeDropped) scopeFields.droppedAttributes = this.#cursor.uvarint();
      else this.#proto.skip(tag, stop);
    });
    this.#builder.beginScope({ ...scopeFields, attributes } satisfies OtlpScope);
    for (const [start, stop] of records) {
      this.#cursor.offset = start;
      this.#readRecord(stop);
      if (this.#steps.endsStep(this.#cursor.offset)) yield;
    }
    this.#cursor.offset = end;
  }

  #readRecord(end: number): void {
    const cursor = this.#cursor;
    const record = createEmptyRecord();
    const attributes = new Map<string, OtlpValue>();
    record.attributes = attributes;
    this.#proto.forEachField(end, (tag, stop) => {
      switch (tag) {
        case FIELD.time:
          record.time = this.#proto.readFixed64(stop);
          break;
        case FIELD.observedTime:
          record.observedTime = this.#proto.readFixed64(stop);
          break;
        case FIELD.severityNumber:
          record.severityNumber = cursor.uvarint();
          break;
        case FIELD.severityText:
          record.severityText = this.#proto.readString(stop);
          break;
        case FIELD.body:
          record.body = this.#readRecordBody(this.#proto.enterField(stop));
          break;
        case FIELD.attribute:
          this.#readKeyValue(this.#proto.enterField(stop), attributes, 0);
          break;
        case FIELD.droppedAttributes:
          record.droppedAttributes = cursor.uvarint();
          break;
        case FIELD.flags:
          record.flags = cursor.u32le();
          break;
        case FIELD.traceId:
          record.traceId = this.#proto.readHexId(stop);
          break;
        case FIELD.spanId:
          record.spanId = this.#proto.readHexId(stop);
          break;
        case FIELD.eventName:
          record.eventName = this.#proto.readString(stop);
          break;
        default:
          this.#proto.skip(tag, stop);
      }
    });
    this.#builder.addRecord(record);
  }

  /** Returns a string body as a byte range, without decoding it. */
  #readRecordBody(end: number): OtlpRecord["body"] {
    const start = this.#cursor.offset;
    if (start < end && this.#body[start] === FIELD.text) {
      this.#cursor.offset = start + 1;
      const stop = this.#proto.enterField(end);
      const textStart = this.#cursor.offset;
      if (stop === end) {
        this.#cursor.offset = stop;
        return { bytes: this.#body, start: textStart, end: stop };
      }
      // More fields follow and may override the string, so the value is read again in full.
      this.#cursor.offset = start;
    }
    return this.#readValue(end, 0);
  }

  /** Reads one attribute into `target`. `depth` counts the arrays and maps that enclose it. */
  #readKeyValue(end: number, target: Map<string, OtlpValue>, depth: number): void {
    this.#builder.valueLimiter.add();
    let key = "";
    let value: OtlpValue = null;
    this.#proto.forEachField(end, (tag, stop) => {
      if (tag === FIELD.key) key = this.#proto.readString(stop);
      else if (tag === FIELD.value) value = this.#readValue(this.#proto.enterField(stop), depth);
      else this.#proto.skip(tag, stop);
    });
    target.set(key, value);
  }

  #readValue(end: number, depth: number): OtlpValue {
    if (depth > MAX_OTLP_DEPTH) {
      throw new BadRequest(`proto: value nested deeper than ${MAX_OTLP_DEPTH}`);
    }
    let value: OtlpValue = null;
    this.#proto.forEachField(end, (tag, stop) => {
      switch (tag) {
        case FIELD.text:
          value = this.#proto.readString(stop);
          break;
        case FIELD.bool:
          value = this.#cursor.uvarint64() !== 0n;
          break;
        case FIELD.int:
          value = BigInt.asIntN(64, this.#cursor.uvarint64());
          break;
        case FIELD.double:
          value = this.#proto.readDouble(stop);
          break;
        case FIELD.array:
          value = this.#readArray(this.#proto.enterField(stop), depth + 1);
          break;
        case FIELD.map:
          value = this.#readMap(this.#proto.enterField(stop), depth + 1);
          break;
        case FIELD.bytes:
          value = this.#proto.readBytes(stop);
          break;
        default:
          this.#proto.skip(tag, stop);
      }
    });
    return value;
  }

  #readArray(end: number, depth: number): OtlpValue[] {
    const items: OtlpValue[] = [];
    this.#proto.forEachField(end, (tag, stop) => {
      if (tag === FIELD.item) {
        this.#builder.valueLimiter.add();
        items.push(this.#readValue(this.#proto.enterField(stop), depth));
      } else this.#proto.skip(tag, stop);
    });
    return items;
  }

  #readMap(end: number, depth: number): OtlpMap {
    const map = new Map<string, OtlpValue>();
    this.#proto.forEachField(end, (tag, stop) => {
      if (tag === FIELD.item) this.#readKeyValue(this.#proto.enterField(stop), map, depth);
      else this.#proto.skip(tag, stop);
    });
    return map;
  }
}
