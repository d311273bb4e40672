/**
 * The web UI's client for the server's HTTP API. It adds the tenant and credentials to each
 * request, and shows the sign-in screen if they are rejected. Every path is relative to the page,
 * so the UI works under any path prefix.
 */
import {
  acceptsPasswords,
  credentials,
  forgetLinkKey,
  needsSignIn,
  offersSingleSignOn,
  retryAfterSeconds,
} from "./credentials.ts";
import { view } from "./view.ts";

export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly status: number;

  constructor(status: number, text: string) {
    super(text);
    this.status = status;
  }
}

export interface RequestOptions {
  readonly method?: string;
  readonly signal?: AbortSignal | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: BodyInit;
  /**
   * Set for a route that a proxy may guard separately, so that its 401 does not sign the user out.
   */
  readonly keepsSignIn?: boolean;
}

export type ApiParameters = Readonly<
  Record<string, string | number | bigint | boolean | undefined>
>;

/**
 * Sends a request with the current tenant and credentials. Throws an ApiError with the server's
 * message if the request fails.
 */
export async function apiFetch(path: string, options: RequestOptions = {}): Promise<Response> {
  const { tenant } = view.value;
  const headers = {
    // Over plain HTTP, browsers send no header that marks a request as made by a script.
    "X-Requested-With": "lokits",
    "X-Loki-Response-Encoding-Flags": "categorize-labels",
    ...(tenant === "" ? {} : { "X-Scope-OrgID": tenant }),
    ...(credentials.value === "" ? {} : { Authorization: credentials.value }),
    ...options.headers,
  };
  const { method = "GET", signal = null, body = null } = options;
  const response = await fetch(path, { method, headers, signal, body }).catch((error) => {
    if (signal?.aborted) throw error;
    throw new ApiError(0, "the server is not responding");
  });
  if (response.ok) return response;
  // An HTML body is a proxy's error page, so report only the status code.
  const isHtml = response.headers.get("content-type")?.startsWith("text/html");
  const text =
    (isHtml ? "" : (await response.text()).trim()) ||
    `the server returned status ${response.status}`;
  if (response.status === 401 && !options.keepsSignIn) {
    acceptsPasswords.value = !response.headers.get("www-authenticate")?.startsWith("Bearer");
    offersSingleSignOn.value = response.headers.has("x-lokits-login");
    needsSignIn.value = text.includes("no org id") ? "tenant" : "credentials";
    if (needsSignIn.value === "credentials") forgetLinkKey();
  }
  if (response.status === 429) {
    retryAfterSeconds.value = Number(response.headers.get("retry-after") ?? 0);
  }
  throw new ApiError(response.status, text);
}

/** Sends parameters in the body, which keeps searches out of access logs. */
export async function post(
  path: string,
  parameters: ApiParameters,
  options: RequestOptions = {},
): Promise<Response> {
  return await apiFetch(path, { ...options, method: "POST", body: encodeForm(parameters) });
}

export async function postJson<T>(
  path: string,
  parameters: ApiParameters,
  options: RequestOptions = {},
): Promise<T> {
  return (await (await post(path, parameters, options)).json()) as T;
}

export async function getJson<T>(path: string, signal?: AbortSignal): Promise<T> {
  return (await (
    await apiFetch(path, { signal, headers: { Accept: "application/json" } })
  ).json()) as T;
}

/** Returns the `data` member of a response from a route under `loki/api/v1/`. */
export async function fetchData<T>(
  name: string,
  parameters: ApiParameters,
  signal?: AbortSignal,
): Promise<T> {
  return (await postJson<{ data: T }>(`loki/api/v1/${name}`, parameters, { signal })).data;
}

export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function encodeForm(parameters: ApiParameters): URLSearchParams {
  const form = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) {
    if (value !== undefined && value !== "") form.set(name, String(value));
  }
  return form;
}

/** Yields the lines of a response body in batches, as they arrive. */
export async function* readBodyLines({ body }: Response): AsyncGenerator<readonly string[]> {
  if (body === null) return;
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let partialLine: string[] = [];
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) break;
      const texts = value.split("\n");
      // A long line comes in many pieces, which are joined once.
      partialLine.push(texts[0]!);
      if (texts.length === 1) continue;
      texts[0] = partialLine.join("");
      partialLine = [texts.pop()!];
      yield texts;
    }
    const rest = partialLine.join("");
    if (rest !== "") yield [rest];
  } finally {
    await reader.cancel().catch(() => {});
  }
}
