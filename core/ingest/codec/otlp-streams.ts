/**
 * Builds Loki streams from an OpenTelemetry push. A decoder passes in each resource, then each of
 * its scopes, then that scope's records. The tenant's rules turn attributes into labels or
 * metadata, and all records become one batch. If an attribute name occurs at several levels,
 * the scope overrides the resource, which overrides the record, as in Loki's query results.
 */

import { ByteWriter } from "../../lib/bytes/writer.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { type ParsedLabels, SERVICE_NAME } from "../../model/labels.ts";
import { BatchStream, type LabelMemo } from "../../model/push.ts";
import { pickRows } from "../../storage/chunk/sort.ts";
import {
  type ResourceEntry,
  type ResourceFormat,
  sharedLabelCache,
  toResourceKey,
} from "./label-cache.ts";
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
import { MAX_STREAMS, RowsBuilder, tooMany } from "./rows-builder.ts";
import { UNKNOWN_SERVICE, withServiceName } from "./service-name.ts";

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
const INITIAL_ROWS = 128;

type Pair = readonly [name: string, value: string];

interface StreamIdentity extends ParsedLabels {
  /** Resources with and without `service.name` stay apart, because discovery treats them differently. */
  readonly key: string;
  /** Whether the resource has that attribute, even if the rules drop it or make it metadata. */
  readonly hasServiceName: boolean;
  /** The labels with their service name, and the names among which it was searched. */
  named: (ParsedLabels & LabelMemo & { readonly names: readonly string[] }) | undefined;
}

/** What the tenant's rules make of a resource. Later pushes find it by the resource's bytes. */
interface Resource extends ResourceEntry {
  readonly rules: OtlpRules;
  readonly labels: ReadonlyMap<string, string>;
  /** Keyed by normalized name, since thousands of names may normalize to one. */
  readonly metadata: ReadonlyMap<string, string>;
  readonly hasServiceName: boolean;
  /** What reading it adds toward the limits of a push. */
  readonly usage: Usage;
  /** The stream of its records that have no labels of their own. */
  stream: StreamIdentity | undefined;
}

interface Usage {
  readonly values: number;
  readonly printedChars: number;
  readonly nestedNameChars: number;
}

interface PendingStream {
  readonly identity: StreamIdentity;
  rows: number;
  /** Used by `take`: where its next row goes in the batch. */
  nextRow: number;
}

/** The memory of a cached resource's objects, and of each of its attributes besides the text. */
const RESOURCE_BYTES = 800;
const ATTRIBUTE_BYTES = 160;
const NO_PAIRS: ReadonlyMap<string, string> = new Map();

export class OtlpStreamsBuilder {
  readonly valueLimiter = new ValueLimiter();
  readonly #labelSizeLimiter = new LabelSizeLimiter();
  #printedChars = 0;
  readonly #rules: OtlpRules;
  readonly #cachesResources: boolean;
  /** The timestamp for records that have none. */
  readonly #now: TimestampHalves;
  /** The lines of all streams. */
  readonly #text = new ByteWriter(1 << 14);
  readonly #streams = new Map<string, PendingStream>();
  readonly #rows = new RowsBuilder(INITIAL_ROWS);
  readonly #streamOfRow: PendingStream[] = [];
  #resource: Resource | undefined;
  /** Set while a resource that is not in the cache is being read. */
  #uncached:
    | { readonly key: string; readonly format: ResourceFormat; readonly before: Usage }
    | undefined;
  #scopeMetadata = NO_PAIRS;
  /** Resource and scope metadata, merged at the first record. */
  #sharedMetadata: ReadonlyMap<string, string> | undefined;
  /** This resource's stream for records without labels, and those for the labels of others. */
  #resourceStream: PendingStream | undefined;
  readonly #streamsByRecordLabels = new Map<string, PendingStream>();
  /** The current record's metadata. */
  readonly #metadata = new Map<string, string>();
  readonly #recordLabels = new Map<string, string>();
  #records = 0;
  #resourcesAndScopes = 0;
  #nestedNameChars = 0;

  constructor(rules: OtlpRules, now: bigint, { cachesResources = true } = {}) {
    this.#rules = rules;
    this.#cachesResources = cachesResources;
    const [low, high] = new Uint32Array(BigInt64Array.of(now).buffer);
    this.#now = [low!, high!];
  }

  /**
   * Begins the resource with these bytes if it is in the cache. If this returns false, the decoder
   * must read it and call `beginResource`.
   */
  beginCachedResource(format: ResourceFormat, bytes: Uint8Array): boolean {
    const key = this.#cachesResources ? toResourceKey(bytes) : undefined;
    if (key === undefined) return false;
    const cached = sharedLabelCache.findResource(format, key) as Resource | undefined;
    if (cached?.rules !== this.#rules) {
      this.#uncached = { key, format, before: this.#getUsage() };
      return false;
    }
    this.valueLimiter.addCached(cached.usage.values);
    this.#countChars(cached.usage.printedChars, cached.usage.nestedNameChars);
    this.#beginResourceOrScope();
    this.#useResource(cached);
    return true;
  }

  beginResource(attributes: OtlpMap, droppedAttributes: number): void {
    this.#beginResourceOrScope();
    const labels = new Map<string, string>();
    const metadata = new Map(
      pairUnlessZero("resource_dropped_attributes_count", droppedAttributes),
    );
    this.#addAttributes(attributes, this.#rules.resource, { labels, metadata });
    const service = attributes.get("service.name");
    const after = this.#getUsage();
    const { key = "", format, before = after } = this.#uncached ?? {};
    const usage = {
      values: after.values - before.values,
      printedChars: after.printedChars - before.printedChars,
      nestedNameChars: after.nestedNameChars - before.nestedNameChars,
    };
    // Besides the key, a text may be in a map, and in three forms of the stream's labels.
    let bytes = RESOURCE_BYTES + key.length;
    for (const [name, text] of labels) bytes += ATTRIBUTE_BYTES + 4 * (name.length + text.length);
    for (const [name, text] of metadata) bytes += ATTRIBUTE_BYTES + name.length + text.length;
    const resource: Resource = {
      rules: this.#rules,
      format,
      labels,
      metadata,
      hasServiceName: service !== undefined && service !== null && service !== "",
      usage,
      stream: undefined,
      bytes,
      wasUsed: true,
    };
    if (format !== undefined) sharedLabelCache.addResource(key, resource);
    this.#uncached = undefined;
    this.#useResource(resource);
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
    if (labels.size > 0) labels.clear();
    if (metadata.size > 0) metadata.clear();
    this.#addAttributes(record.attributes, this.#rules.log, { labels, metadata });
    addFieldsAsMetadata(record, metadata);
    const { severityText } = record;
    if (this.#rules.severityTextAsLabel && severityText !== "") {
      labels.set("severity_text", severityText);
    }
    const stream = this.#findStream(labels);
    stream.rows++;
    this.#streamOfRow.push(stream);
    const rows = this.#rows;
    this.#addRowMetadata(rows);

    const start = this.#text.size;
    this.#appendLine(record.body);
    const { time, observedTime } = record;
    const fallback = isTimeSet(observedTime) ? observedTime : this.#now;
    const timestamp = isTimeSet(time) ? time : fallback;
    rows.addWithTimeHalves(timestamp[0], timestamp[1], start, this.#text.size);
  }

  /**
   * Returns the finished streams. Call it after the last record. A stream without `service.name` gets
   * the first of these labels as its service name.
   */
  take(serviceLabels: readonly string[] = []): BatchStream[] {
    const streams = [...this.#streams.values()];
    let first = 0;
    for (const stream of streams) {
      stream.nextRow = first;
      first += stream.rows;
    }
    const order = new Uint32Array(first);
    let isGrouped = true;
    for (let row = 0; row < order.length; row++) {
      const target = this.#streamOfRow[row]!.nextRow++;
      order[target] = row;
      isGrouped &&= target === row;
    }
    const block = this.#rows.take(this.#text.view());
    const batch = isGrouped ? block : pickRows(block, order);
    return streams.map(({ identity, rows, nextRow: end }) => {
      const named = nameStream(identity, serviceLabels);
      return new BatchStream({ batch, first: end - rows, end }, named.labels, named.text, named);
    });
  }

  #useResource(resource: Resource): void {
    this.#resource = resource;
    this.#resourceStream = undefined;
    if (this.#streamsByRecordLabels.size > 0) this.#streamsByRecordLabels.clear();
    this.#scopeMetadata = NO_PAIRS;
  }

  #getUsage(): Usage {
    const { values } = this.valueLimiter;
    return { values, printedChars: this.#printedChars, nestedNameChars: this.#nestedNameChars };
  }

  #countChars(printed: number, nestedNames: number): void {
    this.#printedChars += printed;
    this.#nestedNameChars += nestedNames;
    if (this.#printedChars > MAX_PRINTED_CHARS)
      throw tooMany("characters of arrays and maps", MAX_PRINTED_CHARS);
    if (this.#nestedNameChars > MAX_NESTED_NAME_CHARS)
      throw tooMany("characters of names of nested attributes", MAX_NESTED_NAME_CHARS);
  }

  #addRowMetadata(rows: RowsBuilder): void {
    const recordMetadata = this.#metadata;
    const { metadata } = this.#resource!;
    const shared = (this.#sharedMetadata ??=
      this.#scopeMetadata.size === 0 ? metadata : new Map([...metadata, ...this.#scopeMetadata]));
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
      if (key !== name) this.#countChars(0, key.length);
      if (text === "") return;
      target.set(this.#rows.normalizeName(key), text);
    });
  }

  #print(value: OtlpValue): string {
    const text = printOtlpValue(value);
    if (typeof value === "object") this.#countChars(text.length, 0);
    return text;
  }

  #appendLine(body: OtlpRecord["body"]): void {
    // A body with `start` is a byte range, which is copied without decoding.
    if (typeof body === "object" && body !== null && "start" in body) {
      this.#text.slice(body.bytes, body.start, body.end);
    } else this.#text.text(this.#print(body));
  }

  #findStream(recordLabels: ReadonlyMap<string, string>): PendingStream {
    const resource = this.#resource!;
    if (recordLabels.size === 0) {
      resource.stream ??= identifyStream(resource, recordLabels);
      this.#resourceStream ??= this.#getOrCreateStream(resource.stream);
      return this.#resourceStream;
    }
    checkLabelMapSize(recordLabels);
    return this.#streamsByRecordLabels.getOrInsertComputed(JSON.stringify([...recordLabels]), () =>
      this.#getOrCreateStream(identifyStream(resource, recordLabels)),
    );
  }

  #getOrCreateStream(identity: StreamIdentity): PendingStream {
    let stream = this.#streams.get(identity.key);
    if (stream === undefined) {
      if (this.#streams.size === MAX_STREAMS) throw tooMany("streams", MAX_STREAMS);
      this.#labelSizeLimiter.add(identity.text);
      stream = { identity, rows: 0, nextRow: 0 };
      this.#streams.set(identity.key, stream);
    }
    return stream;
  }
}

function identifyStream(
  { labels: resourceLabels, metadata, hasServiceName }: Resource,
  recordLabels: ReadonlyMap<string, string>,
): StreamIdentity {
  const pairs = new Map([...resourceLabels, ...recordLabels]);
  // A stream needs a label, and this is Loki 3's fallback.
  if (pairs.size === 0) pairs.set(SERVICE_NAME, metadata.get(SERVICE_NAME) ?? UNKNOWN_SERVICE);
  checkLabelMapSize(pairs);
  const labels = createLabels(pairs);
  const text = printLabels(labels);
  return { labels, text, key: `${hasServiceName} ${text}`, hasServiceName, named: undefined };
}

function nameStream(identity: StreamIdentity, names: readonly string[]) {
  if (identity.named?.names === names) return identity.named;
  const { labels, text } = identity.hasServiceName ? identity : withServiceName(identity, names);
  const memo = { validUnder: undefined, level: undefined, levelFields: undefined };
  identity.named = { labels, text, names, ...memo };
  return identity.named;
}

function pairUnlessEmpty(name: string, text: string): Pair[] {
  return text === "" ? [] : [[name, text]];
}

function pairUnlessZero(name: string, count: number): Pair[] {
  return count === 0 ? [] : [[name, String(count)]];
}
