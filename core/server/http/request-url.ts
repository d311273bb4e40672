/**
 * Parses a request's URL. For an HTTP/1.0 request without a host, runtimes supply only the path.
 */

/**
 * The origin assumed for a request without a host. This cannot weaken the protection against DNS
 * rebinding, because browsers always send a Host header.
 */
const FALLBACK_ORIGIN = "http://localhost";

export function parseRequestUrl({ url }: Pick<Request, "url">): URL {
  // Concatenate instead of using a base URL, which would read `//name/x` as another host.
  return new URL(url.startsWith("/") ? FALLBACK_ORIGIN + url : url);
}
