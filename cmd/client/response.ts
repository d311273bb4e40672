/**
 * Reads and validates JSON responses. A wrong --addr often reaches a proxy's page instead of Loki.
 */

/** Maximum characters of an unexpected response to show. */
const MAX_EXCERPT = 200;

/** Parses the body. Throws with an excerpt if it is not JSON. */
export async function readResponseJson(response: Response): Promise<unknown> {
  const text = await response.text();
  try {
    return JSON.parse(text);
  } catch {
    const type = response.headers.get("content-type") ?? "no content type";
    throw new Error(
      `the response is not Loki's JSON but ${text.length} characters of ${type}: ${excerpt(text)}; check --addr`,
    );
  }
}

/**
 * Returns an array field of a response. A null or missing field counts as empty, because Go servers
 * encode empty lists that way.
 */
export function getListField<T>(body: unknown, name: string): readonly T[] {
  const value = getField(body, name) ?? [];
  if (!Array.isArray(value)) throw unexpectedResponse(`a list "${name}"`, body);
  return value as T[];
}

export function getNumberField(body: unknown, name: string): number {
  const value = getField(body, name);
  if (typeof value !== "number") throw unexpectedResponse(`a number "${name}"`, body);
  return value;
}

/** Creates the error for a JSON response that does not have the expected shape. */
export function unexpectedResponse(expected: string, body: unknown): Error {
  const text = excerpt(JSON.stringify(body) ?? "nothing");
  return new Error(`invalid response: expected ${expected}, got ${text}; check --addr`);
}

/** Collapses whitespace and truncates the text for use in an error message. */
export function excerpt(text: string): string {
  const line = text.replaceAll(/\s+/g, " ").trim();
  return line.length <= MAX_EXCERPT ? line : `${line.slice(0, MAX_EXCERPT)}…`;
}

function getField(body: unknown, name: string): unknown {
  if (typeof body !== "object" || body === null)
    throw unexpectedResponse(`an object with "${name}"`, body);
  return (body as Record<string, unknown>)[name];
}

/** Matches the advice for programmers that Bun appends to network errors. */
const ADVICE =
  /( Is the computer able to access the url\?| For more information, pass .*| fetching ".*"\.?)$/;

/** Explains to a command-line user why a request got no response. */
export function describeConnectionError(error: unknown): string {
  const message = (error instanceof Error ? error.message : String(error)).replace(ADVICE, "");
  // Bun starts the message with the system error code. Node has it in `code`, with HPE_* for
  // invalid HTTP.
  const code = String((error as { code?: unknown } | undefined)?.code).replace(
    /^HPE_.*/,
    "ECONNRESET",
  );
  const lacksCode = /^E[A-Z]+$/.test(code) && !message.startsWith(code);
  const text = lacksCode ? `${code}: ${message.replace(` ${code}`, "")}` : message;
  const isCertificateError = /certificate|_CERT_/i.test(text);
  return excerpt(text) + (isCertificateError ? " (--ca-cert names a certificate to trust)" : "");
}
