/**
 * A damaged region of the write-ahead log. It is reported with its location, and reading continues.
 */

export interface Damage {
  /**
   * `torn`: a record cut off by the end of its segment, as a crash leaves an unacknowledged write.
   * `hole`: missing segments. `corrupt`: anything else.
   */
  readonly kind: "corrupt" | "torn" | "hole";
  /** Path of the segment: "00000003", "checkpoint.000002/00000000". */
  readonly segment: string;
  /** Where in the segment the damaged record or fragment starts, bytes. */
  readonly offset: number;
  /** A description of the damage. */
  readonly what: string;
}
