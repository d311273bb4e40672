/**
 * Keeps an up-to-date copy of Kubernetes objects (pods or nodes), from which the log-shipping agent
 * finds the logs on its node.
 *
 * It follows the API's list-then-watch protocol: list the objects once, then stream their changes.
 * A watch that ends resumes from its last resource version. If that version has expired (status
 * 410), the objects are listed again.
 */

import type { KubernetesObject } from "../../../core/agent/sources/pod-labels.ts";
import type { HttpClient } from "../../platform/http-client.ts";
import { RetryLater } from "./source.ts";

const PAGE_SIZE = 500;
/**
 * The timeout after which the server is asked to end a watch. If a watch stays open much longer,
 * its connection is assumed dead.
 */
const WATCH_SECONDS = 240;
const RESPONSE_TIMEOUT_MS = 60_000;
const MAX_EVENT_CHARS = 16 << 20;
/**
 * How long a deleted object stays in the cache. A deleted pod may still be writing logs, and a
 * short-lived pod's logs may not have been read yet.
 */
const LINGER_MS = 5000;
const HTTP_GONE = 410;

interface List<T> {
  readonly metadata?: { readonly resourceVersion?: string; readonly continue?: string };
  readonly items?: readonly T[] | null;
}

type WatchEvent<T> =
  | { readonly type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK"; readonly object: T }
  | { readonly type: "ERROR"; readonly object: { code?: number; message?: string } };

export class KubernetesWatch<T extends KubernetesObject> {
  readonly #client: HttpClient;
  readonly #url: URL;
  /** Where the next watch resumes, or undefined if the objects must be listed first. */
  #resourceVersion: string | undefined;
  /** Keyed by `namespace/name`. Objects are retained while the server is unavailable. */
  objects = new Map<string, T>();
  /** Incremented on every change. */
  version = 0;

  /** `url` is the list endpoint, including selectors. */
  constructor(client: HttpClient, url: URL) {
    this.#client = client;
    this.#url = url;
  }

  async list(signal: AbortSignal): Promise<void> {
    const objects = new Map<string, T>();
    let page: List<T> = {};
    do {
      const continueToken = page.metadata?.continue ?? "";
      // The first list asks for version 0, which the API server serves from its cache without
      // querying etcd. Later lists need current data, because that cache may be older than the
      // events already seen.
      const resourceVersion = this.version === 0 && continueToken === "" ? "0" : "";
      const query = { limit: `${PAGE_SIZE}`, continue: continueToken, resourceVersion };
      page = (await (await this.#request(query, RESPONSE_TIMEOUT_MS, signal)).json()) as List<T>;
      for (const item of page.items ?? []) objects.set(getObjectKey(item), item);
    } while (page.metadata?.continue);
    this.objects = objects;
    this.#resourceVersion = page.metadata?.resourceVersion ?? "";
    this.version++;
  }

  /** Applies events until the watch ends. */
  async follow(signal: AbortSignal): Promise<void> {
    if (this.#resourceVersion === undefined) await this.list(signal);
    const query = {
      watch: "true",
      allowWatchBookmarks: "true",
      resourceVersion: this.#resourceVersion!,
      timeoutSeconds: `${WATCH_SECONDS}`,
    };
    const { body } = await this.#request(query, 1000 * WATCH_SECONDS + RESPONSE_TIMEOUT_MS, signal);
    const decoder = new TextDecoder();
    let partialLine = "";
    for await (const chunk of body ?? []) {
      const lines = (partialLine + decoder.decode(chunk as Uint8Array, { stream: true })).split(
        "\n",
      );
      partialLine = lines.pop()!;
      if (partialLine.length > MAX_EVENT_CHARS) throw new Error("unterminated watch event");
      for (const line of lines) if (line.trim() !== "" && !this.#apply(JSON.parse(line))) return;
    }
  }

  /** Applies one event to the cache. Returns false if the resource version has expired. */
  #apply({ type, object }: WatchEvent<T>): boolean {
    if (type === "ERROR") {
      this.#resourceVersion = undefined;
      if (object.code === HTTP_GONE) return false;
      throw new Error(`the watch failed with ${object.code}: ${object.message}`);
    }
    this.#resourceVersion = object.metadata.resourceVersion;
    if (type === "BOOKMARK") return true;
    const key = getObjectKey(object);
    this.objects.set(key, object);
    this.version++;
    if (type === "DELETED") setTimeout(() => this.#remove(key, object), LINGER_MS).unref();
    return true;
  }

  /** Removes a deleted object, unless a new one has taken its name. */
  #remove(key: string, object: T): void {
    if (this.objects.get(key) !== object) return;
    this.objects.delete(key);
    this.version++;
  }

  async #request(
    query: Record<string, string>,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<Response> {
    const url = new URL(this.#url);
    for (const [name, value] of Object.entries(query)) if (value) url.searchParams.set(name, value);
    const response = await this.#client.fetch(url.href, {
      headers: { Accept: "application/json", "Accept-Encoding": "identity" },
      signal: AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]),
    });
    if (response.ok) return response;
    if (response.status === HTTP_GONE) this.#resourceVersion = undefined;
    const status = (await response.json().catch(() => undefined)) as
      | { message?: string }
      | undefined;
    throw new RetryLater(
      1000 * (Number(response.headers.get("retry-after")) || 0),
      `${url.pathname} answers ${response.status}: ${status?.message ?? response.statusText}`,
    );
  }
}

function getObjectKey({ metadata }: KubernetesObject): string {
  return `${metadata.namespace ?? ""}/${metadata.name}`;
}
