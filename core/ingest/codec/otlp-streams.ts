/**
 * Builds Loki streams from an OpenTelemetry push. A decoder passes in each resource, then each of
 * its scopes, then that scope's records. The tenant's rules turn attributes into labels or
 * metadata, and lines are copied into one buffer. If an attribute name occurs at several levels,
 * the scope overrides the resource, which overrides the record, as in Loki's query results.
 */

import { ByteWriter } from "../../lib/bytes/writer.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import { type Labels, SERVICE_NAME } from "../../model/labels.ts";
import {
  addFieldsAsMetadata,
  isTimeSet,
  type OtlpRecord,
  type TimestampHalves,
} from "./otlp-record.ts";
import type { AttributeRules, OtlpRules } from "./otlp-rules.ts";
import {
  flattenOtlp,
  type OtlpMap,
  type OtlpValue,
  printOtlpValue,
  ValueLimiter,
} from "./otlp-value.ts";
import { checkLabelMapSize, LabelSizeLimiter } from "./raw-stream.ts";
import { MAX_STREAMS, PushMetadata, RowsBuilder, tooMany } from "./rows-builder.ts";
import { UNKNOWN_SERVICE } from "./service-name.ts";

/** One stream of a push in OTLP. */
export interface OtlpStream {
  readonly labels: Labels;
  readonly labelText: string;
  readonly rows: Block;
  /**
   * Whether the resource has a `service.name` attribute, even if the rules drop it or make it
   * metadata.
   */
  readonly hasServiceName: boolean;
}

export interface OtlpScope {
  readonly name: string;
  readonly version: string;
  readonly attributes: OtlpMap;
  /** The number of attributes that the sender dropped. */
  readonly droppedAttributes: number;
}

/**
 * Limits on the records, and on the resources plus scopes, in one push. Even a small body can
 * contain a huge number of empty ones.
 */
export const MAX_RECORDS = 500_000;
export const MAX_RESOURCES_AND_SCOPES = 500_000;
/** The limit on the total length of flattened names, each of which repeats its parents' names. */
const MAX_NESTED_NAME_CHARS = 1 << 26;
/** The limit on the total length of the JSON that arrays and maps are formatted as. */
const MAX_PRINTED_CHARS = 1 << 25;
const INITIAL_ROWS = 16;

type Pair = readonly [name: string, value: string];

interface PendingStream {
  readonly labels: Labels;
  readonly labelText: string;
  readonly hasServiceName: boolean;
  readonly rows: RowsBuilder;
}

export class OtlpStreamsBuilder {
  readonly valueLimiter = new ValueLimiter();
  readonly #labelSizeLimiter = new LabelSizeLimiter();
  readonly #pushMetadata = new PushMetadata();
  #printedChars = 0;
  readonly #rules: OtlpRules;
  /** The timestamp for records that have none. */
  readonly #now: TimestampHalves;
  /** The lines of all streams. */
  readonly #text = new ByteWriter(1 << 14);
  readonly #streams = new Map<string, PendingStream>();
  #resourceLabels: Pair[] = [];
  /** Keyed by normalized name, since thousands of names may normalize to one. */
  #resourceMetadata: ReadonlyMap<string, string> = new Map();
  #scopeMetadata: ReadonlyMap<string, string> = new Map();
  /** Resource and scope metadata, merged at the first record. */
  #sharedMetadata: ReadonlyMap<string, string> | undefined;
  #hasServiceName = false;
  /** This resource's streams, keyed by record-level labels ("" for none). */
  #streamsByRecordLabels = new Map<string, PendingStream>();
  /** The current record's metadata. */
  readonly #metadata = new Map<string, string>();
  readonly #recordLabels = new Map<string, string>();
  #records = 0;
  #resourcesAndScopes = 0;
  #nestedNameChars = 0;

  constructor(rules: OtlpRules, now: bigint) {
    this.#rules = rules;
    const [low, high] = new Uint32Array(BigInt64Array.of(now).buffer);
    this.#now = [low!, high!];
  }

  beginResource(attributes: OtlpMap, droppedAttributes: number): void {
    this.#beginResourceOrScope();
    const { resource } = this.#rules;
    const labels = new Map<string, string>();
    const metadata = new Map(
      pairUnlessZero("resource_dropped_attributes_count", droppedAttributes),
    );
    this.#resourceMetadata = metadata;
    this.#streamsByRecordLabels = new Map();
    this.#scopeMetadata = new Map();
    this.#addAttributes(attributes, resource, { labels, metadata });
    this.#resourceLabels = [...labels];
    const service = attributes.get("service.name");
    this.#hasServiceName = service !== undefined && service !== null && service !== "";
  }

  beginScope({ name, version, attributes, droppedAttributes }: OtlpScope): void {
    this.#beginResourceOrScope();
    const target = new Map([
      ...pairUnlessEmpty("scope_name", name),
      ...pairUnlessEmpty("scope_version", version),
      ...pairUnlessZero("scope_dropped_attributes_count", droppedAttributes),
    ]);
    // Scope attributes never become labels, so both targets are the metadata map.
    this.#addAttributes(attributes, this.#rules.scope, { labels: target, metadata: target });
    this.#scopeMetadata = target;
  }

  addRecord(record: OtlpRecord): void {
    if (this.#records++ === MAX_RECORDS) throw tooMany("records", MAX_RECORDS);
    const labels = this.#recordLabels;
    const metadata = this.#metadata;
    labels.clear();
    metadata.clear();
    this.#addAttributes(record.attributes, this.#rules.log, { labels, metadata });
    addFieldsAsMetadata(record, metadata);
    const { severityText } = record;
    if (this.#rules.severityTextAsLabel && severityText !== "") {
      labels.set("severity_text", severityText);
    }
    const { rows } = this.#getOrCreateStream(labels);
    this.#addRowMetadata(rows);

    const start = this.#text.size;
    this.#appendLine(record.body);
    const { time, observedTime } = record;
    const fallback = isTimeSet(observedTime) ? observedTime : this.#now;
    const timestamp = isTimeSet(time) ? time : fallback;
    rows.addWithTimeHalves(timestamp[0], timestamp[1], start, this.#text.size);
  }

  /** Returns the finished streams. Call it after the last record. */
  take(): OtlpStream[] {
    const text = this.#text.view();
    return [...this.#streams.values()].map(({ rows, ...stream }) => ({
      ...stream,
      rows: rows.take(text),
    }));
  }

  #addRowMetadata(rows: RowsBuilder): void {
    const recordMetadata = this.#metadata;
    const shared = (this.#sharedMetadata ??= new Map([
      ...this.#resourceMetadata,
      ...this.#scopeMetadata,
    ]));
    // This becomes true if the resource or scope overrides one of the record's names. The shared
    // pairs must then be added one by one, to avoid repeating that name.
    let isShadowed = false;
    for (const name of recordMetadata.keys()) {
      const sharedValue = shared.get(name);
      isShadowed ||= sharedValue !== undefined;
      rows.addPair(name, sharedValue ?? recordMetadata.get(name)!);
    }
    if (!isShadowed) rows.addSharedPairs(shared);
    else for (const [name, text] of shared) if (!recordMetadata.has(name)) rows.addPair(name, text);
  }

  #beginResourceOrScope(): void {
    this.#sharedMetadata = undefined;
    if (this.#resourcesAndScopes++ === MAX_RESOURCES_AND_SCOPES)
      throw tooMany("resources and scopes", MAX_RESOURCES_AND_SCOPES);
  }

  #addAttributes(
    attributes: OtlpMap,
    rules: AttributeRules,
    { labels, metadata }: { labels: Map<string, string>; metadata: Map<string, string> },
  ): void {
    this.valueLimiter.resetRecordCount();
    for (const [name, value] of attributes) {
      const action = rules.actionFor(name);
      if (action === "drop") continue;
      this.#flatten(name, value, action === "index_label" ? labels : metadata);
    }
  }

  /** Skips empty values, so that they do not hide the same name at another level. */
  #flatten(name: string, value: OtlpValue, target: Map<string, string>): void {
    flattenOtlp(name, value, (key, inner) => {
      const text = this.#print(inner);
      // The key differs from the name only for the members of a map.
      if (key !== name) this.#nestedNameChars += key.length;
      if (this.#nestedNameChars > MAX_NESTED_NAME_CHARS) {
        throw tooMany("characters of names of nested attributes", MAX_NESTED_NAME_CHARS);
      }
      if (text === "") return;
      target.set(this.#pushMetadata.normalizeName(key), text);
    });
  }

  #print(value: OtlpValue): string {
    const text = printOtlpValue(value);
    if (typeof value === "object") this.#printedChars += text.length;
    if (this.#printedChars > MAX_PRINTED_CHARS)
      throw tooMany("characters of arrays and maps", MAX_PRINTED_CHARS);
    return text;
  }

  #appendLine(body: OtlpRecord["body"]): void {
    // A body with `start` is a byte range, which is copied without decoding.
    if (typeof body === "object" && body !== null && "start" in body) {
      this.#text.slice(body.bytes, body.start, body.end);
    } else this.#text.text(this.#print(body));
  }

  #getOrCreateStream(recordLabels: ReadonlyMap<string, string>): PendingStream {
    if (recordLabels.size > 0) checkLabelMapSize(recordLabels);
    const key = recordLabels.size === 0 ? "" : JSON.stringify([...recordLabels]);
    const cached = this.#streamsByRecordLabels.get(key);
    if (cached !== undefined) return cached;
    const pairs = new Map([...this.#resourceLabels, ...recordLabels]);
    // A stream needs a label, and this is Loki 3's fallback.
    if (pairs.size === 0) {
      pairs.set(SERVICE_NAME, this.#resourceMetadata.get(SERVICE_NAME) ?? UNKNOWN_SERVICE);
    }
    checkLabelMapSize(pairs);
    const labels = createLabels(pairs);
    const labelText = printLabels(labels);
    const hasServiceName = this.#hasServiceName;
    // Keep resources with and without `service.name` in separate streams, even if their labels are
    // equal, because service name discovery treats them differently.
    const streamKey = `${hasServiceName} ${labelText}`;
    let stream = this.#streams.get(streamKey);
    if (stream === undefined) {
      if (this.#streams.size === MAX_STREAMS) throw tooMany("streams", MAX_STREAMS);
      this.#labelSizeLimiter.add(labelText);
      stream = {
        labels,
        labelText,
        hasServiceName,
        rows: new RowsBuilder(INITIAL_ROWS, this.#pushMetadata),
      };
      this.#streams.set(streamKey, stream);
    }
    this.#streamsByRecordLabels.set(key, stream);
    return stream;
  }
}

function pairUnlessEmpty(name: string, text: string): Pair[] {
  return text === "" ? [] : [[name, text]];
}

function pairUnlessZero(name: string, count: number): Pair[] {
  return count === 0 ? [] : [[name, String(count)]];
}
