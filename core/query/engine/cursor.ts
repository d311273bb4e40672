/**
 * Encodes pagination cursors. Lines have a total order, so the last returned timestamp and the
 * number of lines returned at it identify a position.
 */
import { Buffer } from "node:buffer";
import { utf8 } from "../../lib/bytes/text.ts";
import { xxhash64 } from "../../lib/bytes/xxhash64.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Direction } from "../../ports/query-service.ts";

export interface Position {
  /** Unix nanoseconds of the last line. */
  readonly time: bigint;
  /** The number of lines already returned at that timestamp. */
  readonly count: number;
}

/** The query for which a cursor is valid. */
export interface CursorScope {
  readonly query: string;
  readonly direction: Direction;
}

const MAX_TOKEN_LENGTH = 128;
/**
 * A decoded cursor consists of the format version, direction, timestamp, line count and query hash.
 */
const CURSOR_PATTERN = /^1 ([fb]) (-?\d{1,19}) (\d{1,15}) ([0-9a-f]{16})$/;

/** Encodes a position as an opaque base64url token. */
export function printCursor({ time, count }: Position, { query, direction }: CursorScope): string {
  const text = `1 ${direction[0]} ${time} ${count} ${hashQuery(query)}`;
  return Buffer.from(text).toString("base64url");
}

/** Throws BadRequest if the token is malformed or belongs to another query. */
export function parseCursor(token: string, { query, direction }: CursorScope): Position {
  if (token.length > MAX_TOKEN_LENGTH) {
    throw new BadRequest(`cursor has ${token.length} characters, want at most ${MAX_TOKEN_LENGTH}`);
  }
  const [, directionCode, time, count, hash] =
    CURSOR_PATTERN.exec(Buffer.from(token, "base64url").toString()) ?? [];
  if (directionCode === undefined)
    throw new BadRequest(`cursor ${JSON.stringify(token)} is not valid`);
  if (directionCode !== direction[0])
    throw new BadRequest(`cursor does not belong to a ${direction} query`);
  if (hash !== hashQuery(query)) throw new BadRequest("cursor belongs to another query");
  return { time: BigInt(time!), count: Number(count) };
}

function hashQuery(query: string): string {
  return xxhash64(utf8(query)).toString(16).padStart(16, "0");
}
