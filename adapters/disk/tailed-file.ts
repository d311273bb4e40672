/**
 * Tails a log file from an offset, for the agent and `query -f`. A changed inode shows that the file was
 * replaced. A changed checksum of the bytes just before the offset shows that it was
 * truncated, even if it has grown again since.
 */
import { isUtf8 } from "node:buffer";
import { closeSync, fstatSync, openSync, readSync, type Stats } from "node:fs";
import { crc32c } from "../../core/lib/bytes/crc32c.ts";
import { utf8 } from "../../core/lib/bytes/text.ts";
import { chooseEncoding, findLastLineEnd, isUtf16 } from "../../core/lib/text/encoding.ts";
import { type FileFingerprint, formatFileId, tryStat } from "./file-identity.ts";

/**
 * The number of bytes before the offset whose checksum is verified on each read, to detect
 * truncation.
 */
export const TAIL_BYTES = 64;
/** The number of bytes at the start of a file whose checksum is used to recognise a copy. */
export const HEAD_BYTES = 256;
/** Longer lines are split. */
const MAX_LINE_BYTES = 4 << 20;
/**
 * The size of the parts into which an overlong line is split. It is below the server's default line
 * limit.
 */
const LONG_LINE_PART_BYTES = 250_000;
/**
 * The maximum number of trailing zeros to scan when looking for the end of the data in a
 * preallocated file.
 */
const MAX_PADDING_BYTES = 1 << 30;

/** The read buffer, which all tailed files share. */
const BUFFER = new Uint8Array(1 << 18);

export interface FileBlock {
  /** Complete lines, or part of a long line. The next read of any file invalidates the bytes. */
  readonly text: Uint8Array;
  /** Offset of the text in the file. */
  readonly start: number;
  /** Whether there was more to read. */
  readonly hasMore: boolean;
}

/** Returns a block's text as UTF-8 without a byte order mark. UTF-8 is not copied. */
export function toUtf8({ text, start }: FileBlock, encoding: string): Uint8Array {
  if (encoding !== "utf-8") return utf8(new TextDecoder(encoding).decode(text));
  return start === 0 ? text.subarray(chooseEncoding(text).markBytes) : text;
}

/** Thrown when the path no longer refers to the file that is being tailed. */
export class FileMoved extends Error {}

export class TailedFile implements FileFingerprint {
  readonly path: string;
  readonly identity: string;
  readonly createdMs: number;
  lastCopyCreatedMs = 0;
  seenMs = 0;
  tailChecksum = 0;
  headChecksum = 0;
  /** The offset after the last complete line returned. */
  offset = 0;
  /** Where the data ended at the last read that reached its end. */
  dataEnd = 0;
  /** The size at the last poll. */
  size: number;
  /**
   * What has happened to the file. A truncated file yields no more data. "replaced" means that
   * another file is at the path, and "gone" that none is.
   */
  status: "same" | "truncated" | "replaced" | "gone" = "same";
  /** The standard name of the encoding, which decides where lines end. */
  encoding = "utf-8";
  /** The file descriptor, or undefined while the file is closed. */
  #descriptor: number | undefined;
  #mtimeMs: number;
  /** True if the last read reached the end of the file, and no poll has seen a change since. */
  #isCaughtUp = false;
  /** True if the offset is in the middle of an overlong line that is being returned in parts. */
  #isInLongLine = false;
  /** The last result of `findDataEnd`, and the size of the file then. */
  #lastPaddingScan = { size: -1, dataEnd: 0 };

  /** Does not open the file. That happens on the first read. */
  constructor(path: string, stat: Stats) {
    this.path = path;
    this.identity = formatFileId(stat);
    this.createdMs = stat.birthtimeMs;
    this.size = stat.size;
    this.#mtimeMs = stat.mtimeMs;
  }

  /** Returns fewer bytes at the end of the file. Like all read methods, it throws on I/O errors. */
  readBytesAt(offset: number, size: number): Uint8Array {
    const bytes = new Uint8Array(size);
    return size === 0 ? bytes : bytes.subarray(0, readSync(this.open(), bytes, 0, size, offset));
  }

  /** Computes the fingerprint checksums for a reader positioned at `offset`. */
  checksumsAt(offset: number): Pick<FileFingerprint, "headChecksum" | "tailChecksum"> {
    const size = Math.min(TAIL_BYTES, offset);
    const headChecksum = crc32c(this.readBytesAt(0, Math.min(HEAD_BYTES, offset)));
    return { headChecksum, tailChecksum: crc32c(this.readBytesAt(offset - size, size)) };
  }

  /** Moves the read position to `offset`. */
  seek(offset: number, { headChecksum, tailChecksum } = this.checksumsAt(offset)): void {
    this.offset = offset;
    this.headChecksum = headChecksum;
    this.tailChecksum = tailChecksum;
    this.#isCaughtUp = false;
  }

  /**
   * Returns true if the file changed since the last read. A closed file is tracked only by its
   * path.
   */
  poll(): boolean {
    if (this.status === "truncated") return false;
    let stat = tryStat(this.path);
    if (stat === undefined) this.status = "gone";
    else this.status = formatFileId(stat) === this.identity ? "same" : "replaced";
    // A file that has left its path can still be examined through its descriptor, if it is open.
    if (this.status !== "same")
      stat = this.#descriptor === undefined ? undefined : fstatSync(this.#descriptor);
    if (stat === undefined) return false;
    if (stat.size !== this.size || stat.mtimeMs !== this.#mtimeMs) this.#isCaughtUp = false;
    this.size = stat.size;
    this.#mtimeMs = stat.mtimeMs;
    const hasChanged = !this.#isCaughtUp;
    // An empty file is caught up without a read.
    this.#isCaughtUp ||= this.size === 0 && this.offset === 0;
    return hasChanged;
  }

  /**
   * Returns the next complete lines, if any, and optionally a last line that has no newline. Of a
   * line that may continue, "whole-characters" leaves an incomplete last character for later.
   */
  read(includesPartialLine: boolean | "whole-characters" = false): FileBlock | undefined {
    const start = this.offset;
    // Some bytes before the offset are read again, to verify and update the checksums.
    const overlapBytes = start < HEAD_BYTES ? start : TAIL_BYTES;
    // The read is repeated with a larger buffer until it holds a complete line.
    for (let buffer = BUFFER; ; buffer = new Uint8Array(4 * buffer.length)) {
      const bytesRead = readSync(this.open(), buffer, 0, buffer.length, start - overlapBytes);
      if (
        bytesRead < overlapBytes ||
        checksumBytesBefore(buffer, overlapBytes) !== this.tailChecksum
      ) {
        this.status = "truncated";
        return undefined;
      }
      let text = buffer.subarray(overlapBytes, bytesRead);
      // The newline of a line that was returned without one starts no further line.
      if (findLastLineEnd(buffer.subarray(0, overlapBytes), this.encoding) < overlapBytes) {
        const next = new TextDecoder(this.encoding).decode(text.subarray(0, 4));
        const units = /^\r?\n/.exec(next)?.[0].length;
        if (units !== undefined) {
          this.seek(start + units * (isUtf16(this.encoding) ? 2 : 1));
          return this.read(includesPartialLine);
        }
      }
      let dataLength = lengthWithoutZeros(text);
      // In UTF-16, the second byte of the last character may be zero.
      if (isUtf16(this.encoding)) dataLength += dataLength % 2;
      if (dataLength < text.length && this.#lastPaddingScan.size !== this.size) {
        // The text ends in zeros, which may be preallocated space. Find the end of the data and
        // then read again. In that order, any zeros before the end are a permanent hole, not space
        // that is about to be written.
        this.findDataEnd();
        return this.read(includesPartialLine);
      }
      const isPadded =
        dataLength < text.length && this.#lastPaddingScan.dataEnd <= start + dataLength;
      if (isPadded) text = text.subarray(0, dataLength);
      const hasMore = bytesRead === buffer.length && !isPadded;
      let end =
        includesPartialLine && !hasMore ? text.length : findLastLineEnd(text, this.encoding);
      if (!hasMore) this.dataEnd = start + text.length;
      if (includesPartialLine === "whole-characters" && end > 0) {
        const lastStart = findCharacterStart(text, end - 1);
        if (isUtf16(this.encoding)) end -= end % 2;
        else if (this.encoding === "utf-8" && !isUtf8(text.subarray(lastStart, end)))
          end = lastStart;
      }
      const isLongLine = end === 0 && hasMore;
      if (isLongLine) {
        const canGrowBuffer = !this.#isInLongLine && buffer.length < MAX_LINE_BYTES;
        if (canGrowBuffer) continue;
        end = LONG_LINE_PART_BYTES;
        // In UTF-8 text, avoid splitting a character between two parts.
        if (this.encoding === "utf-8") end = findCharacterStart(text, end);
      }
      // Keep reading a preallocated file on every poll, because writes through mmap may change
      // neither its size nor its mtime.
      this.#isCaughtUp = !hasMore && !isPadded;
      if (end === 0) return undefined;
      this.#isInLongLine = isLongLine;
      this.offset += end;
      this.tailChecksum = checksumBytesBefore(buffer, overlapBytes + end);
      if (start < HEAD_BYTES)
        this.headChecksum = crc32c(buffer, 0, Math.min(HEAD_BYTES, this.offset));
      return { text: text.subarray(0, end), start, hasMore };
    }
  }

  /**
   * Returns the offset at which the trailing zeros of a preallocated file begin, or 0 if no data is
   * found. The result is cached until the file's size changes.
   */
  findDataEnd(): number {
    const { size } = this;
    if (this.#lastPaddingScan.size === size) return this.#lastPaddingScan.dataEnd;
    let dataEnd = 0;
    const zeros = new Uint8Array(BUFFER.length);
    const scanLimit = Math.max(0, size - MAX_PADDING_BYTES);
    for (let end = size; dataEnd === 0 && end > scanLimit; end -= BUFFER.length) {
      const start = Math.max(0, end - BUFFER.length);
      const bytes = BUFFER.subarray(0, readSync(this.open(), BUFFER, 0, end - start, start));
      if (Buffer.compare(bytes, zeros.subarray(0, bytes.length)) !== 0)
        dataEnd = start + lengthWithoutZeros(bytes);
    }
    this.#lastPaddingScan = { size, dataEnd };
    return dataEnd;
  }

  /** The modification time at the last poll. */
  get mtimeMs(): number {
    return this.#mtimeMs;
  }

  /** Whether the open file has been deleted, in which case closing it discards its content. */
  get isUnlinked(): boolean {
    return this.#descriptor !== undefined && fstatSync(this.#descriptor).nlink === 0;
  }

  get isClosed(): boolean {
    return this.#descriptor === undefined;
  }

  /**
   * Opens the file if necessary, and returns its descriptor, which stays readable after a rename or
   * unlink. Throws FileMoved if the file was closed and is no longer at its path.
   */
  open(): number {
    if (this.#descriptor !== undefined) return this.#descriptor;
    try {
      this.#descriptor = openSync(this.path, "r");
      if (formatFileId(fstatSync(this.#descriptor)) === this.identity) return this.#descriptor;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
    this.close();
    throw new FileMoved(`${this.path} was moved`);
  }

  /** Releases the file descriptor. The next read reopens the file. */
  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor);
    this.#descriptor = undefined;
  }
}

function lengthWithoutZeros(bytes: Uint8Array): number {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  return end;
}

function checksumBytesBefore(bytes: Uint8Array, end: number): number {
  return crc32c(bytes, Math.max(0, end - TAIL_BYTES), end);
}

/** Returns the start of the UTF-8 character that contains the byte at `offset`. */
function findCharacterStart(text: Uint8Array, offset: number): number {
  let start = offset;
  // A character has at most three continuation bytes, each of the form 10xxxxxx.
  while (start > Math.max(0, offset - 3) && (text[start]! & 0xc0) === 0x80) start--;
  return start;
}
