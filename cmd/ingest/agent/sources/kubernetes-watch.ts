/**
 * Objects of Kubernetes as they are now: listed in pages, then watched from the version of the list on. A watch that ends
 * goes on from its last version; when the server has forgotten that one (410), they are listed again.
 */

import type { KubernetesObject } from "../../../../core/agent/sources/pod-labels.ts";
import type { HttpClient } from "../../../common/http-client.ts";
import { RetryLater } from "./source.ts";

const PAGE = 500;
/** The server ends a watch then. One that is still there a while later has lost its connection. */
const WATCH_SECONDS = 240;
const ANSWER_MS = 60_000;
const EVENT_CHARS_MAX = 16 << 20;
/** A deleted pod may still write, and a short-lived one may not have been read yet. */
const LINGER_MS = 5000;
const GONE = 410;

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
  #resourceVersion: string | undefined;
  /** By `namespace/name`. They stay while the server is away. */
  objects = new Map<string, T>();
  /** Goes up with each change. */
  version = 0;

  /** The address of the list, with its selectors. */
  constructor(client: HttpClient, url: URL) {
    this.#client = client;
    this.#url = url;
  }

  async list(signal: AbortSignal): Promise<void> {
    const objects = new Map<string, T>();
    let page: List<T> = {};
    do {
      const next = page.metadata?.continue ?? "";
      // Version 0 is served from the API server's cache and spares etcd. A later list must not go back in time.
      const resourceVersion = this.version === 0 && next === "" ? "0" : "";
      const query = { limit: `${PAGE}`, continue: next, resourceVersion };
      page = (await (await this.#ask(query, ANSWER_MS, signal)).json()) as List<T>;
      for (const item of page.items ?? []) objects.set(keyOf(item), item);
    } while (page.metadata?.continue);
    this.objects = objects;
    this.#resourceVersion = page.metadata?.resourceVersion ?? "";
    this.version++;
  }

  /** Until the watch ends. */
  async follow(signal: AbortSignal): Promise<void> {
    if (this.#resourceVersion === undefined) await this.list(signal);
    const query = {
      watch: "true",
      allowWatchBookmarks: "true",
      resourceVersion: this.#resourceVersion!,
      timeoutSeconds: `${WATCH_SECONDS}`,
    };
    const { body } = await this.#ask(query, 1000 * WATCH_SECONDS + ANSWER_MS, signal);
    const decoder = new TextDecoder();
    let rest = "";
    for await (const piece of body ?? []) {
      const lines = (rest + decoder.decode(piece as Uint8Array, { stream: true })).split("\n");
      rest = lines.pop()!;
      if (rest.length > EVENT_CHARS_MAX) throw new Error("an event of the watch has no end");
      for (const line of lines) if (line.trim() !== "" && !this.#apply(JSON.parse(line))) return;
    }
  }

  /** False when the watch is over. */
  #apply({ type, object }: WatchEvent<T>): boolean {
    if (type === "ERROR") {
      this.#resourceVersion = undefined;
      if (object.code === GONE) return false;
      throw new Error(`the watch ends with ${object.code}: ${object.message}`);
    }
    this.#resourceVersion = object.metadata.resourceVersion;
    if (type === "BOOKMARK") return true;
    const key = keyOf(object);
    this.objects.set(key, object);
    this.version++;
    if (type === "DELETED") setTimeout(() => this.#forget(key, object), LINGER_MS).unref();
    return true;
  }

  /** Unless another object has taken its name. */
  #forget(key: string, object: T): void {
    if (this.objects.get(key) !== object) return;
    this.objects.delete(key);
    this.version++;
  }

  async #ask(query: Record<string, string>, ms: number, signal: AbortSignal): Promise<Response> {
    const url = new URL(this.#url);
    for (const [name, value] of Object.entries(query)) if (value) url.searchParams.set(name, value);
    const answer = await this.#client.fetch(url.href, {
      headers: { Accept: "application/json", "Accept-Encoding": "identity" },
      signal: AbortSignal.any([signal, AbortSignal.timeout(ms)]),
    });
    if (answer.ok) return answer;
    if (answer.status === GONE) this.#resourceVersion = undefined;
    const status = (await answer.json().catch(() => undefined)) as { message?: string } | undefined;
    throw new RetryLater(
      1000 * (Number(answer.headers.get("retry-after")) || 0),
      `${url.pathname} answers ${answer.status}: ${status?.message ?? answer.statusText}`,
    );
  }
}

function keyOf({ metadata }: KubernetesObject): string {
  return `${metadata.namespace ?? ""}/${metadata.name}`;
}
