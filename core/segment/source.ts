/** What a segment reader needs from its surroundings. */
import type { Corrupt } from "../model/errors.ts";
import type { IndexAccess } from "../ports/chunk-index.ts";
import type { Codecs } from "../ports/codecs.ts";

/** Holds decoded sections. It may evict any of them at any time. */
export interface SectionCache {
  get(key: string): unknown;
  set(key: string, value: unknown, bytes: number): void;
}

export interface SegmentSource {
  /** Prefix of the segment's cache keys. */
  readonly id: string;
  readonly size: number;
  /** `BuiltSegment.footerSize`. With it, opening takes exactly one read. */
  readonly footerSize?: number | undefined;
  /** Several queries may wait for one read, so it must not stop on `access.signal`. */
  read(offset: number, length: number, access: IndexAccess): Promise<Uint8Array>;
  readonly codecs: Codecs;
  readonly cache: SectionCache;
  /** The most unneeded bytes to read between two ranges in order to save a request. */
  readonly maxGap?: number | undefined;
  /** Called when a section of an open segment turns out to be damaged or gone. */
  onDamage?(error: Corrupt): void;
}
