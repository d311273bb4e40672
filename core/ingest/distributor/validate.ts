/**
 * Validates a push against its tenant's limits. The result has the valid entries, and an error for
 * the rest.
 */

import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Steps } from "../../lib/concurrency/steps.ts";
import { type Block, lineBytes } from "../../model/block.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Limits } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Tenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { Meter } from "../../ports/meter.ts";
import { metadataBytes } from "../../storage/chunk/metadata-bytes.ts";
import { GroupedErrors } from "./grouped-errors.ts";
import { Policies } from "./policies.ts";
import type { Reason, Rejection } from "./rejections.ts";
import {
  EntryValidator,
  incrementDuplicateTimestamps,
  selectRows,
  truncateLines,
} from "./validate-entries.ts";
import { validateLabels } from "./validate-labels.ts";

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

export function* validate(
  pushed: readonly PushStream[],
  context: { tenant: Tenant; limits: Limits; now: bigint; meter: Meter },
): Steps<ValidationResult> {
  const validation = new Validation(context);
  const streams: PushStream[] = [];
  for (const stream of pushed) {
    if (stream.rows.rows === 0) continue;
    const rows = validation.rows(stream);
    if (rows !== undefined) streams.push({ ...stream, rows });
    yield;
  }
  validation.report(context.tenant, context.meter);
  let lines = 0;
  let bytes = 0;
  for (const { rows } of streams) {
    lines += rows.rows;
    bytes += rateBytes(rows);
    yield;
  }
  const { rejectedLines } = validation;
  return { streams, lines, bytes, rejection: validation.rejection(), rejectedLines };
}

class Validation {
  rejectedLines = 0;
  readonly #errors = new GroupedErrors();
  /** The HTTP statuses of the rejections. */
  readonly #statuses = new Set<number>();
  readonly #tenant: Tenant;
  readonly #policies: Policies;
  readonly #nowMs: number;
  readonly #entryValidator: EntryValidator;
  readonly #discarded = new Map<Reason, { lines: number; bytes: number }>();
  #truncated = { lines: 0, bytes: 0 };

  constructor({ tenant, limits, now }: { tenant: Tenant; limits: Limits; now: bigint }) {
    this.#tenant = tenant;
    this.#entryValidator = new EntryValidator(limits, now);
    this.#policies = new Policies(limits);
    this.#nowMs = nsToMs(now);
  }

  /** Returns the valid rows, or undefined if there are none. */
  rows({ labels, labelText, rows: block }: PushStream): Block | undefined {
    const { limits } = this.#entryValidator;
    if (limits.maxLineSizeTruncate && limits.maxLineSize > 0) this.#truncate(block, limits);
    const rejection = validateLabels(labels, labelText, {
      limits,
      tenant: this.#tenant,
      policies: this.#policies,
      nowMs: this.#nowMs,
    });
    if (rejection !== undefined) {
      this.#discard(rejection, block.rows, lineBytes(block));
      return undefined;
    }
    const kept = this.#filterEntries(labelText, block);
    if (kept !== undefined && limits.incrementDuplicateTimestamp)
      incrementDuplicateTimestamps(kept);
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
  report(tenant: Tenant, meter: Meter): void {
    for (const [reason, { lines, bytes }] of this.#discarded) {
      meter.count("loki_discarded_samples_total", lines, { reason, tenant });
      meter.count("loki_discarded_bytes_total", bytes, { reason, tenant });
    }
    if (this.#truncated.lines === 0) return;
    // `truncated` is what Loki calls the label that has the tenant.
    const labels = { reason: "line_too_long", truncated: tenant };
    meter.count("loki_mutated_samples_total", this.#truncated.lines, labels);
    meter.count("loki_mutated_bytes_total", this.#truncated.bytes, labels);
  }

  #filterEntries(labelText: string, block: Block): Block | undefined {
    const lanes = toLanes(block.times);
    let kept: number[] | undefined;
    for (let row = 0; row < block.rows; row++) {
      const rejection = this.#entryValidator.validate(labelText, block, lanes, row);
      if (rejection === undefined) {
        kept?.push(row);
        continue;
      }
      kept ??= Array.from({ length: row }, (_, index) => index);
      this.#discard(rejection, 1, block.ends[row]! - block.starts[row]!);
    }
    if (kept === undefined) return block;
    return kept.length === 0 ? undefined : selectRows(block, kept);
  }

  #discard({ reason, text, status = 400 }: Rejection, lines: number, bytes: number): void {
    if (status !== 200) {
      this.#errors.add(text);
      this.rejectedLines += lines;
      this.#statuses.add(status);
    }
    const sum = this.#discarded.get(reason) ?? { lines: 0, bytes: 0 };
    this.#discarded.set(reason, { lines: sum.lines + lines, bytes: sum.bytes + bytes });
  }

  #truncate(block: Block, limits: Limits): void {
    const cut = truncateLines(block, limits.maxLineSize, limits.maxLineSizeTruncateIdentifier);
    this.#truncated.lines += cut.lines;
    this.#truncated.bytes += cut.bytes;
  }
}

/** Returns the bytes of lines plus metadata. */
function rateBytes(block: Block): number {
  let bytes = lineBytes(block);
  const { metadata } = block;
  if (metadata === undefined) return bytes;
  for (let row = 0; row < block.rows; row++) bytes += metadataBytes(metadata, row);
  return bytes;
}
