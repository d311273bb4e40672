/**
 * Reads OpenTelemetry's JSON of logs into streams. It is proto3's JSON: names in camelCase or as in the
 * .proto file, 64-bit numbers as texts or numbers, enums as numbers or names; but ids are hexadecimal.
 */
import type { Steps } from "../../lib/concurrency/steps.ts";
import { JsonScanner } from "./json-scanner.ts";
import { JsonMembers } from "./otlp-json-members.ts";
import { createEmptyRecord, type OtlpRecord } from "./otlp-record.ts";
import type { OtlpStreams } from "./otlp-streams.ts";
import { OTLP_DEPTH_MAX, type OtlpMap, type OtlpValue } from "./otlp-value.ts";

const BRACE = 0x7b;

/**
 * Throws BadRequest with the byte offset and the expected token. The body is modified; lines are
 * copied out of it.
 */
export function otlpJsonSteps(body: Uint8Array, builder: OtlpStreams): Steps {
  return new Reader(body, builder).requests();
}

class Reader {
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
        if (key === "resourceLogs") yield* this.#members.longList(key, () => this.#resourceLogs());
        else this.#json.skip();
      }
    } while (this.#json.peek() === BRACE);
  }

  #resourceLogs(): Steps {
    return this.#members.headThenList({
      head: "resource",
      readHead: () => this.#resource(),
      noHead: () => this.#builder.resource(new Map(), 0),
      list: "scopeLogs",
      item: () => this.#scopeLogs(),
    });
  }

  #scopeLogs(): Steps {
    const none = { name: "", version: "", attributes: new Map(), dropped: 0 };
    return this.#members.headThenList({
      head: "scope",
      readHead: () => this.#scope(),
      noHead: () => this.#builder.scope(none),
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
    const found = { name: "", version: "", dropped: 0 };
    this.#members.object("a scope", (key) => {
      if (key === "name") found.name = this.#members.text("a name");
      else if (key === "version") found.version = this.#members.text("a version");
      else if (key === "attributes") attributes = this.#attributes(0);
      else if (key === "droppedAttributesCount") found.dropped = this.#members.number("a count");
      else return false;
      return true;
    });
    this.#builder.scope({ ...found, attributes });
  }

  #record(): undefined {
    const found = createEmptyRecord();
    this.#members.object("a log record", (key) => {
      switch (key) {
        case "timeUnixNano":
          found.time = this.#members.time();
          return true;
        case "observedTimeUnixNano":
          found.observed = this.#members.time();
          return true;
        case "severityNumber":
          found.severityNumber = this.#members.severity();
          return true;
        case "severityText":
          found.severityText = this.#members.text("a severity");
          return true;
        case "body":
          found.body = this.#body();
          return true;
        case "attributes":
          found.attributes = this.#attributes(0);
          return true;
        case "droppedAttributesCount":
          found.dropped = this.#members.number("a count");
          return true;
        case "flags":
          found.flags = this.#members.number("flags");
          return true;
        case "traceId":
          found.traceId = this.#members.id("a trace id");
          return true;
        case "spanId":
          found.spanId = this.#members.id("a span id");
          return true;
        case "eventName":
          found.eventName = this.#members.text("the name of an event");
          return true;
        default:
          return false;
      }
    });
    this.#builder.record(found);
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
