/** Formats log lines for download as plain text, JSON lines or CSV. */
import { formatCsvRow } from "../../../core/lib/text/csv.ts";
import type { Line } from "../state/line.ts";
import { extractFields } from "../state/line-fields.ts";
import { formatSelector } from "../state/query-edit.ts";
import { formatRfc3339 } from "./format-time.ts";

export type FileFormat = "log" | "jsonl" | "csv";

interface Formatter {
  readonly name: string;
  readonly formatHeader?: (columns: readonly string[]) => string;
  readonly formatLine: (line: Line, columns: readonly string[]) => string;
}

export const FILE_FORMATS: Readonly<Record<FileFormat, Formatter>> = {
  log: { name: "Text", formatLine: ({ time, text }) => `${formatRfc3339(BigInt(time))} ${text}\n` },
  jsonl: {
    name: "JSON lines",
    formatLine: ({ time, text, labels: { stream, metadata, parsed } }) =>
      `${JSON.stringify({ labels: { ...stream, ...metadata, ...parsed }, line: text, timestamp: formatRfc3339(BigInt(time)) })}\n`,
  },
  csv: {
    name: "CSV",
    formatHeader: (columns) => csvRow(["time", "labels", ...columns, "line"]),
    formatLine: (line, columns) => {
      const fields = columns.length > 0 ? extractFields(line) : [];
      const cells = columns.map(
        (column) => fields.find(({ name }) => name === column)?.value ?? "",
      );
      return csvRow([
        formatRfc3339(BigInt(line.time)),
        formatSelector(line.labels.stream),
        ...cells,
        line.text,
      ]);
    },
  },
};

export function csvRow(cells: readonly string[]): string {
  return `${formatCsvRow(cells)}\r\n`;
}
