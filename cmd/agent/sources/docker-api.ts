/**
 * A client for the Docker Engine API, over a Unix socket or TCP. Request paths carry no version, so
 * the daemon uses its own.
 *
 * The client uses node:http because fetch allows only 256 concurrent requests. Every followed
 * container keeps a request open, which could leave none for pushes.
 */
import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import { json, text } from "node:stream/consumers";
import { asString } from "../../../core/agent/config/values.ts";
import type { Item } from "../../../core/config/value.ts";
import { HttpClient } from "../../platform/http-client.ts";

const REQUEST_TIMEOUT_MS = 30_000;

export class DockerNotFoundError extends Error {}

export class DockerApi {
  readonly #client: HttpClient;
  readonly #origin: string;
  readonly #socketPath: string | undefined;

  constructor(settings: Item) {
    const host = asString(settings["host"]);
    const [, scheme, address] = /^(unix|tcp|https?):\/\/(.+?)\/?$/.exec(host) ?? [];
    if (address === undefined)
      throw new Error(`host is "${host}", want unix://, tcp://, http:// or https://`);
    if (asString(settings["proxy_url"]) !== "")
      throw new Error("proxy_url is not supported for Docker");
    this.#client = new HttpClient(settings);
    const isTls =
      scheme === "https" || (scheme === "tcp" && Object.keys(this.#client.tls()).length > 0);
    this.#socketPath = scheme === "unix" ? address : undefined;
    this.#origin =
      scheme === "unix" ? "http://localhost" : `${isTls ? "https" : "http"}://${address}`;
  }

  /** Fetches a JSON array, such as the containers at `/containers/json`. */
  async list<T>(path: string, signal: AbortSignal): Promise<T[]> {
    const items = await this.get(path, signal);
    if (!Array.isArray(items)) throw new Error(`the response to ${path} is not a list`);
    return items as T[];
  }

  async get<T>(path: string, signal: AbortSignal): Promise<T> {
    return (await json(await this.open(path, withTimeout(signal)))) as T;
  }

  /** Sends a GET request and returns the response stream. Rejects unless the status is 200. */
  async open(path: string, signal: AbortSignal): Promise<IncomingMessage> {
    const authorization = await this.#client.authorization(signal);
    const { serverName: servername, ...tls } = this.#client.tls();
    const headers = authorization === undefined ? {} : { authorization };
    // Each of possibly hundreds of requests gets its own signal, because more than ten listeners
    // trigger a warning.
    const options = {
      ...tls,
      servername,
      headers,
      socketPath: this.#socketPath,
      agent: false,
      signal: AbortSignal.any([signal]),
    };
    const { get } = this.#origin.startsWith("https:") ? https : http;
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      get(this.#origin + path, options, resolve).on("error", reject),
    );
    if (response.statusCode === 200) return response;
    const message = `Docker returned ${response.statusCode}: ${readErrorText(await text(response))
      .slice(0, 500)
      .trim()}`;
    throw response.statusCode === 404 ? new DockerNotFoundError(message) : new Error(message);
  }
}

/** The daemon sends an error as JSON, but a proxy may not. */
function readErrorText(body: string): string {
  try {
    return String(JSON.parse(body).message ?? body);
  } catch {
    return body;
  }
}

export function withTimeout(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]);
}
