/** The problems that bucket verification and the other repair tools can report about an object. */

/**
 * - `missing`: an indexed chunk does not exist.
 * - `truncated`: an object is empty or shorter than its declared length.
 * - `damaged`: an object is corrupt.
 * - `differs`: an intact chunk disagrees with its index entry.
 * - `orphaned`: a chunk is not indexed, or a table is outside the schema, so queries cannot find it.
 * - `foreign`: an unrelated object, which lokits neither reads nor deletes.
 * - `unusual`: no data is lost, but no known writer produces these bytes.
 */
export type FindingKind =
  "missing" | "truncated" | "damaged" | "differs" | "orphaned" | "foreign" | "unusual";

export interface Finding {
  readonly kind: FindingKind;
  readonly key: string;
  /** A human-readable description of the problem. */
  readonly what: string;
}

/** Whether a finding of this kind makes verification fail. */
export function isFailure(kind: FindingKind): boolean {
  return kind !== "unusual" && kind !== "foreign";
}
