/** Converts the state of a regex DFA, an array of numbers, into a string for use as a Map key. */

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
    // `apply` is faster than spreading, which goes through an iterator.
    text += String.fromCharCode.apply(null, part as unknown as number[]);
  }
  return text;
}
