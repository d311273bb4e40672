/**
 * The HTTP client for services that a configuration file points to, such as the agent's push target
 * or the Kubernetes API. Their settings follow Prometheus' `http_config`: authentication, TLS and
 * proxy. Secret files are reread for each request, so that they can be rotated.
 */

import { unescape as decoded } from "node:querystring";
import { parseTokenResponse, TOKEN_TIMEOUT_MS } from "../../adapters/objstore/token.ts";
import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import { asString } from "../../core/agent/config/values.ts";
import type { Item } from "../../core/config/value.ts";
import { unlessAborted } from "../../core/lib/concurrency/unless-aborted.ts";
import type { Transport } from "../../core/lib/net/transport.ts";
import {
  type Issued,
  RefreshingCredential,
} from "../../core/storage/objstore/refreshing-credential.ts";
import { fetchWithTransport } from "./network.ts";
import { resolveProxy } from "./proxy.ts";
import { readTextFileSync } from "./text-file.ts";

/** Returns the setting `key`, or else the content of the file named by `<key>_file`. */
export function readSecret(settings: Item, key: string): string {
  const inline = asString(settings[key]);
  const file = asString(settings[`${key}_file`]);
  return inline !== "" || file === "" ? inline : readTextFileSync(file).trim();
}

function encodeBasicAuth(user: string, password: string): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`;
}

export class HttpClient {
  readonly #settings: Item;
  readonly #prefix: string;
  readonly #token = new RefreshingCredential(systemClock, () => this.#issueToken());
  /**
   * Whether the OAuth2 token endpoint expects the client secret in the form body instead of the
   * Authorization header.
   */
  #isSecretInForm = false;

  /**
   * `prefix` is prepended to setting keys, such as `oauth2.` for the token endpoint. Throws if a
   * file is missing.
   */
  constructor(http: Item, prefix = "") {
    this.#settings = http;
    this.#prefix = prefix;
    const { cert, key } = this.tls();
    if ((cert === undefined) !== (key === undefined))
      throw new Error("tls_config needs both cert_file and key_file");
    if (this.#readString("tls_config.min_version") === "TLS13")
      throw new Error("tls_config.min_version TLS13 is not supported: enforce it on the server");
    const isBasic =
      this.#readString("basic_auth.username") !== "" ||
      this.#readString("basic_auth.username_file") !== "";
    const isBearer =
      this.#readSecret("bearer_token") !== "" || this.#readString("authorization.type") !== "";
    const isOauth = this.#readString("oauth2.client_id") !== "";
    if ([isBasic, isBearer, isOauth].filter(Boolean).length > 1) {
      throw new Error(
        "at most one of basic_auth, authorization, bearer_token & oauth2 must be configured",
      );
    }
  }

  /**
   * Sends a request with the configured credentials, TLS and proxy. Redirects are not followed by
   * default.
   */
  async fetch(address: string, init: RequestInit): Promise<Response> {
    const parsed = new URL(address);
    const urlAuth = parsed.username
      ? encodeBasicAuth(decoded(parsed.username), decoded(parsed.password))
      : undefined;
    parsed.username = "";
    parsed.password = "";
    const url = parsed.href;
    const authorization = (await this.authorization(init.signal ?? null)) ?? urlAuth;
    const headers = new Headers(init.headers);
    if (authorization !== undefined) headers.set("Authorization", authorization);
    const request = {
      redirect: "manual" as const,
      ...init,
      ...this.#resolveTransport(url),
      headers,
    };
    const response = await fetchWithTransport(url, request);
    // Discard a rejected OAuth2 token, so that the next request fetches a new one.
    if (response.status === 401 && authorization !== undefined) this.#token.expired(authorization);
    return response;
  }

  /** Returns the TLS options, with the current content of the certificate files. */
  tls() {
    return {
      ...this.#readPem("ca", "tls_config.ca"),
      ...this.#readPem("cert", "tls_config.cert"),
      ...this.#readPem("key", "tls_config.key"),
      ...(this.#settings[`${this.#prefix}tls_config.insecure_skip_verify`] === true && {
        rejectUnauthorized: false,
      }),
      ...(this.#readString("tls_config.server_name") !== "" && {
        serverName: this.#readString("tls_config.server_name"),
      }),
    };
  }

  #resolveTransport(url: string): Transport {
    const tls = this.tls();
    const proxyUrl = this.#readString("proxy_url");
    const noProxy = this.#readString("no_proxy");
    const usesEnvironment = this.#settings[`${this.#prefix}proxy_from_environment`] === true;
    const proxyEnv = usesEnvironment
      ? process.env
      : { HTTP_PROXY: proxyUrl, HTTPS_PROXY: proxyUrl, NO_PROXY: noProxy };
    // Without `no_proxy`, an explicit proxy applies to every URL, even to localhost, which
    // `resolveProxy` exempts.
    const proxy =
      proxyUrl !== "" && noProxy === "" ? proxyUrl : resolveProxy(new URL(url), proxyEnv);
    return {
      ...(Object.keys(tls).length > 0 && { tls }),
      ...(proxy !== undefined && { proxy }),
    };
  }

  /**
   * Returns the value of the Authorization header, or undefined if no credentials are configured.
   */
  async authorization(signal: AbortSignal | null): Promise<string | undefined> {
    const user = this.#readSecret("basic_auth.username");
    if (user !== "") return encodeBasicAuth(user, this.#readSecret("basic_auth.password"));
    const credentials = this.#readSecret("authorization.credentials");
    if (credentials !== "")
      return `${this.#readString("authorization.type") || "Bearer"} ${credentials}`;
    const bearer = this.#readSecret("bearer_token");
    if (bearer !== "") return `Bearer ${bearer}`;
    if (this.#readString("oauth2.client_id") === "") return undefined;
    const token = await (signal ? unlessAborted(signal, this.#token.get()) : this.#token.get());
    signal?.throwIfAborted();
    return token;
  }

  /**
   * Runs the client credentials grant (RFC 6749 §4.4). Tries the secret in the header and in the
   * form, starting with whichever worked last.
   */
  async #issueToken(): Promise<Issued<string>> {
    let response = await this.#requestToken(this.#isSecretInForm);
    if (!response.ok) {
      await response.body?.cancel();
      response = await this.#requestToken(!this.#isSecretInForm);
      if (response.ok) this.#isSecretInForm = !this.#isSecretInForm;
    }
    if (!response.ok)
      throw new Error(
        `oauth2: cannot fetch token: ${response.status} from ${this.#readString("oauth2.token_url")}`,
      );
    const { token, lifeMs } = parseTokenResponse(
      (await response.json()) as Record<string, unknown>,
    );
    return { value: `Bearer ${token}`, lifeMs };
  }

  async #requestToken(isSecretInForm: boolean): Promise<Response> {
    const id = this.#readString("oauth2.client_id");
    const secret = this.#readSecret("oauth2.client_secret");
    const url = this.#readString("oauth2.token_url");
    const scopes = this.#settings["oauth2.scopes"];
    const endpointParams = this.#settings["oauth2.endpoint_params"];
    const form = new URLSearchParams({
      grant_type: "client_credentials",
      ...(Array.isArray(scopes) && { scope: scopes.join(" ") }),
      ...(typeof endpointParams === "object" && (endpointParams as Record<string, string>)),
      ...(isSecretInForm && { client_id: id, client_secret: secret }),
    });
    return await new HttpClient(this.#settings, "oauth2.").fetch(url, {
      method: "POST",
      body: form,
      signal: AbortSignal.timeout(TOKEN_TIMEOUT_MS),
      headers: isSecretInForm
        ? {}
        : { Authorization: encodeBasicAuth(encodeURIComponent(id), encodeURIComponent(secret)) },
    });
  }

  #readPem(name: "ca" | "cert" | "key", key: string): Partial<Record<typeof name, string>> {
    const text = this.#readSecret(key);
    return text === "" ? {} : { [name]: text };
  }

  #readSecret(key: string): string {
    return readSecret(this.#settings, this.#prefix + key);
  }

  #readString(key: string): string {
    return asString(this.#settings[this.#prefix + key]);
  }
}
