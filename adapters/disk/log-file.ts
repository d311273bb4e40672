/** Log files of a disk and of standard input: plain, packed or in archives. Decompressors load when a file needs them. */
import {
  closeSync,
  createReadStream,
  fstatSync,
  openSync,
  readFileSync,
  readSync,
  statSync,
} from "node:fs";
import { Readable } from "node:stream";
import type { LogFile } from "../../core/ports/log-file.ts";
import { descriptorStream, fileStream, PieceStream } from "./byte-streams.ts";
import { HEAD_BYTES, packingOf } from "./packing.ts";

/** The logs at a path: one, or those of an archive. Throws when it cannot be read. */
export async function logFilesAt(path: string, name = path): Promise<LogFile[]> {
  const stat = statSync(path);
  // Such as `<(kubectl logs web-1)`.
  if (stat.isFIFO() || stat.isCharacterDevice())
    return await streamed(createReadStream(path), name);
  const { size, mtimeMs: modifiedMs } = stat;
  const packing = packingOf(headOf(path));
  if (packing === undefined) {
    const openAt = async (offset: number) => fileStream(path, offset);
    const open = () => openAt(0);
    // Files of /proc have no size.
    return [{ name, modifiedMs, size, open, openAt: size === 0 ? undefined : openAt }];
  }
  const source = () => createReadStream(path, { highWaterMark: PIECE_BYTES });
  if (packing === "zip" || packing === "tar") return await inArchive(name, source(), packing);
  const { unpacked } = await import("./packed.ts");
  const begin = await peeked(unpacked(source(), packing));
  if (packingOf(begin.head) === "tar") return await inArchive(name, begin.rest(), "tar");
  begin.rest().destroy();
  const open = async () => new PieceStream(unpacked(source(), packing));
  return [{ name, modifiedMs, size, open }];
}

/** What is piped in. Only a file that the shell has opened can be read twice. */
export async function standardInput(): Promise<LogFile[]> {
  const name = "standard input";
  const stat = fstatSync(0);
  if (stat.isFile()) {
    const { size, mtimeMs: modifiedMs } = stat;
    const start = offsetOfInput();
    const head = new Uint8Array(HEAD_BYTES);
    readSync(0, head, 0, HEAD_BYTES, start);
    const openAt = async (offset: number) => descriptorStream(0, { offset });
    if (packingOf(head) === undefined)
      return [{ name, modifiedMs, size, open: () => openAt(start), openAt }];
  }
  return await streamed(process.stdin, name);
}

async function streamed(source: Readable, name: string): Promise<LogFile[]> {
  let { head, rest } = await peeked(source);
  const packing = packingOf(head);
  if (packing !== undefined && packing !== "zip" && packing !== "tar")
    ({ head, rest } = await peeked((await import("./packed.ts")).unpacked(rest(), packing)));
  const archive = packingOf(head);
  if (archive === "zip" || archive === "tar") return await inArchive(name, rest(), archive);
  const open = async () => new PieceStream(rest());
  return [{ name, modifiedMs: Date.now(), size: undefined, open }];
}

/** A file of our own with the bytes of one that can be read but once. They may be those of one buffer each time. */
export async function kept(
  { name, modifiedMs }: LogFile,
  pieces: AsyncIterable<Uint8Array>,
): Promise<LogFile> {
  async function* own(): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) yield piece.slice();
  }
  const { keepBytes } = await import("./archive.ts");
  const path = await keepBytes(own());
  const openAt = async (offset: number) => fileStream(path, offset);
  return { name, modifiedMs, size: statSync(path).size, open: () => openAt(0), openAt };
}

/** A log in memory. */
export function heldFile({ name, modifiedMs }: LogFile, bytes: Uint8Array): LogFile {
  const open = async () => new PieceStream(Readable.from([bytes]));
  return { name, modifiedMs, size: bytes.length, open };
}

const PIECE_BYTES = 1 << 18;

async function inArchive(name: string, source: Readable, kind: "tar" | "zip"): Promise<LogFile[]> {
  const { membersOf } = await import("./archive.ts");
  const files: LogFile[] = [];
  for (const member of await membersOf(source, kind)) {
    const inside = await logFilesAt(member.path, `${name}/${member.name}`);
    files.push(...inside.map((file) => ({ ...file, modifiedMs: member.modifiedMs })));
  }
  return files;
}

function headOf(path: string): Uint8Array {
  const file = openSync(path, "r");
  try {
    const head = new Uint8Array(HEAD_BYTES);
    return head.subarray(0, readSync(file, head, 0, HEAD_BYTES, 0));
  } finally {
    closeSync(file);
  }
}

/** Where a shell that has read the first lines left the file: `{ read header; lokits …; } < file`. */
function offsetOfInput(): number {
  try {
    return Number(/^pos:\s*(\d+)/m.exec(readFileSync("/proc/self/fdinfo/0", "utf8"))?.[1] ?? 0);
  } catch {
    // Only Linux tells.
    return 0;
  }
}

/** The first bytes of a stream, and the stream from its start. */
async function peeked(source: Readable): Promise<{ head: Uint8Array; rest: () => Readable }> {
  const pieces: Uint8Array[] = [];
  const iterator = source[Symbol.asyncIterator]() as AsyncIterator<Uint8Array>;
  let size = 0;
  let failure = undefined as unknown;
  while (size < HEAD_BYTES) {
    try {
      const { value, done } = await iterator.next();
      if (done === true) break;
      pieces.push(value);
      size += value.length;
      // Text that comes line by line is not to wait for more: no packing begins with letters and a newline.
      if (value.includes(10) && packingOf(value) === undefined) break;
    } catch (error) {
      failure = error;
      break;
    }
  }
  async function* all(): AsyncGenerator<Uint8Array> {
    yield* pieces;
    if (failure !== undefined) throw failure;
    for (let next = await iterator.next(); next.done !== true; next = await iterator.next())
      yield next.value;
  }
  const rest = () => {
    const whole = Readable.from(all(), { objectMode: false, highWaterMark: PIECE_BYTES });
    whole.on("close", () => source.destroy());
    return whole;
  };
  return { head: Buffer.concat(pieces), rest };
}
