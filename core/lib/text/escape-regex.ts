/** Returns a regular expression, for RE2 or JavaScript, that matches the text literally. */
export function escapeRegex(text: string): string {
  return text.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&");
}
