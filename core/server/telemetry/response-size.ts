/**
 * Reports the size of a response body: at once if it is known, otherwise after it has been
 * streamed.
 */
export function measureResponseSize(response: Response, onSize: (bytes: number) => void): Response {
  const { headers, body } = response;
  const contentLength = headers.get("content-length");
  if (contentLength !== null) {
    onSize(Number(contentLength));
    return response;
  }
  if (body === null) {
    onSize(0);
    return response;
  }
  let size = 0;
  const counter = new TransformStream<Uint8Array, Uint8Array>({
    transform(bytes, controller) {
      size += bytes.length;
      controller.enqueue(bytes);
    },
    flush: () => onSize(size),
  });
  const { status, statusText } = response;
  return new Response(body.pipeThrough(counter), { status, statusText, headers });
}
