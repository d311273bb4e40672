/** Tracks which dialog is open. At most one dialog is open at a time. */
import { signal } from "@preact/signals";
import type { Line } from "./line.ts";
import { type LineRef, toLineRef } from "./line-ref.ts";
import { formatSelector } from "./query-edit.ts";
import { view } from "./view.ts";

export type DialogName =
  | "AlertDialog"
  | "LogqlDialog"
  | "ContextDialog"
  | "ColumnsDialog"
  | "CostDialog"
  | "CountsDialog"
  | "DifferenceDialog"
  | "DownloadDialog"
  | "ExplainDialog"
  | "FieldsDialog"
  | "HistoryDialog"
  | "ShortcutsDialog"
  | "PlainDialog"
  | "SavedDialog"
  | "ShareDialog"
  | "TenantDialog";

export const dialog = signal<DialogName | undefined>(undefined);
/** The line whose context is shown, and the streams in which to find it. */
export const contextTarget = signal<
  { readonly lineRef: LineRef; readonly selector: string } | undefined
>(undefined);

export function openDialog(name: DialogName): void {
  dialog.value = name;
}

export function closeDialog(): void {
  dialog.value = undefined;
}

export function showContext(line: Line): void {
  showContextAt(toLineRef(line), formatSelector(line.labels.stream));
}

export function showContextAt(lineRef: LineRef, selector: string): void {
  // The text that such a stage makes is not the stored one, so only the time identifies the line.
  const isReformatted = /\|\s*(line_format|decolorize|unpack)\b/.test(view.value.query);
  contextTarget.value = { lineRef: isReformatted ? { ...lineRef, hash: "" } : lineRef, selector };
  openDialog("ContextDialog");
}
