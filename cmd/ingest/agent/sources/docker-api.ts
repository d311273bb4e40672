/**
 * Asks Docker's daemon, at its socket or over TCP. Paths have no version, so each daemon answers in its own. It goes by
 * node:http and not by fetch, which has room for 256 requests at once: each container keeps one, and pushes would wait.
 */
import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import { json, text } from "node:stream/consumers";
import { textOf } from "../../../../core/agent/config/raw.ts";
import type { Item } from "../../../../core/config/value.ts";
import { HttpClient } from "../../../common/http-client.ts";

const LIST_MS = 30_000;

export class NotFound extends Error {}

export class DockerApi {
  readonly #client: HttpClient;
  readonly #origin: string;
  readonly #socketPath: string | undefined;

  constructor(settings: Item) {
    const host = textOf(settings["host"]);
    const [, scheme, rest] = /^(unix|tcp|https?):\/\/(.+?)\/?$/.exec(host) ?? [];
    if (rest === undefined)
      throw new Error(`host is "${host}", want unix://, tcp://, http:// or https://`);
    if (textOf(settings["proxy_url"]) !== "")
      throw new Error("lokits does not reach Docker through a proxy_url");
    this.#client = new HttpClient(settings);
    const isTls =
      scheme === "https" || (scheme === "tcp" && Object.keys(this.#client.tls()).length > 0);
    this.#socketPath = scheme === "unix" ? rest : undefined;
    this.#origin = scheme === "unix" ? "http://localhost" : `${isTls ? "https" : "http"}://${rest}`;
  }

  async list<T>(path: string, signal: AbortSignal): Promise<T[]> {
    const found = await json(
      await this.open(path, AbortSignal.any([signal, AbortSignal.timeout(LIST_MS)])),
    );
    if (!Array.isArray(found)) throw new Error(`the answer to ${path} is no list`);
    return found as T[];
  }

  async hasBody(path: string, signal: AbortSignal): Promise<boolean> {
    return (
      (await text(
        await this.open(path, AbortSignal.any([signal, AbortSignal.timeout(LIST_MS)])),
      )) !== ""
    );
  }

  /** Rejects unless the answer is 200. */
  async open(path: string, signal: AbortSignal): Promise<IncomingMessage> {
    const authorization = await this.#client.authorization(signal);
    const { serverName: servername, ...tls } = this.#client.tls();
    const headers = authorization === undefined ? {} : { authorization };
    // A signal of its own: there may be hundreds of requests, and more than ten listeners are warned of.
    const options = {
      ...tls,
      servername,
      headers,
      socketPath: this.#socketPath,
      agent: false,
      signal: AbortSignal.any([signal]),
    };
    const { get } = this.#origin.startsWith("https:") ? https : http;
    const answer = await new Promise<IncomingMessage>((resolve, reject) =>
      get(this.#origin + path, options, resolve).on("error", reject),
    );
    if (answer.statusCode === 200) return answer;
    const message = `Docker answers ${answer.statusCode}: ${(await text(answer)).slice(0, 500).trim()}`;
    throw answer.statusCode === 404 ? new NotFound(message) : new Error(message);
  }
}
