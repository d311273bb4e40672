/** Sends a batch to a server's push API and tells what it said. */
import { readFileSync } from "node:fs";
import type { ClientConfig } from "../../../../core/agent/config/client.ts";
import type { Answer, Post } from "../../../../core/agent/sender.ts";
import { BATCH_HEADER } from "../../../../core/distributor/known-batches.ts";
import { connectionFailure } from "../../../client/response.ts";
import { HttpClient } from "../../../common/http-client.ts";
import { VERSION } from "../../../common/version.ts";

/** How long servers that take something are waited for at a stop. */
export const FINISH_MS = 5000;
/** Bytes of a refusal that are told. */
const REFUSAL_MAX = 1024;
/** Addresses that a server may send us on to. */
const HOPS_MAX = 5;

export function postTo({ url, timeoutMs, headers, httpHeaders, http }: ClientConfig): Post {
  const client = new HttpClient(http);
  const follows = http["follow_redirects"] !== false;
  const own = new Headers(headers);
  own.set("Content-Type", "application/x-protobuf");
  own.set("User-Agent", `lokits/${VERSION}`);
  return async (body, { tenant, id }, signal) => {
    // A stage may take the tenant from a line. To try such a batch again would hold up all others.
    if (/[^ -~]/.test(tenant))
      return { status: 400, text: "the tenant has characters that a header cannot have" };
    const ending =
      timeoutMs > 0 ? AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]) : signal;
    const request = {
      method: "POST",
      body: body as Uint8Array<ArrayBuffer>,
      signal: ending,
      headers: new Headers(own),
    };
    if (tenant !== "") request.headers.set("X-Scope-OrgID", tenant);
    if (id !== "") request.headers.set(BATCH_HEADER, `"${id}"`);
    try {
      for (const { name, text, isFile } of httpHeaders) {
        const value = isFile ? readFileSync(text, "utf8").trim() : text;
        // The error of `append` would quote the secret.
        if (/[^\t -~]/.test(value))
          return { status: -1, text: `http_headers: ${name} has an invalid value` };
        request.headers.append(name, value);
      }
      let target = url;
      for (let hop = 0; ; hop++) {
        const answer = await client.fetch(target, request);
        const next = answer.headers.get("location");
        // Other redirects turn a push into a question, whose answer would pass for a yes.
        const leadsOn = (answer.status === 307 || answer.status === 308) && next !== null;
        if (!leadsOn || !follows || hop === HOPS_MAX) return await told(answer);
        const there = new URL(next, target);
        if (there.origin !== new URL(target).origin) return await told(answer);
        target = there.href;
      }
    } catch (error) {
      const isLate = ending.aborted && !signal.aborted;
      return {
        status: -1,
        text: isLate ? `no answer within ${timeoutMs} ms` : connectionFailure(error),
      };
    }
  };
}

async function told(answer: Response): Promise<Answer> {
  const { status, statusText } = answer;
  if (answer.ok) {
    await answer.body?.cancel();
    // A page for signing in, or the wrong server: nobody has stored these lines.
    const isPage =
      status === 200 &&
      /^text\/html/i.test(answer.headers.get("content-type") ?? "") &&
      answer.headers.get("content-length") !== "0";
    return isPage
      ? { status: -1, text: "the answer is a web page, want that of a push API" }
      : { status, text: "" };
  }
  const [line = ""] = (await beginningOf(answer)).split("\n");
  return {
    status,
    text: `server returned HTTP status ${status} ${statusText} (${status}): ${line}`,
  };
}

/** Whoever answers there may have no end. */
async function beginningOf(answer: Response): Promise<string> {
  let text = "";
  const decoder = new TextDecoder();
  for await (const piece of answer.body ?? []) {
    text += decoder.decode(piece as Uint8Array, { stream: true });
    if (text.length >= REFUSAL_MAX) break;
  }
  return text.slice(0, REFUSAL_MAX);
}
