/**
 * A mock of the endpoints at which cloud providers issue credentials, for tests of authentication.
 * It records each request and responds as the test chooses.
 */
import { createServer } from "node:http";

export interface TokenRequest {
  readonly path: string;
  readonly headers: Readonly<Record<string, unknown>>;
  /** The body parsed as a URL-encoded form. */
  readonly fields: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface TokenServer extends AsyncDisposable {
  readonly url: string;
  readonly requests: TokenRequest[];
}

/** `respond` returns JSON, or a Response for another status or format. */
export async function startTokenServer(
  respond: (request: TokenRequest) => object,
): Promise<TokenServer> {
  const requests: TokenRequest[] = [];
  const server = createServer(async (incoming, outgoing) => {
    const pieces: Buffer[] = [];
    for await (const piece of incoming) pieces.push(piece as Buffer);
    const body = Buffer.concat(pieces).toString();
    const { url: path = "", headers } = incoming;
    const request = { path, headers, body, fields: Object.fromEntries(new URLSearchParams(body)) };
    requests.push(request);
    const result = respond(request);
    const response = result instanceof Response ? result : Response.json(result);
    outgoing.writeHead(response.status, Object.fromEntries(response.headers));
    outgoing.end(await response.text());
  });
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  const address = server.address();
  const port = typeof address === "object" ? address?.port : 0;
  return {
    url: `http://127.0.0.1:${port}`,
    requests,
    [Symbol.asyncDispose]: () => new Promise((done) => server.close(() => done())),
  };
}

/**
 * Builds the AWS STS response to an action such as `AssumeRole`, with credentials valid for an
 * hour.
 */
export function stsResponse(action: string, accessKeyId: string): Response {
  const expiration = new Date(Date.now() + 3_600_000).toISOString();
  const keys = `<AccessKeyId>${accessKeyId}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>`;
  const result = `<Credentials>${keys}<Expiration>${expiration}</Expiration></Credentials>`;
  return new Response(
    `<${action}Response><${action}Result>${result}</${action}Result></${action}Response>`,
  );
}
