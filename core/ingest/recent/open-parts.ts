/** Opens the parts that an earlier process has left in the WAL directory. */

import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { Corrupt } from "../../model/errors.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import {
  type ChunkShare,
  parsePartName,
  partPath,
  readDirectory,
  readShares,
} from "../../storage/part/directory.ts";
import { decodeSection } from "../../storage/part/section.ts";
import { PARTS_FOLDER } from "../../storage/wal/layout.ts";
import type { ListedPart } from "../../storage/wal/manifest.ts";
import { type Declaration, readDeclarations } from "../../storage/wal/rows-record.ts";
import type { Damage } from "../../storage/wal/segment-reader.ts";
import { Part, readFileRange } from "./part.ts";
import { KEYS_PER_SERVICE } from "./recent-lines.ts";

/** A manifest. Without `keys`, no chunk is known to be stored. */
export interface PartListing {
  readonly parts: readonly ListedPart[];
  readonly keys?: Float64Array;
}

/** What a part has of one tenant's chunks that are not stored. */
export interface OpenedPart {
  readonly part: Part;
  readonly tenant: string;
  readonly declarations: readonly Declaration[];
  readonly shares: readonly ChunkShare[];
  /** Of all its keys, including those of stored chunks. */
  readonly highestCounter: number;
}

/** Yields the parts in order. A part whose tables are damaged is reported and left out. */
export async function* openParts(
  disk: WalDisk,
  { parts, keys }: PartListing,
  onDamage: (damage: Damage) => void,
): AsyncGenerator<OpenedPart> {
  const unstored = keys && new Set(keys);
  for (const listed of parts) {
    try {
      yield* await openPart(disk, listed, (key) => unstored?.has(key) ?? true);
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      onDamage({ kind: "corrupt", segment: partPath(listed), offset: 0, what: error.message });
    }
  }
}

/** Lists the oldest generation of each part in the folder, because a newer one may be incomplete. */
export async function findUnlistedParts(disk: WalDisk): Promise<PartListing> {
  const ids = (await disk.list(PARTS_FOLDER)).flatMap((name) => parsePartName(name) ?? []);
  ids.sort((a, b) => a.number - b.number || a.generation - b.generation);
  const oldest = ids.filter(({ number }, index) => ids[index - 1]?.number !== number);
  return { parts: oldest.map((id) => ({ ...id, hasDeletedText: false })) };
}

async function openPart(
  disk: WalDisk,
  listed: ListedPart,
  isUnstored: (key: number) => boolean,
): Promise<OpenedPart[]> {
  const path = partPath(listed);
  const size = await disk.size(path);
  const read = (start: number, count: number) =>
    readFileRange(disk, path, { start, end: start + count });
  const part = new Part(listed, await readDirectory(read, size), size, disk);
  part.isListed = true;
  part.hasDeletedText = listed.hasDeletedText;
  const opened: OpenedPart[] = [];
  for (const [tenant, sections] of part.directory.tenants) {
    const declared = new ByteCursor(decodeSection(await part.read(sections.declarations)));
    const declarations = readDeclarations(declared).filter(({ key }) => isUnstored(key));
    const shares: ChunkShare[] = [];
    let highestCounter = 0;
    for (const share of readShares(decodeSection(await part.read(sections.shares)))) {
      highestCounter = Math.max(highestCounter, share.key % KEYS_PER_SERVICE);
      if (isUnstored(share.key)) shares.push(share);
    }
    opened.push({ part, tenant, declarations, shares, highestCounter });
  }
  return opened;
}
