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

const DEFAULT_STYLE = { hue: "", weight: "", slant: "", decoration: "" };
const STYLE_CHANGES: Readonly<Record<number, Partial<typeof DEFAULT_STYLE>>> = {
  0: DEFAULT_STYLE,
  1: { weight: "bold" },
  3: { slant: "italic" },
  4: { decoration: "underline" },
  22: { weight: "" },
  23: { slant: "" },
  24: { decoration: "" },
};
const EXTENDED_TEXT_COLOUR = 38;
const EXTENDED_BACKGROUND_COLOUR = 48;
const EXTENDED_UNDERLINE_COLOUR = 58;

/** Splits a log line at its terminal colour codes into runs of text, each with its CSS classes. */
export function ansiSpans(text: string): Span[] {
  const style = { ...DEFAULT_STYLE };
  const spans: Span[] = [];
  // split() alternates between text and the captured codes, such as `1;31`.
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
      if (code in STYLE_CHANGES) Object.assign(style, STYLE_CHANGES[code]);
      else if (code === EXTENDED_TEXT_COLOUR) style.hue = readExtendedColour(codes);
      else if (code === EXTENDED_BACKGROUND_COLOUR || code === EXTENDED_UNDERLINE_COLOUR)
        // The colour is ignored, but its arguments must be consumed.
        readExtendedColour(codes);
      else if (isBasicTextColour(code)) style.hue = HUES[code % 10] ?? "";
    }
  }
  return spans;
}

/** The last digit is the index of the hue. Codes from 90 are bright, and 39 is the default. */
function isBasicTextColour(code: number): boolean {
  return (code >= 30 && code <= 39) || (code >= 90 && code <= 97);
}

/**
 * Consumes the arguments of an extended colour code and returns its hue. They are either `2;r;g;b`
 * or `5;n`, where n is a named colour (0-15), a position in a 6×6×6 colour cube (16-231) or a grey.
 */
function readExtendedColour(codes: number[]): string {
  const isRgb = codes.shift() === 2;
  if (isRgb) return nearestHue(codes.splice(0, 3));
  const paletteIndex = codes.shift() ?? 0;
  if (paletteIndex < 16) return HUES[paletteIndex % HUES.length]!;
  const isGrey = paletteIndex > 231;
  if (isGrey) return "";
  // The position's three base-6 digits are red, green and blue.
  const cubePosition = paletteIndex - 16;
  return nearestHue([36, 6, 1].map((placeValue) => Math.floor(cubePosition / placeValue) % 6));
}

/**
 * Takes red, green and blue values. A channel is on if it is nearer to the strongest than to the
 * weakest.
 */
function nearestHue(channels: readonly number[]): string {
  const middle = (Math.max(...channels) + Math.min(...channels)) / 2;
  let hueBits = 0;
  for (const [bit, channel] of channels.entries()) {
    if (channel > middle) hueBits |= 1 << bit;
  }
  return HUES[hueBits]!;
}
