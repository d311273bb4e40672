/**
 * Saves every line of a search to a file. Over plain HTTP there is no file picker API, so it builds
 * a blob, which the browser may keep on disk.
 */
import { FILE_FORMATS, type FileFormat } from "../text/file-formats.ts";
import { streamLines } from "./fetch-lines.ts";
import { LineReader } from "./line.ts";
import type { SearchRequest } from "./search.ts";

export const MAX_DOWNLOAD_BYTES = 500e6;

export interface DownloadOptions {
  readonly format: FileFormat;
  readonly gzip: boolean;
  /** The fields that get their own column in CSV output. */
  readonly columns: readonly string[];
  readonly progress: (lines: number, bytes: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Writes the oldest line first and returns the server's warnings. A truncated response saves no
 * file.
 */
export async function download(
  { query, start, end }: SearchRequest,
  options: DownloadOptions,
): Promise<readonly string[]> {
  const { format, gzip, columns, progress, signal } = options;
  const { head, print } = FILE_FORMATS[format];
  const parts = [new Blob([head?.(columns) ?? ""])];
  const reader = new LineReader();
  let count = 0;
  let bytes = 0;
  for await (const lines of streamLines(
    { query, start, end, limit: 0, direction: "forward" },
    signal,
    reader,
  )) {
    const part = new Blob([lines.map((line) => print(line, columns)).join("")]);
    parts.push(part);
    progress((count += lines.length), (bytes += part.size));
    if (bytes > MAX_DOWNLOAD_BYTES) throw new Error("nothing was saved");
  }
  const whole = new Blob(parts);
  const file = gzip
    ? await new Response(whole.stream().pipeThrough(new CompressionStream("gzip"))).blob()
    : whole;
  signal.throwIfAborted();
  saveFile(file, gzip ? `${format}.gz` : format);
  return reader.trailer.warnings ?? [];
}

export function saveFile(content: Blob | string, extension: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  link.download = `lokits-${new Date().toISOString().slice(0, 19).replaceAll(":", "")}Z.${extension}`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
