/** Streaming decompression of gzip, zstd, bzip2 and xz log files. */

import { spawn } from "node:child_process";
import { PassThrough, type Readable, Transform } from "node:stream";
import * as zlib from "node:zlib";
import { ZstdFrameSplitter } from "../../core/lib/compress/zstd.ts";
import type { ContainerFormat } from "./detect-format.ts";

const PIECE_BYTES = 1 << 18;

/** Returns a stream of the decompressed bytes. For zip and tar, see archive.ts. */
export function decompressStream(
  source: Readable,
  format: Exclude<ContainerFormat, "zip" | "tar">,
): Readable {
  switch (format) {
    case "gzip":
      return pipeThrough(source, zlib.createGunzip({ chunkSize: PIECE_BYTES }));
    case "zstd":
      return decompressZstd(source);
    case "bzip2":
    case "xz":
      return decompressWithTool(source, format);
  }
}

/**
 * Bun and Deno take a truncated frame for the end of the file, and Deno drops what follows a frame
 * in the same piece.
 */
function decompressZstd(source: Readable): Readable {
  const frames = new ZstdFrameSplitter();
  const input = new Transform({
    readableObjectMode: true,
    // Reading further ahead slows a search down by a tenth.
    readableHighWaterMark: 1,
    transform(piece, _encoding, done) {
      for (const part of frames.split(piece)) this.push(part);
      done();
    },
  });
  const output = new PassThrough({
    highWaterMark: PIECE_BYTES,
    flush: (done) => done(frames.isInsideFrame ? new Error("unexpected end of file") : null),
  });
  const decoder = zlib.createZstdDecompress({ chunkSize: PIECE_BYTES });
  return [input, decoder, output].reduce(pipeThrough, source);
}

function pipeThrough(source: Readable, target: NodeJS.ReadWriteStream & Readable): Readable {
  source.on("error", (error) => target.destroy(error));
  target.on("close", () => source.destroy());
  return source.pipe(target as unknown as PassThrough);
}

/**
 * Uses the system's tool: no maintained library streams bzip2 or xz without a native build, and the
 * tools are ten times faster than JavaScript.
 */
function decompressWithTool(source: Readable, tool: "bzip2" | "xz"): Readable {
  const child = spawn(tool, ["-dc"], { stdio: ["pipe", "pipe", "pipe"] });
  const output = new PassThrough({ highWaterMark: PIECE_BYTES });
  let stderr = "";
  child.stderr.on("data", (piece: Buffer) => {
    stderr = (stderr + piece.toString()).slice(0, 1000);
  });
  // The tool may close its stdin early. Write errors are ignored, because the exit code reports any
  // failure.
  child.stdin.on("error", () => {});
  source.on("error", (error) => output.destroy(error));
  source.pipe(child.stdin);
  // The output stays open until the exit code shows whether the tool succeeded.
  child.stdout.pipe(output, { end: false });
  child.on("error", (error: NodeJS.ErrnoException) => {
    const reason = error.code === "ENOENT" ? `${tool} is not installed` : error.message;
    output.destroy(new Error(`${tool} is needed to decompress it, and ${reason}`));
  });
  child.on("close", (code) => {
    const [firstLine = ""] = stderr.trim().split("\n");
    const reasonWithoutToolName = firstLine.replace(/^.*?: /, "");
    if (code === 0) output.end();
    else output.destroy(new Error(reasonWithoutToolName || `${tool} exited with ${code}`));
  });
  output.on("close", () => {
    source.destroy();
    child.kill();
  });
  return output;
}
