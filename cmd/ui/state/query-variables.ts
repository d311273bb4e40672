/**
 * Expands Grafana's time variables, such as `$__interval`, so that users can paste queries from
 * Grafana.
 */

/**
 * Matches a variable. It also matches string literals, so that variables inside them are left
 * alone.
 */
const VARIABLE = /"(?:[^"\\]|\\.)*"|`[^`]*`|\$\{?__(auto|interval|rate_interval|range)\b\}?/g;

export function expandVariables(query: string, stepSeconds: number, rangeSeconds: number): string {
  return query.replace(VARIABLE, (text, name) =>
    name ? `${name === "range" ? rangeSeconds : stepSeconds}s` : text,
  );
}

/**
 * Replaces each variable with a valid duration of the same length, so that the query can be
 * syntax-checked without shifting offsets.
 */
export function maskVariables(query: string): string {
  return query.replace(VARIABLE, (text, name) => (name ? "1s".padStart(text.length, "0") : text));
}
