/**
 * Rules out many row groups at once, by the ID index of their segment or of an ID summary. It is
 * searched like a row group, but each of its "rows" stands for one of those groups.
 */

import { hashString } from "../../lib/bytes/hash.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { metadataName } from "../../lib/labels/metadata-name.ts";
import type { Column, IndexAccess, RowMatch, RowSearch, RowSet } from "../../ports/chunk-index.ts";
import { unknownColumn } from "./column.ts";
import type { GroupEntry } from "./footer.ts";
import { hasLongId, literalKeys, pairKey, SCHEMES } from "./id-keys.ts";
import { intersect, newBitmap, union } from "./row-set.ts";
import { MARKERS } from "./terms.ts";

/** The flags of a row group, above those of the ID schemes that cover it. */
const HAS_NO_ESCAPES = 1 << 6;
const HAS_ALL_NAMES = 1 << 7;
const MAX_METADATA_NAMES = 4096;

export interface GroupDescription {
  /** One byte for each group. */
  readonly flags: Uint8Array;
  /** As the chunks spell them. */
  readonly metadataNames: readonly string[];
}

/** Returns the numbers of the groups that may have an ID key. */
export type FindGroups = (key: number, access: IndexAccess) => Promise<readonly number[]>;

/** The groups must be from segments whose ID index is mergeable. */
export function describeGroups(groups: readonly GroupEntry[]): GroupDescription {
  const names = new Set<string>();
  const flags = Uint8Array.from(groups, ({ coverage, markers, metadata, hasAllMetadata }) => {
    const hasRoom = names.size + metadata.length <= MAX_METADATA_NAMES;
    if (hasRoom) for (const { name } of metadata) names.add(name);
    const hasEscapes = (markers & (1 << MARKERS.escaped)) !== 0;
    return (
      coverage | (hasEscapes ? 0 : HAS_NO_ESCAPES) | (hasAllMetadata && hasRoom ? HAS_ALL_NAMES : 0)
    );
  });
  return { flags, metadataNames: [...names] };
}

export class GroupSearch implements RowSearch {
  readonly rows: number;
  readonly #groups: GroupDescription;
  readonly #findGroups: FindGroups;

  constructor(groups: GroupDescription, findGroups: FindGroups) {
    this.rows = groups.flags.length;
    this.#groups = groups;
    this.#findGroups = findGroups;
  }

  async searchLines(literal: Uint8Array, _: boolean, access: IndexAccess): Promise<RowMatch> {
    for (const scheme of SCHEMES) {
      const tokens = literalKeys(scheme, literal);
      if (tokens.length === 0) continue;
      const found = await Promise.all(tokens.map((lists) => this.#findAny(lists, access)));
      const possible = union(found.reduce(intersect), this.#groupsWithout(scheme.flag));
      return { possible, certain: "none" };
    }
    return { possible: "all", certain: "none" };
  }

  async searchMetadata(name: string, value: string, access: IndexAccess): Promise<RowSet> {
    if (!hasLongId(utf8(value))) return "all";
    const keys = this.#groups.metadataNames
      .filter((spelling) => metadataName(spelling) === name)
      .map((spelling) => [pairKey(hashString(spelling), hashString(value))]);
    return union(await this.#findAny(keys, access), this.#groupsWithout(HAS_ALL_NAMES));
  }

  async metadataNames(): Promise<readonly string[] | undefined> {
    if (this.#groupsWithout(HAS_ALL_NAMES) !== "none") return undefined;
    return [...new Set(this.#groups.metadataNames.map(metadataName))];
  }

  async metadata(name: string): Promise<Column | undefined> {
    const names = await this.metadataNames();
    return names?.includes(name) === false ? undefined : unknownColumn(this.rows);
  }

  async escapedRows(): Promise<RowSet> {
    return this.#groupsWithout(HAS_NO_ESCAPES);
  }

  #groupsWithout(flag: number): RowSet {
    const groups: number[] = [];
    for (let group = 0; group < this.rows; group++)
      if ((this.#groups.flags[group]! & flag) === 0) groups.push(group);
    return this.#toRowSet(groups);
  }

  /** Returns the groups that have every key of at least one list. */
  async #findAny(lists: readonly number[][], access: IndexAccess): Promise<RowSet> {
    const found = lists.map(async (keys) => {
      let groups: RowSet = "all";
      // Each key costs a read, and the first one usually rules out everything.
      for (const key of keys)
        if (groups !== "none")
          groups = intersect(groups, this.#toRowSet(await this.#findGroups(key, access)));
      return groups;
    });
    return (await Promise.all(found)).reduce(union, "none");
  }

  #toRowSet(groups: readonly number[]): RowSet {
    if (groups.length === 0) return "none";
    const bitmap = newBitmap(this.rows);
    for (const group of groups) bitmap[group >> 5]! |= 1 << group;
    return bitmap;
  }
}
