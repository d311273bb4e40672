/**
 * Recognizes the owner of a server that collects logs and has no `auth` block. There are two
 * generated credentials, so that the one that is printed is short-lived:
 * - The lasting token is in `collect/token` in the data directory. Grafana sends it, and the
 *   browser's key is derived from it.
 * - The token of this run is in the printed link, and in the file where commands find it.
 *
 * On Linux, a connection of the server's own account needs neither.
 */

import { dirname } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import { getPeer } from "../../../adapters/runtime/bun/serve-tls.ts";
import type { Config } from "../../../core/config/config.ts";
import { equalDigests, sha256, sha256Hex } from "../../../core/lib/bytes/digest.ts";
import { fromUtf8, utf8 } from "../../../core/lib/bytes/text.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import { parseAuthorization } from "../../../core/server/auth/authorization-header.ts";
import { isDirect, type Owner } from "../../../core/server/http/auth-middleware.ts";
import { textResponse } from "../../../core/server/http/errors.ts";
import { parseRequestUrl } from "../../../core/server/http/request-url.ts";
import { type Route, type RouteCall, route } from "../../../core/server/http/route.ts";
import { PUBLIC_GROUP, parameter, textResponseDoc } from "../../../core/server/http/route-docs.ts";
import { registerLocalServer } from "../../client/local-servers.ts";
import { withKeysInError } from "../../platform/error-keys.ts";
import { runtime } from "../../platform/runtime.ts";
import { MIN_TOKEN_LENGTH } from "./credentials.ts";
import { getOwnerTokenPath } from "./owner-only.ts";
import { RpcCaller } from "./rpc-caller.ts";
import { isFromOwnAccount } from "./socket-owner.ts";

const LINK_PATH = "/auth/link";

export class OwnerAccess implements Owner {
  readonly refusal: string;
  readonly #lastingToken: string;
  readonly #runToken = generateToken();
  readonly #browserKey: string;
  #url: URL | undefined;

  static async open(config: Config): Promise<OwnerAccess> {
    const path = getOwnerTokenPath(config);
    const folder = dirname(path);
    return new OwnerAccess(await withKeysInError(path, () => readOrCreateToken(folder)), path);
  }

  private constructor(token: string, path: string) {
    this.#lastingToken = token;
    this.#browserKey = sha256Hex(`browser ${token}`);
    this.refusal =
      "collected logs are private to the account that runs the server: use that account (sudo for a service), " +
      `open the link that the server printed at its start, or send the bearer token in ${path}\n`;
  }

  /** The path and query of the link that signs a browser in. */
  get link(): string {
    return `${LINK_PATH}?key=${this.#runToken}`;
  }

  /** Call this once the server listens. Returns the function to call when it stops. */
  announce(url: string, logger: Logger): () => void {
    this.#url = new URL(url.replace("//[::]:", "//127.0.0.1:"));
    try {
      return registerLocalServer({ origin: this.#url.origin, token: this.#runToken });
    } catch (err) {
      // On Linux, the commands of this account are recognized without the file.
      const level = process.platform === "linux" ? "debug" : "warn";
      logger.log(level, "commands need --bearer-token-file, because their token cannot be saved", {
        err,
      });
      return () => {};
    }
  }

  async hasSent(request: Request, env: unknown): Promise<boolean> {
    // The gRPC port has its own authentication, or `cluster_auth.mode` declares it open.
    if (env instanceof RpcCaller) return true;
    const presented = parseAuthorization(request.headers.get("authorization"));
    const tokens = [this.#lastingToken, this.#runToken, this.#browserKey];
    if (presented.kind === "bearer" && tokens.some((token) => isEqual(token, presented.token)))
      return true;
    return await this.#isOwnAccount(request, env);
  }

  createLinkRoute(): Route {
    return route(["GET"], LINK_PATH, (call) => this.#followLink(call), {
      ...PUBLIC_GROUP,
      isExtension: true,
      summary:
        "With `--collect`, exchanges the key of the printed link for one that the web UI keeps.",
      parameters: [parameter("key", "The key of this run.", { required: true })],
      responses: {
        303: { text: "Leads to the web UI." },
        403: textResponseDoc("The key is not that of this run."),
      },
    });
  }

  async #followLink({ request, env }: RouteCall): Promise<Response> {
    const headers = new Headers({ Location: "../", "Cache-Control": "no-store" });
    if (await this.hasSent(request, env)) return new Response(null, { status: 303, headers });
    if (!isEqual(this.#runToken, parseRequestUrl(request).searchParams.get("key") ?? ""))
      return textResponse(403, "this link has expired: open the one of the server's last start\n");
    // A cookie would also go to other accounts' servers on this host, whatever their ports.
    headers.set("Location", `../#key=${this.#browserKey}`);
    return new Response(null, { status: 303, headers });
  }

  async #isOwnAccount(request: Request, env: unknown): Promise<boolean> {
    // A proxy or a browser of this account may act for someone else.
    if (this.#url === undefined || !isDirect(request)) return false;
    const peer = getPeer(request, env);
    const serverPort = Number(this.#url.port || (this.#url.protocol === "https:" ? 443 : 80));
    return (
      peer !== undefined &&
      (await isFromOwnAccount({ address: peer.address, port: peer.port, serverPort }))
    );
  }
}

async function readOrCreateToken(folder: string): Promise<string> {
  const store = new DiskObjectStore(folder);
  if ((await store.get("token")) === undefined)
    await store.put("token", utf8(`${generateToken()}\n`), { ifAbsent: true });
  const token = fromUtf8((await store.get("token"))!).trim();
  if (token.length < MIN_TOKEN_LENGTH)
    throw new Error(
      `has ${token.length} characters, want ${MIN_TOKEN_LENGTH}; delete it for a new one`,
    );
  return token;
}

function generateToken(): string {
  return runtime.random.bytes(20).toHex();
}

/** Compares in constant time. */
function isEqual(secret: string, presented: string): boolean {
  return equalDigests(sha256(secret), sha256(presented));
}
