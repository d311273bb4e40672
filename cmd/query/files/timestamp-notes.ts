/**
 * Builds the messages that tell the user when timestamps in log files were missing or had to be
 * guessed, such as a date without a year. Each pass over a file has its own timestamp parser
 * (`LineTimestamper`), which records these facts.
 */

import type { TimeGuess } from "../../../core/analysis/logfile/time-of-day-parser.ts";
import { getFieldName } from "../../../core/analysis/logfile/time-position.ts";
import type { InputFile } from "./input-file.ts";

const GUESS_MESSAGES: Readonly<
  Record<TimeGuess, (zone: string, inputs: readonly InputFile[]) => string>
> = {
  zone: (zone) => `times without a zone were read as ${zone} (see --timezone)`,
  abbreviation: (zone) =>
    `a zone abbreviation is ambiguous, so times were read as ${zone} (see --timezone)`,
  year: () => "dates have no year, so it was taken from the modification time",
  order: () => "dates without a year jump back or skip over 200 days, so some years may be wrong",
  date: () => "times have no date, so days were counted back from the modification time",
  position: (_, inputs) => {
    const names = inputs.flatMap(
      ({ timestampers }) => getFieldName(timestampers[0]!.state.detectedFormat.position) ?? [],
    );
    const fields = names.length === 0 ? "" : `, in ${[...new Set(names)].join(" or ")}`;
    return `the format is unknown, so the date that most lines have was used${fields} (see --time-format and --timestamp-field)`;
  },
  "day-order": () => "dates such as 01/04 were read month first (see --time-format)",
  "day-first": () => "dates such as 01-04 were read day first (see --time-format)",
  "repeated-hour": (zone) =>
    `times in the hour that ${zone} repeats were placed by the order of the lines`,
};

const MAX_LISTED_FILES = 3;

export function hasNoTimes({ timestampers, isEmpty }: InputFile): boolean {
  return !isEmpty && !timestampers.some(({ hasFoundTimestamp }) => hasFoundTimestamp);
}

/**
 * Returns messages about files that have no timestamps at all, and files in which only some lines
 * lack one.
 */
export function describeMissingTimes(inputs: readonly InputFile[]): string[] {
  const hint = "(see --time-format and --timestamp-field)";
  // Passes over a file see the same lines, so take the largest count instead of the sum.
  const countUntimedLines = ({ timestampers }: InputFile) =>
    Math.max(...timestampers.map((timestamper) => timestamper.untimed));
  const count = inputs.reduce((sum, input) => sum + countUntimedLines(input), 0);
  return [
    ...withFileNames(
      inputs.filter(hasNoTimes),
      `no timestamp was found in the lines, so the modification time is used ${hint}`,
    ),
    ...withFileNames(
      inputs.filter((input) => countUntimedLines(input) > 0),
      `no timestamp was found in ${count} of the lines, so the previous line's timestamp is used ${hint}`,
    ),
  ];
}

/**
 * Returns one message for each kind of guess that was made. The time zone message is omitted if the
 * user specified a zone.
 */
export function describeGuessedTimes(
  inputs: readonly InputFile[],
  zone: string,
  { isZoneGiven }: { isZoneGiven: boolean },
): string[] {
  return (Object.keys(GUESS_MESSAGES) as TimeGuess[])
    .filter((guess) => guess !== "zone" || !isZoneGiven)
    .flatMap((guess) =>
      withFileNames(
        inputs.filter(({ timestampers }) => timestampers.some(({ guesses }) => guesses.has(guess))),
        GUESS_MESSAGES[guess](zone, inputs),
      ),
    );
}

function withFileNames(inputs: readonly InputFile[], note: string): string[] {
  if (inputs.length === 0) return [];
  const names = inputs.slice(0, MAX_LISTED_FILES).map(({ name }) => name);
  const overflowNote =
    inputs.length > MAX_LISTED_FILES ? ` and ${inputs.length - MAX_LISTED_FILES} more` : "";
  return [`${names.join(", ")}${overflowNote}: ${note}`];
}
