/**
 * Finds the places where Docker may have left out lines of a followed log. At the end of a file, the
 * daemon continues with the current one, however many were rotated in between. Only the part of a
 * response that existed at the time of the request is always complete.
 *
 * A skip shows as a gap in time, long enough to write a whole file, that had already passed when the
 * line before it arrived.
 */

/** No daemon writes a log faster than 200 MB a second. */
const MIN_NS_PER_BYTE = 5;
/** The daemon buffers 4,096 lines for a reader, so it does not fall behind after only a few. */
const MIN_BACKLOG_LINES = 1000;
const MIN_BACKLOG_BYTES = 1 << 20;

export class SkipDetector {
  readonly #requestNs: bigint;
  #previousNs = 0n;
  #previousArrivalNs = 0n;
  /** What has arrived since the reader last had to wait for a line to be written. */
  #backlogLines = 0;
  #backlogBytes = 0;

  constructor(requestNs: bigint) {
    this.#requestNs = requestNs;
  }

  /** Must see every line. `fileBytes` is the size at which the log is rotated. */
  mayFollowSkip(timeNs: bigint, lineBytes: number, arrivalNs: bigint, fileBytes: number): boolean {
    if (timeNs > this.#previousArrivalNs) {
      this.#backlogLines = 0;
      this.#backlogBytes = 0;
    }
    const isBehind =
      this.#backlogLines >= MIN_BACKLOG_LINES ||
      this.#backlogBytes > Math.min(MIN_BACKLOG_BYTES, fileBytes / 4 || Infinity);
    const isSuspect =
      isBehind &&
      timeNs > this.#requestNs &&
      Number(timeNs - this.#previousNs) >= fileBytes * MIN_NS_PER_BYTE;
    this.#previousNs = timeNs;
    this.#previousArrivalNs = arrivalNs;
    this.#backlogLines++;
    this.#backlogBytes += lineBytes;
    return isSuspect;
  }
}
