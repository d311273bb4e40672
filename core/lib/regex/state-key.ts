/** Converts the state of a regex DFA, an array of numbers, into a string for use as a Map key. */

/** An argument count that every runtime accepts. */
const MAX_CALL_ARGUMENTS = 8192;

/**
 * Turns each number into one UTF-16 code unit. Strings are the fastest keys to hash and compare.
 */
export function stringFromUnits(units: Uint16Array): string {
  let text = "";
  for (let offset = 0; offset < units.length; offset += MAX_CALL_ARGUMENTS) {
    const part =
      offset === 0 && units.length <= MAX_CALL_ARGUMENTS
        ? units
        : units.subarray(offset, offset + MAX_CALL_ARGUMENTS);
    // `apply` is faster than spreading, which goes through an iterator.
    text += String.fromCharCode.apply(null, part as unknown as number[]);
  }
  return text;
}
