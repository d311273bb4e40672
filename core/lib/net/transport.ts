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
  /** The path of a socket that is asked in the place of the address's host. */
  readonly unix?: string;
}
/** `fetch` as the program provides it, with its authorities and proxies. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;
