/** Turns sets of an automaton's instructions into keys of a map. */

/** An argument count that every runtime accepts. */
const CALL_ARGUMENTS_MAX = 8192;

/** State keys are strings because those hash and compare fastest. */
export function stringFromUnits(units: Uint16Array): string {
  let text = "";
  for (let at = 0; at < units.length; at += CALL_ARGUMENTS_MAX) {
    const part =
      at === 0 && units.length <= CALL_ARGUMENTS_MAX
        ? units
        : units.subarray(at, at + CALL_ARGUMENTS_MAX);
    // Spreading would go through an iterator, number by number.
    text += String.fromCharCode.apply(null, part as unknown as number[]);
  }
  return text;
}
