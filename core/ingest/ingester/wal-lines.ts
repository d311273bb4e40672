/** Reads the lines of a WAL directory one by one, without building an ingester. */

import { fromUtf8 } from "../../lib/bytes/text.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { decodeSection } from "../../storage/part/section.ts";
import type { WalRecord } from "../../storage/wal/record.ts";
import { type ReplayOptions, type ReplayReport, replay } from "../../storage/wal/replay.ts";
import type { Damage } from "../../storage/wal/segment-reader.ts";
import { findUnlistedParts, openParts, type PartListing } from "../recent/open-parts.ts";
import { type LoggedRows, WalRows } from "./wal-rows.ts";

export interface WalLine {
  readonly tenant: string;
  /** Stream labels and structured metadata together, as a query shows them. */
  readonly labels: Labels;
  /** The stream labels alone. */
  readonly stream: Labels;
  readonly time: bigint;
  readonly line: string;
}

/** Calls `visit` with the lines of each record and of each frame of a part. */
export async function readWalLines(
  disk: WalDisk,
  visit: (lines: Iterable<WalLine>) => void | Promise<void>,
  options: ReplayOptions & { readonly codecs: Codecs },
): Promise<ReplayReport> {
  const rows = new WalRows(options.codecs);
  const partDamage: Damage[] = [];
  const onDamage = (damage: Damage) => {
    partDamage.push(damage);
    options.onDamage?.(damage);
  };
  const readParts = async (manifest: PartListing) => {
    for await (const { part, tenant, declarations } of openParts(disk, manifest, onDamage)) {
      rows.declare(declarations);
      const { frames, tenants } = part.directory;
      const { firstFrame, endFrame } = tenants.get(tenant)!;
      for (let frame = firstFrame; frame < endFrame; frame++) {
        const start = frames.offsets[frame]!;
        try {
          const plain = decodeSection(await part.read({ start, end: frames.offsets[frame + 1]! }));
          // The runs of stored chunks have no stream.
          await visit(
            listLines(
              tenant,
              rows.readRuns(plain).filter(({ stream }) => stream),
            ),
          );
        } catch (error) {
          if (!(error instanceof Corrupt)) throw error;
          onDamage({ kind: "corrupt", segment: part.path, offset: start, what: error.message });
        }
      }
    }
  };
  let hasLostManifest = false;
  const readUnlistedParts = async () => {
    if (hasLostManifest) await readParts(await findUnlistedParts(disk));
    hasLostManifest = false;
  };
  const visitRecord = async (record: WalRecord) => {
    if (record.kind === "manifest") {
      hasLostManifest = false;
      return await readParts(record);
    }
    // The parts name the streams of later records.
    await readUnlistedParts();
    await visit(listLines(record.tenant, await rows.read(record)));
  };
  const report = await replay(disk, visitRecord, {
    ...options,
    onDamage: (damage) => {
      hasLostManifest ||= damage.segment.startsWith("checkpoint.");
      options.onDamage?.(damage);
    },
  });
  await readUnlistedParts();
  const damage = [...report.damage, ...partDamage];
  return { ...report, damage, corrupt: report.corrupt + partDamage.length };
}

function* listLines(tenant: string, found: readonly LoggedRows[]): Generator<WalLine> {
  for (const { stream, rows } of found) {
    const { batch, first, end } = rows;
    const labels = stream?.labels ?? [];
    for (let row = first; row < end; row++) {
      yield {
        tenant,
        labels: withMetadata(labels, batch, row),
        stream: labels,
        time: batch.times[row]!,
        line: fromUtf8(batch.text, batch.starts[row]!, batch.ends[row]!),
      };
    }
  }
}

function withMetadata(labels: Labels, { metadata }: Block, row: number): Labels {
  if (metadata === undefined || metadata.pairStarts[row] === metadata.pairStarts[row + 1])
    return labels;
  const { symbols, pairStarts, pairs } = metadata;
  const metadataLabels: Label[] = [];
  for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
    metadataLabels.push([symbols[pairs[2 * pair]!] ?? "", symbols[pairs[2 * pair + 1]!] ?? ""]);
  }
  return createLabels([...labels, ...metadataLabels]);
}
