/** Grafana's range variables, so that its queries can be pasted. */

/** Strings are matched only to be skipped. */
const VARIABLE = /"(?:[^"\\]|\\.)*"|`[^`]*`|\$\{?__(auto|interval|rate_interval|range)\b\}?/g;

export function expandVariables(query: string, stepSeconds: number, rangeSeconds: number): string {
  return query.replace(VARIABLE, (text, name) =>
    name ? `${name === "range" ? rangeSeconds : stepSeconds}s` : text,
  );
}

/** Valid durations of the same length, so that positions in the text stay as they are. */
export function maskVariables(query: string): string {
  return query.replace(VARIABLE, (text, name) => (name ? "1s".padStart(text.length, "0") : text));
}
