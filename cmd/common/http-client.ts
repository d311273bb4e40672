/** Requests as Prometheus' `http_config` wants them: sign-in, certificates, proxy. Files of secrets are read anew each time. */

import { readFileSync } from "node:fs";
import { unescape as decoded } from "node:querystring";
import { systemClock } from "../../adapters/bun/clock.ts";
import { TOKEN_TIMEOUT_MS, tokenOf } from "../../adapters/fetch/token.ts";
import { asString } from "../../core/agent/config/values.ts";
import { unlessAborted } from "../../core/concurrency/unless-aborted.ts";
import { decodeTextFile } from "../../core/config/decode-text-file.ts";
import type { Item } from "../../core/config/value.ts";
import { type Issued, Renewed } from "../../core/remote/renewed.ts";
import type { Transport } from "../../core/remote/transport.ts";
import { fetchBy } from "./network.ts";
import { proxyOf } from "./proxy.ts";

/** What stands at a key, or in the file that its `_file` names. */
export function secretOf(settings: Item, key: string): string {
  const [own, file] = [asString(settings[key]), asString(settings[`${key}_file`])];
  return own !== "" || file === "" ? own : decodeTextFile(file, readFileSync(file)).trim();
}

function basic(user: string, password: string): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`;
}

export class HttpClient {
  readonly #http: Item;
  readonly #prefix: string;
  readonly #token = new Renewed(systemClock, () => this.#issueToken());
  /** Whether the token service wants the secret in the form and not in the header. */
  #isSecretInForm = false;

  /** `prefix` stands before the keys, such as `oauth2.` for whoever gives out tokens. Throws when files are not there. */
  constructor(http: Item, prefix = "") {
    this.#http = http;
    this.#prefix = prefix;
    const { cert, key } = this.tls();
    if ((cert === undefined) !== (key === undefined))
      throw new Error("tls_config needs both cert_file and key_file");
    const given = ["basic_auth.username", "basic_auth.username_file", "authorization.type"];
    const isBasic = given.slice(0, 2).some((key) => this.#text(key) !== "");
    const isBearer = this.#secret("bearer_token") !== "" || this.#text("authorization.type") !== "";
    const isOauth = this.#text("oauth2.client_id") !== "";
    if ([isBasic, isBearer, isOauth].filter(Boolean).length > 1) {
      throw new Error(
        "at most one of basic_auth, authorization, bearer_token & oauth2 must be configured",
      );
    }
  }

  /** Rejects when nobody answers. Redirects are the caller's. */
  async fetch(address: string, init: RequestInit): Promise<Response> {
    const bare = new URL(address);
    const own = bare.username ? basic(decoded(bare.username), decoded(bare.password)) : undefined;
    [bare.username, bare.password] = ["", ""];
    const url = bare.href;
    const authorization = (await this.authorization(init.signal ?? null)) ?? own;
    const headers = new Headers(init.headers);
    if (authorization !== undefined) headers.set("Authorization", authorization);
    const request = { redirect: "manual" as const, ...init, ...this.#transport(url), headers };
    const response = await fetchBy(url, request);
    if (response.status === 401 && authorization !== undefined) this.#token.expired(authorization);
    return response;
  }

  tls() {
    return {
      ...this.#pem("ca", "tls_config.ca"),
      ...this.#pem("cert", "tls_config.cert"),
      ...this.#pem("key", "tls_config.key"),
      ...(this.#http[`${this.#prefix}tls_config.insecure_skip_verify`] === true && {
        rejectUnauthorized: false,
      }),
      ...(this.#text("tls_config.server_name") !== "" && {
        serverName: this.#text("tls_config.server_name"),
      }),
    };
  }

  #transport(url: string): Transport {
    const [tls, own, direct] = [this.tls(), this.#text("proxy_url"), this.#text("no_proxy")];
    const isOfEnvironment = this.#http[`${this.#prefix}proxy_from_environment`] === true;
    const named = isOfEnvironment
      ? process.env
      : { HTTP_PROXY: own, HTTPS_PROXY: own, NO_PROXY: direct };
    const proxy = own !== "" && direct === "" ? own : proxyOf(new URL(url), named);
    return {
      ...(Object.keys(tls).length > 0 && { tls }),
      ...(proxy !== undefined && { proxy }),
    };
  }

  async authorization(signal: AbortSignal | null): Promise<string | undefined> {
    const user = this.#secret("basic_auth.username");
    if (user !== "") return basic(user, this.#secret("basic_auth.password"));
    const credentials = this.#secret("authorization.credentials");
    if (credentials !== "") return `${this.#text("authorization.type") || "Bearer"} ${credentials}`;
    const bearer = this.#secret("bearer_token");
    if (bearer !== "") return `Bearer ${bearer}`;
    if (this.#text("oauth2.client_id") === "") return undefined;
    const token = await (signal ? unlessAborted(signal, this.#token.get()) : this.#token.get());
    signal?.throwIfAborted();
    return token;
  }

  /** Client credentials, RFC 6749 §4.4. Both ways to send the secret are tried, the one that worked last first. */
  async #issueToken(): Promise<Issued<string>> {
    let answer = await this.#requestToken(this.#isSecretInForm);
    if (!answer.ok) {
      await answer.body?.cancel();
      answer = await this.#requestToken(!this.#isSecretInForm);
      if (answer.ok) this.#isSecretInForm = !this.#isSecretInForm;
    }
    if (!answer.ok)
      throw new Error(
        `oauth2: cannot fetch token: ${answer.status} from ${this.#text("oauth2.token_url")}`,
      );
    const { token, lifeMs } = tokenOf((await answer.json()) as Record<string, unknown>);
    return { value: `Bearer ${token}`, lifeMs };
  }

  async #requestToken(isSecretInForm: boolean): Promise<Response> {
    const id = this.#text("oauth2.client_id");
    const secret = this.#secret("oauth2.client_secret");
    const url = this.#text("oauth2.token_url");
    const scopes = this.#http["oauth2.scopes"];
    const more = this.#http["oauth2.endpoint_params"];
    const form = new URLSearchParams({
      grant_type: "client_credentials",
      ...(Array.isArray(scopes) && { scope: scopes.join(" ") }),
      ...(typeof more === "object" && (more as Record<string, string>)),
      ...(isSecretInForm && { client_id: id, client_secret: secret }),
    });
    return await new HttpClient(this.#http, "oauth2.").fetch(url, {
      method: "POST",
      body: form,
      signal: AbortSignal.timeout(TOKEN_TIMEOUT_MS),
      headers: isSecretInForm
        ? {}
        : { Authorization: basic(encodeURIComponent(id), encodeURIComponent(secret)) },
    });
  }

  #pem(name: "ca" | "cert" | "key", key: string): Partial<Record<typeof name, string>> {
    const text = this.#secret(key);
    return text === "" ? {} : { [name]: text };
  }

  #secret(key: string): string {
    return secretOf(this.#http, this.#prefix + key);
  }

  #text(key: string): string {
    return asString(this.#http[this.#prefix + key]);
  }
}
