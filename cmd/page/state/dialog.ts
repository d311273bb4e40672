/** Which dialog is open: one at a time. */
import { signal } from "@preact/signals";
import type { Line } from "./line.ts";
import { type Place, placeOf } from "./line-place.ts";
import { selectorFor } from "./query-edit.ts";

export type DialogName =
  | "AroundDialog"
  | "ColumnsDialog"
  | "CostDialog"
  | "CountsDialog"
  | "DifferenceDialog"
  | "DownloadDialog"
  | "ExplainDialog"
  | "FieldsDialog"
  | "HistoryDialog"
  | "KeysDialog"
  | "PlainDialog"
  | "SavedDialog"
  | "ShareDialog"
  | "TenantDialog";

export const dialog = signal<DialogName | undefined>(undefined);
/** The line whose neighbours are shown, and the streams in which it is looked for. */
export const around = signal<{ readonly place: Place; readonly selector: string } | undefined>(
  undefined,
);

export function openDialog(name: DialogName): void {
  dialog.value = name;
}

export function closeDialog(): void {
  dialog.value = undefined;
}

export function showAround(line: Line): void {
  showPlace(placeOf(line), selectorFor(line.labels.stream));
}

export function showPlace(place: Place, selector: string): void {
  around.value = { place, selector };
  openDialog("AroundDialog");
}
