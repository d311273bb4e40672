/** What to tell the user about times that were missing or guessed. */
import type { TimeGuess } from "../../core/logfile/time-text.ts";
import type { PlainText } from "./plain-text.ts";

const GUESSES: Readonly<Record<TimeGuess, (zone: string) => string>> = {
  zone: (zone) => `times without a zone were read as ${zone} (see --timezone)`,
  abbreviation: (zone) =>
    `a zone abbreviation is ambiguous, so times were read as ${zone} (see --timezone)`,
  year: () => "dates have no year, so it was taken from the modification time",
  "day-order": () => "dates such as 01/04 were read month first (see --time-format)",
  "repeated-hour": (zone) =>
    `times in the hour that ${zone} repeats were placed by the order of the lines`,
};

const NAMES_MAX = 3;

export function hasNoTimes({ clocks, isEmpty }: PlainText): boolean {
  return !isEmpty && !clocks.some(({ isKnown }) => isKnown);
}

export function missingTimeRemarks(texts: readonly PlainText[]): string[] {
  const hint = "(see --time-format and --timestamp-field)";
  const untimed = ({ clocks }: PlainText) => Math.max(...clocks.map((clock) => clock.untimed));
  const count = texts.reduce((sum, text) => sum + untimed(text), 0);
  return [
    ...about(
      texts.filter(hasNoTimes),
      `no time was found in the lines, so the modification time is used ${hint}`,
    ),
    ...about(
      texts.filter((text) => untimed(text) > 0),
      `no time was found in ${count} of the lines, so that of the line before is used ${hint}`,
    ),
  ];
}

/** The zone is no guess when the user has named it. */
export function guessedTimeRemarks(
  texts: readonly PlainText[],
  zone: string,
  { isZoneGiven }: { isZoneGiven: boolean },
): string[] {
  return (Object.keys(GUESSES) as TimeGuess[])
    .filter((guess) => guess !== "zone" || !isZoneGiven)
    .flatMap((guess) =>
      about(
        texts.filter(({ clocks }) => clocks.some(({ guesses }) => guesses.has(guess))),
        GUESSES[guess](zone),
      ),
    );
}

function about(texts: readonly PlainText[], remark: string): string[] {
  if (texts.length === 0) return [];
  const names = texts.slice(0, NAMES_MAX).map(({ name }) => name);
  const more = texts.length > NAMES_MAX ? ` and ${texts.length - NAMES_MAX} more` : "";
  return [`${names.join(", ")}${more}: ${remark}`];
}
