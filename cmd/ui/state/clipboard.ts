/**
 * Copies text to the clipboard. Over plain HTTP there is no Clipboard API, so it falls back to
 * `execCommand`.
 */
import { notify } from "./notice.ts";

export async function copyToClipboard(text: string, description: string): Promise<void> {
  const isCopied = await navigator.clipboard?.writeText(text).then(
    () => true,
    () => false,
  );
  notify(
    isCopied === true || copyByCommand(text)
      ? `${description} copied`
      : `${description} could not be copied`,
  );
}

function copyByCommand(text: string): boolean {
  const field = document.createElement("textarea");
  field.value = text;
  field.className = "visually-hidden";
  // Within an open dialog nothing outside can be selected.
  const parent = document.querySelector("dialog[open]") ?? document.body;
  const focused = document.activeElement;
  parent.append(field);
  field.focus({ preventScroll: true });
  field.select();
  const isCopied = document.execCommand("copy");
  field.remove();
  if (focused instanceof HTMLElement) focused.focus({ preventScroll: true });
  return isCopied;
}
