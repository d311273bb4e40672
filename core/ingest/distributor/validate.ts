/**
 * Validates a push against its tenant's limits. The result has the valid entries, and an error for
 * the rest.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { StepCounter, type Steps } from "../../lib/concurrency/steps.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import { DISCARD_REASONS } from "../../model/discard-reasons.ts";
import { BadRequest, withSettingName } from "../../model/errors.ts";
import { type Labels, SERVICE_NAME } from "../../model/labels.ts";
import type { Limits } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import { countLineBytes, countRows, type RowRange, rangeOf } from "../../model/row-range.ts";
import type { Tenant } from "../../model/tenant.ts";
import { NS_PER_MS, nsToMs } from "../../model/time.ts";
import type { Meter } from "../../ports/meter.ts";
import { sameLine } from "../../storage/chunk/deduplicate.ts";
import { metadataBytes } from "../../storage/chunk/metadata-bytes.ts";
import { compactSymbols, pickRows } from "../../storage/chunk/sort.ts";
import { type EntryLimits, MAX_PLAIN_BYTES } from "../codec/push-kernel.ts";
import { Policies } from "./policies.ts";
import { countDiscarded, countMetadataBytes } from "./received-metrics.ts";
import {
  duplicateName,
  lineTooLong,
  MISSING_LABELS,
  metadataDisallowed,
  metadataTooLarge,
  metadataTooMany,
  missingEnforced,
  nameTooLong,
  policyBlocked,
  type Reason,
  type Rejection,
  tooManyNames,
  tooNew,
  tooOld,
  valueTooLong,
} from "./rejections.ts";

export interface ValidationResult {
  readonly streams: readonly PushStream[];
  /** The lines in `streams`, and the bytes that count against the rate limit. */
  readonly lines: number;
  readonly bytes: number;
  /** The error to return once `streams` are stored. */
  readonly rejection: BadRequest | undefined;
  /** The number of lines that the error covers. */
  readonly rejectedLines: number;
}

export interface ValidationContext {
  readonly tenant: Tenant;
  readonly limits: Limits;
  readonly now: bigint;
  readonly meter: Meter;
}

export function* validate(
  pushed: readonly PushStream[],
  context: ValidationContext,
): Steps<ValidationResult> {
  const validation = new Validation(context);
  const streams: PushStream[] = [];
  let lines = 0;
  let bytes = 0;
  const counter = new StepCounter();
  for (const stream of pushed) {
    const rows = countRows(stream);
    const valid = rows === 0 ? undefined : validation.validateStream(stream);
    if (valid !== undefined) {
      streams.push(valid);
      lines += countRows(valid);
      bytes += countLineBytes(valid) + countMetadataBytes(valid);
    }
    if (counter.endsStep(rows) || valid !== stream) yield;
  }
  validation.recordMetrics(context.tenant, context.meter);
  const { rejectedLines } = validation;
  return { streams, lines, bytes, rejection: validation.rejection(), rejectedLines };
}

class Validation {
  rejectedLines = 0;
  readonly #errors = new GroupedErrors();
  /** The HTTP statuses of the rejections. */
  readonly #statuses = new Set<number>();
  readonly #context: ValidationContext;
  readonly #entryValidator: EntryValidator;
  readonly #discarded = new Map<Reason, { lines: number; bytes: number }>();
  #truncated = { lines: 0, bytes: 0 };

  constructor(context: ValidationContext) {
    this.#context = context;
    this.#entryValidator = new EntryValidator(context.limits, context.now);
  }

  /** Returns the stream with its valid rows, or undefined if there are none. */
  validateStream(stream: PushStream): PushStream | undefined {
    const { limits } = this.#context;
    if (limits.maxLineSizeTruncate && limits.maxLineSize > 0)
      this.#truncate(rangeOf(stream), limits);
    const rejection = validateStreamLabels(stream, this.#context);
    if (rejection !== undefined) {
      this.#discard(rejection, countRows(stream), countLineBytes(stream));
      return undefined;
    }
    const kept = this.#filterEntries(stream);
    if (kept !== undefined && limits.incrementDuplicateTimestamp)
      incrementDuplicateTimestamps(rangeOf(kept));
    return kept;
  }

  /** Combines all rejections into one error. */
  rejection(): BadRequest | undefined {
    const text = this.#errors.print();
    if (text === undefined) return undefined;
    const [status] = this.#statuses;
    return new BadRequest(text, this.#statuses.size === 1 ? { status: status! } : {});
  }

  /** Records the metrics of discarded and truncated lines. */
  recordMetrics(tenant: Tenant, meter: Meter): void {
    for (const [reason, size] of this.#discarded) countDiscarded(meter, tenant, reason, size);
    if (this.#truncated.lines === 0) return;
    // Loki reports the tenant in a label named `truncated` for these metrics.
    const labels = { reason: "line_too_long", truncated: tenant };
    meter.count("loki_mutated_samples_total", this.#truncated.lines, labels);
    meter.count("loki_mutated_bytes_total", this.#truncated.bytes, labels);
  }

  #filterEntries(stream: PushStream): PushStream | undefined {
    const { batch: block, first, end } = rangeOf(stream);
    const { labelText } = stream;
    const timeHalves = getViews(block).lanes;
    // The indexes of the valid rows. The list is created only when a row is rejected.
    let kept: number[] | undefined;
    for (let row = first; row < end; row++) {
      const rejection = this.#entryValidator.validate(labelText, block, timeHalves, row);
      if (rejection === undefined) {
        kept?.push(row);
        continue;
      }
      kept ??= Array.from({ length: row - first }, (_, index) => first + index);
      this.#discard(rejection, 1, block.ends[row]! - block.starts[row]!);
    }
    if (kept === undefined) return stream;
    return kept.length === 0 ? undefined : { ...stream, rows: selectRows(block, kept) };
  }

  #discard({ reason, text, status = 400 }: Rejection, lines: number, bytes: number): void {
    // A block with status 200 drops lines without telling the client.
    if (status !== 200) {
      const setting = DISCARD_REASONS[reason]?.setting;
      this.#errors.add(setting === undefined ? text : withSettingName(text, setting));
      this.rejectedLines += lines;
      this.#statuses.add(status);
    }
    const sum = this.#discarded.get(reason) ?? { lines: 0, bytes: 0 };
    this.#discarded.set(reason, { lines: sum.lines + lines, bytes: sum.bytes + bytes });
  }

  #truncate(range: RowRange, limits: Limits): void {
    const cut = truncateLines(range, limits.maxLineSize, limits.maxLineSizeTruncateIdentifier);
    this.#truncated.lines += cut.lines;
    this.#truncated.bytes += cut.bytes;
  }
}

// Validates the labels and the policy of a pushed stream.

/** Returns why the whole stream is rejected, or undefined if it is valid. */
export function validateStreamLabels(
  { labels, labelText, memo }: Omit<PushStream, "rows">,
  context: ValidationContext,
): Rejection | undefined {
  if (memo?.validUnder === context.limits) return undefined;
  const rejection = validateLabels(labels, labelText, context);
  if (rejection === undefined && memo !== undefined) memo.validUnder = context.limits;
  return rejection;
}

function validateLabels(
  labels: Labels,
  text: string,
  { limits, tenant, now }: ValidationContext,
): Rejection | undefined {
  if (labels.length === 0) return MISSING_LABELS;
  const maxNames = limits.maxLabelNamesPerSeries;
  if (maxNames > 0 && labels.length > maxNames) {
    const count = countNames(labels, limits);
    if (count > maxNames) return tooManyNames(text, count, maxNames);
  }
  let previousName: string | undefined;
  for (const [name, value] of labels) {
    if (exceedsByteLimit(name, limits.maxLabelNameLength)) return nameTooLong(text, name);
    if (exceedsByteLimit(value, limits.maxLabelValueLength)) return valueTooLong(text, value);
    // Labels are sorted by name, so duplicates are adjacent.
    if (name === previousName) return duplicateName(text, name);
    previousName = name;
  }
  const policies = new Policies(limits);
  const policy = policies.match(labels);
  const missing: string[] = [];
  for (const label of policies.enforced(policy))
    if (labelValue(labels, label) === "") missing.push(label);
  if (missing.length > 0) return missingEnforced(text, missing, { tenant, policy });
  const untilMs = policies.blockedUntilMs(policy);
  if (untilMs <= nsToMs(now)) return undefined;
  const { blockIngestionStatusCode: status } = limits;
  return policyBlocked(policy, { tenant, untilMs, status });
}

/** Counts the labels, excluding `service_name` if the distributor may have added it. */
function countNames(labels: Labels, limits: Limits): number {
  if (limits.discoverServiceName.length === 0) return labels.length;
  return labels.filter(([name]) => name !== SERVICE_NAME).length;
}

/**
 * Whether the text exceeds a limit in UTF-8 bytes. A UTF-16 unit takes one to three bytes, so most
 * texts need not be encoded.
 */
function exceedsByteLimit(text: string, maxBytes: number): boolean {
  if (maxBytes === 0 || text.length * 3 <= maxBytes) return false;
  return text.length > maxBytes || utf8(text).length > maxBytes;
}

// Validates the age, size and metadata of pushed entries. Timestamps are compared as 32-bit halves
// instead of BigInts, so only rejected entries allocate.

const EARLIEST_TIME = -(2n ** 63n);
/** Splits two timestamps into halves, without allocating a buffer for every push. */
const SCRATCH_TIMES = new BigInt64Array(2);
const SCRATCH_HALVES = toLanes(SCRATCH_TIMES);

/** Returns the limits of `EntryValidator` in the form that the push kernel takes. */
export function getEntryLimits(limits: Limits, now: bigint): EntryLimits {
  const orAny = (limit: number): number => Math.min(limit || MAX_PLAIN_BYTES, MAX_PLAIN_BYTES);
  const age = BigInt(limits.rejectOldSamplesMaxAgeMs) * NS_PER_MS;
  return {
    oldest: limits.rejectOldSamples ? now - age : EARLIEST_TIME,
    newest: now + BigInt(limits.creationGracePeriodMs) * NS_PER_MS,
    lineBytes: orAny(limits.maxLineSize),
    pairs: limits.allowStructuredMetadata ? orAny(limits.maxStructuredMetadataEntriesCount) : 0,
    metadataBytes: orAny(limits.maxStructuredMetadataSize),
  };
}

/** A tenant's limits, with the time bounds precomputed for one push. */
class EntryValidator {
  readonly limits: Limits;
  readonly oldest: bigint;
  readonly newest: bigint;
  /** The `oldest` and `newest` timestamps, each as two 32-bit halves. */
  readonly #bounds: Uint32Array;

  constructor(limits: Limits, now: bigint) {
    this.limits = limits;
    ({ oldest: this.oldest, newest: this.newest } = getEntryLimits(limits, now));
    SCRATCH_TIMES[0] = this.oldest;
    SCRATCH_TIMES[1] = this.newest;
    this.#bounds = SCRATCH_HALVES.slice();
  }

  /**
   * Returns why a row is rejected, or undefined if it is valid. `timeHalves` is a 32-bit view of
   * `block.times`.
   */
  validate(
    stream: string,
    block: Block,
    timeHalves: Uint32Array,
    row: number,
  ): Rejection | undefined {
    const bounds = this.#bounds;
    if (isBefore(timeHalves, row, bounds, 0)) return tooOld(stream, block.times[row]!, this);
    if (isBefore(bounds, 1, timeHalves, row)) return tooNew(stream, block.times[row]!);
    const size = block.ends[row]! - block.starts[row]!;
    const { maxLineSize } = this.limits;
    if (size > maxLineSize && maxLineSize > 0) return lineTooLong(stream, size, maxLineSize);
    return block.metadata === undefined
      ? undefined
      : this.#validateMetadata(stream, block.metadata, row);
  }

  #validateMetadata(stream: string, metadata: MetadataColumn, row: number): Rejection | undefined {
    const count = metadata.pairStarts[row + 1]! - metadata.pairStarts[row]!;
    if (count === 0) return undefined;
    const { limits } = this;
    if (!limits.allowStructuredMetadata) return metadataDisallowed(stream);
    const size = metadataBytes(metadata, row);
    const maxSize = limits.maxStructuredMetadataSize;
    const maxCount = limits.maxStructuredMetadataEntriesCount;
    if (maxSize > 0 && size > maxSize) return metadataTooLarge(stream, size, maxSize);
    if (maxCount > 0 && count > maxCount) return metadataTooMany(stream, count, maxCount);
    return undefined;
  }
}

/**
 * Compares two timestamps by their halves. The high half is signed and the low half is unsigned.
 */
function isBefore(a: Uint32Array, rowA: number, b: Uint32Array, rowB: number): boolean {
  const highA = a[2 * rowA + 1]! | 0;
  const highB = b[2 * rowB + 1]! | 0;
  return highA < highB || (highA === highB && a[2 * rowA]! < b[2 * rowB]!);
}

/**
 * Returns a block of the given rows. It shares the original's text, but keeps only the metadata
 * strings (symbols) that these rows use.
 */
export function selectRows(block: Block, rows: readonly number[]): Block {
  return compactSymbols(pickRows(block, Uint32Array.from(rows)));
}

/** The number of truncated lines, and the bytes removed from them. */
export interface Truncated {
  readonly lines: number;
  readonly bytes: number;
}

/**
 * Truncates lines in place to `maxSize` bytes, ending in `identifier`. This is safe because the
 * distributor owns the buffer and lines only shrink.
 */
function truncateLines(range: RowRange, maxSize: number, identifier: string): Truncated {
  const { batch: block, first, end } = range;
  const suffix = utf8(identifier).subarray(0, maxSize);
  let lines = 0;
  let bytes = 0;
  for (let row = first; row < end; row++) {
    const excess = block.ends[row]! - block.starts[row]! - maxSize;
    if (excess <= 0) continue;
    lines++;
    bytes += excess;
    block.ends[row] = block.ends[row]! - excess;
    block.text.set(suffix, block.ends[row]! - suffix.length);
  }
  return { lines, bytes };
}

/**
 * Gives consecutive, different lines distinct timestamps: t, t, t becomes t, t + 1 ns, t + 2 ns. An
 * entry is moved if its timestamp equals the original or adjusted timestamp of the entry before it.
 */
function incrementDuplicateTimestamps({ batch: block, first, end }: RowRange): void {
  const { times } = block;
  let previousOriginal = times[first];
  for (let row = first + 1; row < end; row++) {
    const time = times[row]!;
    if (
      (time === previousOriginal || time === times[row - 1]) &&
      !sameLine(block, row - 1, block, row)
    ) {
      times[row] = times[row - 1]! + 1n;
    }
    previousOriginal = time;
  }
}

// Combines the errors of a push into one message, counting identical ones.

/** The maximum number of distinct messages in a response. */
const MAX_MESSAGES = 100;
/** The maximum length of one message, which may quote a stream with very many labels. */
const MAX_MESSAGE_LENGTH = 16_384;

class GroupedErrors {
  /** The count of each distinct message, in order of first occurrence. */
  readonly #counts = new Map<string, number>();
  #count = 0;

  add(message: string, count = 1): void {
    const text =
      message.length > MAX_MESSAGE_LENGTH ? `${message.slice(0, MAX_MESSAGE_LENGTH)}…` : message;
    this.#count += count;
    const previous = this.#counts.get(text);
    if (previous !== undefined) this.#counts.set(text, previous + count);
    else if (this.#counts.size < MAX_MESSAGES) this.#counts.set(text, count);
  }

  /** Returns undefined if there are no errors. */
  print(): string | undefined {
    const [first] = this.#counts.keys();
    if (this.#count <= 1) return first;
    const texts = [...this.#counts].map(([text, count]) => `${count} errors like: ${text}`);
    const printed = [...this.#counts.values()].reduce((sum, count) => sum + count, 0);
    if (printed < this.#count) texts.push(`${this.#count - printed} other errors`);
    return texts.join("; ");
  }
}
