/**
 * Saves every line of a search to a file. The lines are first collected in a blob, which the
 * browser may keep on disk, because the file picker API is unavailable over plain HTTP.
 */

import { FILE_FORMATS, type FileFormat } from "../text/file-formats.ts";
import { streamLines } from "./fetch-lines.ts";
import { listGlobalStages } from "./query-edit.ts";
import type { SearchRequest } from "./search.ts";

export const MAX_DOWNLOAD_BYTES = 500e6;

export interface DownloadOptions {
  readonly format: FileFormat;
  readonly gzip: boolean;
  /** The fields that get their own column in CSV output. */
  readonly columns: readonly string[];
  readonly onProgress: (lines: number, bytes: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Saves the lines and returns the server's warnings. A truncated response saves no
 * file.
 */
export async function download(
  { query, start, end, oldestFirst }: SearchRequest,
  options: DownloadOptions,
): Promise<readonly string[]> {
  const { format, gzip, columns, onProgress, signal } = options;
  const { formatHeader, formatLine } = FILE_FORMATS[format];
  const parts = [new Blob([formatHeader?.(columns) ?? ""])];
  let warnings: readonly string[] = [];
  // The direction decides which lines a stage such as `distinct` keeps, so it must be the list's.
  const direction = oldestFirst || listGlobalStages(query).length === 0 ? "forward" : "backward";
  let count = 0;
  let bytes = 0;
  for await (const lines of streamLines(
    // A limit of 0 requests every line.
    { query, start, end, limit: 0, direction, strict: false },
    signal,
    (trailer) => (warnings = trailer.warnings ?? []),
  )) {
    const part = new Blob([lines.map((line) => formatLine(line, columns)).join("")]);
    parts.push(part);
    count += lines.length;
    bytes += part.size;
    onProgress(count, bytes);
    // The dialog explains the size limit, based on the progress reported above.
    if (bytes > MAX_DOWNLOAD_BYTES) throw new Error("nothing was saved");
  }
  const whole = new Blob(parts);
  const file = gzip
    ? await new Response(whole.stream().pipeThrough(new CompressionStream("gzip"))).blob()
    : whole;
  signal.throwIfAborted();
  saveFile(file, gzip ? `${format}.gz` : format);
  return warnings;
}

export function saveFile(content: Blob | string, extension: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  link.download = `lokits-${new Date().toISOString().slice(0, 19).replaceAll(":", "")}Z.${extension}`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
