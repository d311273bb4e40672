/**
 * Decodes an OpenTelemetry (OTLP) logs request in JSON into streams. It follows the proto3 JSON
 * mapping: field names are camelCase or snake_case, 64-bit integers are strings or numbers, and
 * enums are numbers or names. As an exception, trace and span IDs are hexadecimal.
 */
import type { Steps } from "../../lib/concurrency/steps.ts";
import { JsonScanner, OPEN_BRACE } from "./json-scanner.ts";
import { OtlpJsonMemberReader } from "./otlp-json-members.ts";
import { createEmptyRecord, type OtlpRecord } from "./otlp-record.ts";
import type { OtlpStreamsBuilder } from "./otlp-streams.ts";
import { MAX_OTLP_DEPTH, type OtlpMap, type OtlpValue } from "./otlp-value.ts";

/**
 * Decodes the body incrementally into `builder`, which copies the lines. The body is modified.
 * Invalid input throws BadRequest with the byte offset and the expected token.
 */
export function decodeOtlpJsonInSteps(body: Uint8Array, builder: OtlpStreamsBuilder): Steps {
  return new OtlpJsonReader(body, builder).requests();
}

class OtlpJsonReader {
  readonly #json: JsonScanner;
  readonly #members: OtlpJsonMemberReader;
  readonly #builder: OtlpStreamsBuilder;

  constructor(body: Uint8Array, builder: OtlpStreamsBuilder) {
    this.#json = new JsonScanner(body);
    this.#members = new OtlpJsonMemberReader(this.#json);
    this.#builder = builder;
  }

  /** Reads one or more concatenated requests. Like Loki, it ignores other trailing text. */
  *requests(): Steps {
    do {
      for (const key of this.#members.keys("a request")) {
        if (key === "resourceLogs")
          yield* this.#members.readListInSteps(key, () => this.#readResourceLogs());
        else this.#json.skip();
      }
    } while (this.#json.peek() === OPEN_BRACE);
  }

  #readResourceLogs(): Steps {
    return this.#members.readHeaderThenList({
      headerName: "resource",
      readHeader: () => this.#readResource(),
      // A missing resource has no attributes and a dropped-attribute count of 0.
      onMissingHeader: () => this.#builder.beginResource(new Map(), 0),
      listName: "scopeLogs",
      readItem: () => this.#readScopeLogs(),
    });
  }

  #readScopeLogs(): Steps {
    const emptyScope = { name: "", version: "", attributes: new Map(), droppedAttributes: 0 };
    return this.#members.readHeaderThenList({
      headerName: "scope",
      readHeader: () => this.#readScope(),
      onMissingHeader: () => this.#builder.beginScope(emptyScope),
      listName: "logRecords",
      readItem: () => this.#readRecord(),
    });
  }

  #readResource(): void {
    const bytes = this.#json.peekObject();
    if (bytes !== undefined && this.#builder.beginCachedResource("otlp json", bytes)) {
      this.#json.at += bytes.length;
      return;
    }
    let attributes: OtlpMap = new Map();
    let droppedAttributes = 0;
    this.#members.readObject("a resource", (key) => {
      if (key === "attributes") attributes = this.#readAttributes(0);
      else if (key === "droppedAttributesCount")
        droppedAttributes = this.#members.readNumber("a count");
      else return false;
      return true;
    });
    this.#builder.beginResource(attributes, droppedAttributes);
  }

  #readScope(): void {
    let attributes: OtlpMap = new Map();
    const scope = { name: "", version: "", droppedAttributes: 0 };
    this.#members.readObject("a scope", (key) => {
      if (key === "name") scope.name = this.#members.readString("a name");
      else if (key === "version") scope.version = this.#members.readString("a version");
      else if (key === "attributes") attributes = this.#readAttributes(0);
      else if (key === "droppedAttributesCount")
        scope.droppedAttributes = this.#members.readNumber("a count");
      else return false;
      return true;
    });
    this.#builder.beginScope({ ...scope, attributes });
  }

  #readRecord(): undefined {
    const record = createEmptyRecord();
    this.#members.readObject("a log record", (key) => {
      switch (key) {
        case "timeUnixNano":
          record.time = this.#members.readTimestamp();
          return true;
        case "observedTimeUnixNano":
          record.observedTime = this.#members.readTimestamp();
          return true;
        case "severityNumber":
          record.severityNumber = this.#members.readSeverity();
          return true;
        case "severityText":
          record.severityText = this.#members.readString("a severity");
          return true;
        case "body":
          record.body = this.#readBody();
          return true;
        case "attributes":
          record.attributes = this.#readAttributes(0);
          return true;
        case "droppedAttributesCount":
          record.droppedAttributes = this.#members.readNumber("a count");
          return true;
        case "flags":
          record.flags = this.#members.readNumber("flags");
          return true;
        case "traceId":
          record.traceId = this.#members.readHexId("a trace id");
          return true;
        case "spanId":
          record.spanId = this.#members.readHexId("a span id");
          return true;
        case "eventName":
          record.eventName = this.#members.readString("the name of an event");
          return true;
        default:
          return false;
      }
    });
    this.#builder.addRecord(record);
  }

  /** Returns a string body as a byte range, and any other body as a decoded value. */
  #readBody(): OtlpRecord["body"] {
    const json = this.#json;
    let body: OtlpRecord["body"] = null;
    this.#members.readObject("a body", (key) => {
      if (key === "stringValue") {
        json.string("a body");
        body = { bytes: json.bytes, start: json.start, end: json.end };
        return true;
      }
      const value = this.#readAnyValue(key, 0);
      if (value !== undefined) body = value;
      return value !== undefined;
    });
    return body;
  }

  /** Reads a list of key-value pairs. `depth` counts the arrays and maps that enclose it. */
  #readAttributes(depth: number): OtlpMap {
    const attributes = new Map<string, OtlpValue>();
    this.#members.readList("attributes", () => {
      this.#builder.valueLimiter.add();
      let name = "";
      let value: OtlpValue = null;
      this.#members.readObject("an attribute", (key) => {
        if (key === "key") name = this.#members.readString("a key");
        else if (key === "value") value = this.#readValue(depth);
        else return false;
        return true;
      });
      attributes.set(name, value);
    });
    return attributes;
  }

  #readValue(depth: number): OtlpValue {
    if (depth > MAX_OTLP_DEPTH) {
      throw this.#json.unexpected(`a value nested at most ${MAX_OTLP_DEPTH} deep`);
    }
    let value: OtlpValue = null;
    this.#members.readObject("a value", (key) => {
      const found = this.#readAnyValue(key, depth);
      if (found !== undefined) value = found;
      return found !== undefined;
    });
    return value;
  }

  /** Reads a member of `AnyValue`. Returns undefined, without reading, for any other key. */
  #readAnyValue(key: string, depth: number): OtlpValue | undefined {
    switch (key) {
      case "stringValue":
        return this.#members.readString("a text");
      case "boolValue":
        return this.#json.scalar("true or false") === "true";
      case "intValue":
        return this.#members.readInteger();
      case "doubleValue":
        return this.#members.readNumber("a number");
      case "bytesValue":
        return this.#members.readBase64();
      case "arrayValue": {
        const items: OtlpValue[] = [];
        this.#readValuesMember("an array", () =>
          this.#members.readList("the values", () => {
            this.#builder.valueLimiter.add();
            items.push(this.#readValue(depth + 1));
          }),
        );
        return items;
      }
      case "kvlistValue": {
        let map: OtlpMap = new Map();
        this.#readValuesMember("a map", () => {
          map = this.#readAttributes(depth + 1);
        });
        return map;
      }
      default:
        return undefined;
    }
  }

  /** Calls `read` for the list inside `{"values": […]}`, the wrapper of both arrays and maps. */
  #readValuesMember(what: string, read: () => void): void {
    this.#members.readObject(what, (key) => {
      if (key !== "values") return false;
      read();
      return true;
    });
  }
}
