/**
 * Opens log files and standard input: plain, compressed or archived. Decompressors load on demand.
 */
import {
  appendFileSync,
  closeSync,
  createReadStream,
  fstatSync,
  openSync,
  readFileSync,
  readSync,
  statSync,
} from "node:fs";
import type { Readable } from "node:stream";
import type { ByteStream, LogFile } from "../../core/ports/log-file.ts";
import { descriptorStream, fileStream, NodeByteStream } from "./byte-streams.ts";
import { detectContainerFormat, HEAD_BYTES } from "./detect-format.ts";

/**
 * Returns the log file at a path or, for an archive, every file in it. Throws if the path cannot be
 * read.
 */
export async function openLogFiles(path: string, name = path): Promise<LogFile[]> {
  const stat = statSync(path);
  // The path may be a pipe, for example from the shell's `<(kubectl logs web-1)`.
  if (stat.isFIFO() || stat.isCharacterDevice())
    return await openStream(createReadStream(path), name);
  const { size, mtimeMs: modifiedMs } = stat;
  const format = detectContainerFormat(readHead(path));
  if (format === undefined) {
    const openAt = async (offset: number) => fileStream(path, offset);
    const open = () => openAt(0);
    // Files in /proc report a size of 0, so random access is not offered for that size.
    return [{ name, modifiedMs, size, open, openAt: size === 0 ? undefined : openAt }];
  }
  const source = () => createReadStream(path, { highWaterMark: PIECE_BYTES });
  if (format === "zip" || format === "tar") return await openArchive(name, source(), format);
  const { decompressStream } = await import("./decompress.ts");
  const peeked = await peek(decompressStream(source(), format));
  if (detectContainerFormat(peeked.head) === "tar")
    return await openArchive(name, peeked.readFromStart(), "tar");
  // This stream was needed only to check for a tar archive. Each `open` decompresses from the
  // start.
  peeked.readFromStart().destroy();
  const open = async () => new NodeByteStream(decompressStream(source(), format));
  return [{ name, modifiedMs, size, open }];
}

/**
 * Opens standard input. It can be read more than once only if it is redirected from an uncompressed
 * file or holds an archive.
 */
export async function openStandardInput(): Promise<LogFile[]> {
  const name = "standard input";
  const stat = fstatSync(0);
  if (stat.isFile()) {
    const { size, mtimeMs: modifiedMs } = stat;
    const start = readStdinOffset();
    const head = new Uint8Array(HEAD_BYTES);
    readSync(0, head, 0, HEAD_BYTES, start);
    const openAt = async (offset: number) => descriptorStream(0, { offset });
    if (detectContainerFormat(head) === undefined)
      return [{ name, modifiedMs, size, open: () => openAt(start), openAt }];
  }
  return await openStream(process.stdin, name);
}

async function openStream(source: Readable, name: string): Promise<LogFile[]> {
  let peeked = await peek(source);
  const format = detectContainerFormat(peeked.head);
  if (format !== undefined && format !== "zip" && format !== "tar") {
    const { decompressStream } = await import("./decompress.ts");
    peeked = await peek(decompressStream(peeked.readFromStart(), format));
  }
  const archive = detectContainerFormat(peeked.head);
  if (archive === "zip" || archive === "tar")
    return await openArchive(name, peeked.readFromStart(), archive);
  const open = async () => new NodeByteStream(peeked.readFromStart());
  return [{ name, modifiedMs: Date.now(), size: undefined, open }];
}

/** Copies a read-once stream to a temporary file. The source may reuse its buffer. */
export async function spoolToTempFile(
  { name, modifiedMs }: LogFile,
  pieces: AsyncIterable<Uint8Array>,
): Promise<LogFile> {
  async function* copies(): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) yield piece.slice();
  }
  const { writeTempFile } = await import("./archive.ts");
  const path = await writeTempFile(copies());
  const openAt = async (offset: number) => fileStream(path, offset);
  return { name, modifiedMs, size: statSync(path).size, open: () => openAt(0), openAt };
}

const RECORDED_MEMORY_BYTES = 16 << 20;

/**
 * Makes a pipe readable more than once: the first `open` records it, and later ones replay the
 * recording. With the extent "start", only about the first 16 MiB are recorded, in memory. With
 * "all", a longer input is recorded in full, in a temporary file.
 */
export function recordPipe(pipe: LogFile, extent: "start" | "all"): LogFile {
  const pieces: Uint8Array[] = [];
  let sizeBytes = 0;
  let path: string | undefined;
  let isOpened = false;
  async function record(bytes: Uint8Array): Promise<void> {
    if (sizeBytes < RECORDED_MEMORY_BYTES) {
      pieces.push(bytes.slice());
      sizeBytes += bytes.length;
    } else if (extent === "all") {
      // On the first overflow, the pieces move from memory to the file.
      if (path === undefined) {
        const { writeTempFile } = await import("./archive.ts");
        path = await writeTempFile(await toReadable(pieces.splice(0)));
      }
      appendFileSync(path, bytes);
    }
  }
  async function open(): Promise<ByteStream> {
    if (isOpened)
      return path === undefined
        ? new NodeByteStream(await toReadable(pieces))
        : fileStream(path, 0);
    isOpened = true;
    const stream = await pipe.open();
    return {
      get fault() {
        return stream.fault;
      },
      async read(into) {
        const size = await stream.read(into);
        if (size > 0) await record(into.subarray(0, size));
        return size;
      },
      close: () => stream.close(),
    };
  }
  return { ...pipe, open };
}

/** Returns a log file with the same name and modification time whose content is `bytes`. */
export function createMemoryFile({ name, modifiedMs }: LogFile, bytes: Uint8Array): LogFile {
  const open = async () => new NodeByteStream(await toReadable([bytes]));
  return { name, modifiedMs, size: bytes.length, open };
}

/** Streams are loaded on demand, because a search of plain files starts faster without them. */
async function toReadable(pieces: readonly Uint8Array[]): Promise<Readable> {
  return (await import("node:stream")).Readable.from(pieces);
}

const PIECE_BYTES = 1 << 18;
const NEWLINE = 10;

async function openArchive(
  name: string,
  source: Readable,
  kind: "tar" | "zip",
): Promise<LogFile[]> {
  const { extractArchive } = await import("./archive.ts");
  const files: LogFile[] = [];
  for (const member of await extractArchive(source, kind)) {
    const inside = await openLogFiles(member.path, `${name}/${member.name}`);
    files.push(...inside.map((file) => ({ ...file, modifiedMs: member.modifiedMs })));
  }
  return files;
}

function readHead(path: string): Uint8Array {
  const file = openSync(path, "r");
  try {
    const head = new Uint8Array(HEAD_BYTES);
    return head.subarray(0, readSync(file, head, 0, HEAD_BYTES, 0));
  } finally {
    closeSync(file);
  }
}

/**
 * Returns the current file offset of stdin. It is not 0 if the shell has already consumed lines, as
 * in `{ read header; lokits …; } < file`.
 */
function readStdinOffset(): number {
  try {
    return Number(/^pos:\s*(\d+)/m.exec(readFileSync("/proc/self/fdinfo/0", "utf8"))?.[1] ?? 0);
  } catch {
    // Only Linux exposes the offset.
    return 0;
  }
}

/** Reads the first bytes of a stream into `head`, without losing them for the next reader. */
async function peek(
  source: Readable,
): Promise<{ head: Uint8Array; readFromStart: () => Readable }> {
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
      // Do not wait for more of a line-by-line stream: no compressed format starts with a line of
      // text.
      if (value.includes(NEWLINE) && detectContainerFormat(value) === undefined) break;
    } catch (error) {
      // The error is deferred until the reader has received the bytes that came before it.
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
  const { Readable } = await import("node:stream");
  const readFromStart = () => {
    const whole = Readable.from(all(), { objectMode: false, highWaterMark: PIECE_BYTES });
    whole.on("close", () => source.destroy());
    return whole;
  };
  return { head: Buffer.concat(pieces), readFromStart };
}
