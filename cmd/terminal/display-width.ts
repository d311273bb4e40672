/** Measures text in terminal columns. */

const COLOUR_OR_ZERO_WIDTH = /\x1b\[[\d;:]*m|[\p{M}\p{Cf}]/gu;
/** The wide and full-width blocks of Unicode's East Asian Width property, and emoji. */
const WIDE =
  /[\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff01-\uff60\uffe0-\uffe6\u{20000}-\u{3fffd}\p{Emoji_Presentation}]/gu;

export function getDisplayWidth(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  return [...text.replace(COLOUR_OR_ZERO_WIDTH, "").replace(WIDE, "  ")].length;
}

/** Adds the spaces that `text` lacks to fill `width` columns. */
export function padToWidth(text: string, width: number): string {
  return text + " ".repeat(Math.max(0, width - getDisplayWidth(text)));
}
