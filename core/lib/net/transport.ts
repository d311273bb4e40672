/** The certificates and the proxy of an outbound connection, in the form that Bun's `fetch` takes. */
export interface Transport {
  readonly tls?: {
    readonly ca?: string;
    readonly cert?: string;
    readonly key?: string;
    readonly serverName?: string;
    readonly rejectUnauthorized?: boolean;
  };
  readonly proxy?: string;
  /** A Unix socket to connect to instead of the URL's host. */
  readonly unix?: string;
}
/** `fetch` with the program's CA certificates and proxy settings. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;
