/** Lines as files have them, by the ending of the file's name. */
import type { Line } from "../state/line.ts";
import { fieldsOf } from "../state/line-fields.ts";
import { selectorFor } from "../state/query-edit.ts";
import { exactText } from "./times.ts";

export type FileFormat = "log" | "jsonl" | "csv";

interface Printer {
  readonly name: string;
  readonly head?: (columns: readonly string[]) => string;
  readonly print: (line: Line, columns: readonly string[]) => string;
}

export const FILE_FORMATS: Readonly<Record<FileFormat, Printer>> = {
  log: { name: "Text", print: ({ time, text }) => `${exactText(BigInt(time))} ${text}\n` },
  jsonl: {
    name: "JSON lines",
    print: ({ time, text, labels: { stream, metadata, parsed } }) =>
      `${JSON.stringify({ labels: { ...stream, ...metadata, ...parsed }, line: text, timestamp: exactText(BigInt(time)) })}\n`,
  },
  csv: {
    name: "CSV",
    head: (columns) => csvRow(["time", "labels", ...columns, "line"]),
    print: (line, columns) => {
      const fields = columns.length > 0 ? fieldsOf(line) : [];
      const cells = columns.map(
        (column) => fields.find(({ name }) => name === column)?.value ?? "",
      );
      return csvRow([
        exactText(BigInt(line.time)),
        selectorFor(line.labels.stream),
        ...cells,
        line.text,
      ]);
    },
  },
};

/** RFC 4180. What a spreadsheet would run as a formula gets a `'` before it. */
export function csvRow(cells: readonly string[]): string {
  const safe = cells
    .map((cell) => (/^[=+\-@\t\r]/.test(cell) && Number.isNaN(Number(cell)) ? `'${cell}` : cell))
    // Read with `;` as the separator, our quotes do not hold: a cell begins after each `;` and line break.
    .map((cell) => cell.replace(/[;\r\n](?=[" \t]*[=+\-@])/g, "$&'"));
  return `${safe.map((cell) => (/[",;\r\n]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell)).join(",")}\r\n`;
}
