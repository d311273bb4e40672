/** Sends the pushes of a benchmark. */

/** The maximum number of attempts for a push that gets a 429 or 5xx response. */
const MAX_ATTEMPTS = 50;

/** Sends a protobuf push body, and retries while the server is busy. Returns the number of retries. */
export async function post(
  url: string,
  body: Uint8Array<ArrayBuffer>,
  extraHeaders: Record<string, string> = {},
): Promise<number> {
  const headers = { "Content-Type": "application/x-protobuf", ...extraHeaders };
  for (let attempt = 1; ; attempt++) {
    const response = await fetch(url, { method: "POST", headers, body });
    const text = await response.text();
    if (response.ok) return attempt - 1;
    const isBusy = response.status === 429 || response.status >= 500;
    if (!isBusy || attempt === MAX_ATTEMPTS)
      throw new Error(`push: ${response.status} ${text.slice(0, 200)}`);
    await new Promise((resolve) => setTimeout(resolve, 50 * attempt));
  }
}
