/** The text that the user has selected within one log line. */
import { signal } from "@preact/signals";
import { bareName } from "../../../core/logql/stages/name-table.ts";
import { sanitizeName } from "../../../core/logql/stages/sanitize.ts";
import type { Filter } from "./filter.ts";
import type { Line } from "./line.ts";
import { extractFields } from "./line-fields.ts";
import { rows } from "./rows.ts";
import { activeSearch } from "./search.ts";

export const selectedText = signal<{ text: string; filter: Filter } | undefined>(undefined);

activeSearch.subscribe(() => (selectedText.value = undefined));

document.addEventListener("selectionchange", () => {
  const selection = getSelection();
  const text = String(selection).trim();
  const row = selection?.anchorNode?.parentElement?.closest("#lines .line");
  const line = row && rows.value[Number(row.ariaRowIndex) - 1];
  const filter = line && text !== "" ? chooseFilter(text, line) : undefined;
  selectedText.value = filter && { text, filter };
});

/** A row shows decoded fields, so its text can differ from the stored line. Undefined if no filter would match. */
function chooseFilter(text: string, line: Line): Filter | undefined {
  const fields = extractFields(line);
  const [, name = "", value] = /^([^\s=]+)="?(.*?)"?$/.exec(text) ?? [];
  const field = fields.find(
    (item) => bareName(item.name) === sanitizeName(name) && item.value === value,
  );
  if (field) return { kind: "field", field };
  if (!line.text.includes(text))
    return fields.some((item) => item.value.includes(text)) ? { kind: "phrase", text } : undefined;
  const isId = /\d/.test(text) && line.text.match(/\w+(?:[.-]\w+)*/g)?.includes(text);
  return isId ? { kind: "value", value: text } : { kind: "text", text };
}
