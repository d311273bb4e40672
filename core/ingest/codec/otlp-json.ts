/**
 * Decodes an OpenTelemetry (OTLP) logs request in JSON into streams. It follows the proto3 JSON
 * mapping: field names are camelCase or snake_case, 64-bit integers are strings or numbers, and
 * enums are numbers or names. As an exception, trace and span IDs are hexadecimal.
 */
import type { Steps } from "../../lib/concurrency/steps.ts";
import { JsonScanner } from "./json-scanner.ts";
import { JsonMembers } from "./otlp-json-members.ts";
import { createEmptyRecord, type OtlpRecord } from "./otlp-record.ts";
import type { OtlpStreams } from "./otlp-streams.ts";
import { OTLP_DEPTH_MAX, type OtlpMap, type OtlpValue } from "./otlp-value.ts";

const BRACE = 0x7b;

/**
 * Decodes the body incrementally into `builder`, which copies the lines. The body is modified.
 * Invalid input throws BadRequest with the byte offset and the expected token.
 */
export function otlpJsonSteps(body: Uint8Array, builder: OtlpStreams): Steps {
  return new OtlpJsonReader(body, builder).requests();
}

class OtlpJsonReader {
  readonly #json: JsonScanner;
  readonly #members: JsonMembers;
  readonly #builder: OtlpStreams;

  constructor(body: Uint8Array, builder: OtlpStreams) {
    this.#json = new JsonScanner(body);
    this.#members = new JsonMembers(this.#json);
    this.#builder = builder;
  }

  /** Reads one or more concatenated requests. Like Loki, it ignores other trailing text. */
  *requests(): Steps {
    do {
      for (const key of this.#members.keys("a request")) {
        if (key === "resourceLogs")
          yield* this.#members.listInSteps(key, () => this.#resourceLogs());
        else this.#json.skip();
      }
    } while (this.#json.peek() === BRACE);
  }

  #resourceLogs(): Steps {
    return this.#members.headThenList({
      head: "resource",
      readHead: () => this.#resource(),
      onMissingHead: () => this.#builder.resource(new Map(), 0),
      list: "scopeLogs",
      item: () => this.#scopeLogs(),
    });
  }

  #scopeLogs(): Steps {
    const emptyScope = { name: "", version: "", attributes: new Map(), dropped: 0 };
    return this.#members.headThenList({
      head: "scope",
      readHead: () => this.#scope(),
      onMissingHead: () => this.#builder.scope(emptyScope),
      list: "logRecords",
      item: () => this.#record(),
    });
  }

  #resource(): void {
    let attributes: OtlpMap = new Map();
    let dropped = 0;
    this.#members.object("a resource", (key) => {
      if (key === "attributes") attributes = this.#attributes(0);
      else if (key === "droppedAttributesCount") dropped = this.#members.number("a count");
      else return false;
      return true;
    });
    this.#builder.resource(attributes, dropped);
  }

  #scope(): void {
    let attributes: OtlpMap = new Map();
    const scope = { name: "", version: "", dropped: 0 };
    this.#members.object("a scope", (key) => {
      if (key === "name") scope.name = this.#members.text("a name");
      else if (key === "version") scope.version = this.#members.text("a version");
      else if (key === "attributes") attributes = this.#attributes(0);
      else if (key === "droppedAttributesCount") scope.dropped = this.#members.number("a count");
      else return false;
      return true;
    });
    this.#builder.scope({ ...scope, attributes });
  }

  #record(): undefined {
    const record = createEmptyRecord();
    this.#members.object("a log record", (key) => {
      switch (key) {
        case "timeUnixNano":
          record.time = this.#members.time();
          return true;
        case "observedTimeUnixNano":
          record.observed = this.#members.time();
          return true;
        case "severityNumber":
          record.severityNumber = this.#members.severity();
          return true;
        case "severityText":
          record.severityText = this.#members.text("a severity");
          return true;
        case "body":
          record.body = this.#body();
          return true;
        case "attributes":
          record.attributes = this.#attributes(0);
          return true;
        case "droppedAttributesCount":
          record.dropped = this.#members.number("a count");
          return true;
        case "flags":
          record.flags = this.#members.number("flags");
          return true;
        case "traceId":
          record.traceId = this.#members.id("a trace id");
          return true;
        case "spanId":
          record.spanId = this.#members.id("a span id");
          return true;
        case "eventName":
          record.eventName = this.#members.text("the name of an event");
          return true;
        default:
          return false;
      }
    });
    this.#builder.record(record);
  }

  /** Returns a string body as a byte range, and any other body as a decoded value. */
  #body(): OtlpRecord["body"] {
    const json = this.#json;
    let body: OtlpRecord["body"] = null;
    this.#members.object("a body", (key) => {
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

  #attributes(depth: number): OtlpMap {
    const attributes = new Map<string, OtlpValue>();
    this.#members.list("attributes", () => {
      this.#builder.values.add();
      let name = "";
      let value: OtlpValue = null;
      this.#members.object("an attribute", (key) => {
        if (key === "key") name = this.#members.text("a key");
        else if (key === "value") value = this.#value(depth);
        else return false;
        return true;
      });
      attributes.set(name, value);
    });
    return attributes;
  }

  #value(depth: number): OtlpValue {
    if (depth > OTLP_DEPTH_MAX) {
      throw this.#json.unexpected(`a value nested at most ${OTLP_DEPTH_MAX} deep`);
    }
    let value: OtlpValue = null;
    this.#members.object("a value", (key) => {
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
        return this.#members.text("a text");
      case "boolValue":
        return this.#json.scalar("true or false") === "true";
      case "intValue":
        return this.#members.integer();
      case "doubleValue":
        return this.#members.number("a number");
      case "bytesValue":
        return this.#members.bytes();
      case "arrayValue": {
        const items: OtlpValue[] = [];
        this.#values("an array", () =>
          this.#members.list("the values", () => {
            this.#builder.values.add();
            items.push(this.#value(depth + 1));
          }),
        );
        return items;
      }
      case "kvlistValue": {
        let map: OtlpMap = new Map();
        this.#values("a map", () => {
          map = this.#attributes(depth + 1);
        });
        return map;
      }
      default:
        return undefined;
    }
  }

  #values(what: string, read: () => void): void {
    this.#members.object(what, (key) => {
      if (key !== "values") return false;
      read();
      return true;
    });
  }
}
