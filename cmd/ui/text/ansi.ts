/**
 * Converts ANSI colours (ECMA-48 SGR) to CSS classes. Each colour maps to the nearest of six hues
 * that are readable in both themes. Backgrounds, blinking and concealment are ignored, so no line
 * can make itself unreadable. Other codes stay text.
 */
export interface Span {
  readonly text: string;
  readonly classes: string;
}

/** Indexed by bits: red 1, green 2, blue 4. Black and white use the default text colour. */
const HUES = ["", "red", "green", "yellow", "blue", "magenta", "cyan", ""];

export function ansiSpans(text: string): Span[] {
  const style = { hue: "", weight: "", slant: "", line: "" };
  const spans: Span[] = [];
  for (const [index, piece] of text.split(/\x1b\[([\d;]*)m/).entries()) {
    if (index % 2 === 0) {
      const classes = Object.values(style)
        .flatMap((name) => (name ? `ansi-${name}` : []))
        .join(" ");
      if (piece !== "") spans.push({ text: piece, classes });
      continue;
    }
    const codes = piece.split(";").map(Number);
    while (codes.length > 0) {
      const code = codes.shift()!;
      if (code === 0) style.hue = style.weight = style.slant = style.line = "";
      else if (code === 1 || code === 22) style.weight = code === 1 ? "bold" : "";
      else if (code === 3 || code === 23) style.slant = code === 3 ? "italic" : "";
      else if (code === 4 || code === 24) style.line = code === 4 ? "underline" : "";
      else if (code === 38) style.hue = readExtendedColour(codes);
      else if (code === 48 || code === 58) readExtendedColour(codes);
      else if ((code >= 30 && code <= 39) || (code >= 90 && code <= 97))
        style.hue = HUES[code % 10] ?? "";
    }
  }
  return spans;
}

/**
 * Consumes the arguments of an extended colour code and returns its hue. They are either `2;r;g;b`
 * or `5;n`, where n is a named colour (0-15), a position in a 6×6×6 colour cube (16-231) or a grey.
 */
function readExtendedColour(codes: number[]): string {
  if (codes.shift() === 2) return nearestHue(codes.splice(0, 3));
  const number = codes.shift() ?? 0;
  if (number < 16) return HUES[number % 8]!;
  return number > 231
    ? ""
    : nearestHue([36, 6, 1].map((size) => Math.floor((number - 16) / size) % 6));
}

function nearestHue(channels: readonly number[]): string {
  const middle = (Math.max(...channels) + Math.min(...channels)) / 2;
  return HUES[channels.reduce((bits, channel, at) => bits | (channel > middle ? 1 << at : 0), 0)]!;
}
