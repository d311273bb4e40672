/**
 * The HTTP client with which the log-shipping agent posts a batch of lines to Loki's push API. It
 * makes a single attempt and reports the outcome. Retrying is left to the caller.
 */

import type { ClientConfig } from "../../../core/agent/config/client.ts";
import type { Post, PushResult } from "../../../core/agent/sender.ts";
import { IDEMPOTENCY_HEADER } from "../../../core/ingest/distributor/idempotency.ts";
import { describeConnectionError } from "../../client/response.ts";
import { HttpClient } from "../../platform/http-client.ts";
import { readTextFileSync } from "../../platform/text-file.ts";
import { VERSION } from "../../platform/version.ts";

/** How long shutdown waits for servers that are still accepting pushes. */
export const SHUTDOWN_GRACE_MS = 5000;
/** How much of an error response is read. */
const MAX_ERROR_BODY_CHARS = 1024;
const MAX_REDIRECTS = 5;
/** Reported in place of an HTTP status after a timeout, a connection error or the like. */
const NO_USABLE_RESPONSE = -1;
const NOT_PRINTABLE_ASCII = /[^ -~]/;
const INVALID_HEADER_CHARACTER = /[^\t -~]/;

/** Returns a function that posts a batch. Network failures are returned, not thrown. */
export function createPushClient({
  url,
  timeoutMs,
  headers,
  httpHeaders,
  http,
}: ClientConfig): Post {
  const client = new HttpClient(http);
  const followsRedirects = http["follow_redirects"] !== false;
  const baseHeaders = new Headers(headers);
  baseHeaders.set("Content-Type", "application/x-protobuf");
  baseHeaders.set("User-Agent", `lokits/${VERSION}`);
  return async (body, { tenant, id }, signal) => {
    // A stage may extract the tenant from a log line, so it can be invalid. Report a permanent
    // error, because retrying this batch would block all others.
    if (NOT_PRINTABLE_ASCII.test(tenant))
      return { status: 400, text: "the tenant contains characters that are invalid in a header" };
    const requestSignal =
      timeoutMs > 0 ? AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]) : signal;
    const request = {
      method: "POST",
      body: body as Uint8Array<ArrayBuffer>,
      signal: requestSignal,
      headers: new Headers(baseHeaders),
    };
    if (tenant !== "") request.headers.set("X-Scope-OrgID", tenant);
    if (id !== "") request.headers.set(IDEMPOTENCY_HEADER, `"${id}"`);
    try {
      for (const { name, text, isFile } of httpHeaders) {
        const value = isFile ? readTextFileSync(text).trim() : text;
        // Validate the value here, because the error thrown by `append` would include the secret.
        if (INVALID_HEADER_CHARACTER.test(value))
          return { status: NO_USABLE_RESPONSE, text: `http_headers: ${name} has an invalid value` };
        request.headers.append(name, value);
      }
      let target = url;
      for (let hop = 0; ; hop++) {
        const response = await client.fetch(target, request);
        const location = response.headers.get("location");
        // Follow only 307 and 308. Other redirects turn the POST into a GET, whose 200 would look
        // like a successful push.
        const isRedirect =
          (response.status === 307 || response.status === 308) && location !== null;
        if (!isRedirect || !followsRedirects || hop === MAX_REDIRECTS)
          return await toPushResult(response);
        const redirectUrl = new URL(location, target);
        // The request's credentials must not be sent to another origin.
        if (redirectUrl.origin !== new URL(target).origin) return await toPushResult(response);
        target = redirectUrl.href;
      }
    } catch (error) {
      const timedOut = requestSignal.aborted && !signal.aborted;
      return {
        status: NO_USABLE_RESPONSE,
        text: timedOut ? `no response within ${timeoutMs} ms` : describeConnectionError(error),
      };
    }
  };
}

async function toPushResult(response: Response): Promise<PushResult> {
  const { status, statusText } = response;
  if (response.ok) {
    await response.body?.cancel();
    // An HTML response is a login page or the wrong server, so the lines were not stored.
    const isWebPage =
      status === 200 &&
      /^text\/html/i.test(response.headers.get("content-type") ?? "") &&
      response.headers.get("content-length") !== "0";
    return isWebPage
      ? {
          status: NO_USABLE_RESPONSE,
          text: "the response is a web page; check that the URL is a push endpoint",
        }
      : { status, text: "" };
  }
  const [line = ""] = (await readBodyPrefix(response)).split("\n");
  return {
    status,
    text: `server returned HTTP status ${status} ${statusText} (${status}): ${line}`,
  };
}

/** Reads only the start of the body, which may be endless. */
async function readBodyPrefix(response: Response): Promise<string> {
  let text = "";
  const decoder = new TextDecoder();
  for await (const chunk of response.body ?? []) {
    text += decoder.decode(chunk as Uint8Array, { stream: true });
    if (text.length >= MAX_ERROR_BODY_CHARS) break;
  }
  return text.slice(0, MAX_ERROR_BODY_CHARS);
}
