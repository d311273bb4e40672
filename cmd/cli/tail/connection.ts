/**
 * Manages a single WebSocket connection for `lokits tail`, and explains why a connection closed or
 * failed.
 */

import { authHint, type Client } from "../../client/client.ts";
import { describeConnectionError, excerpt } from "../../client/response.ts";
import { fetchWithTransport, openWebSocket } from "../../platform/network.ts";

export const CLOSE_NORMAL = 1000;
/** Sent on a graceful shutdown, so a reconnect may soon succeed. */
export const CLOSE_GOING_AWAY = 1001;
export const CLOSE_ABNORMAL = 1006;

/** The timeout of the HTTP request that diagnoses a failed connection. */
const DIAGNOSE_TIMEOUT_MS = 5000;
/** The timeout of the closing handshake. */
const CLOSE_TIMEOUT_MS = 1000;

export interface CloseInfo {
  readonly code: number;
  readonly reason: string;
  /** False if the connection was never established. */
  readonly opened: boolean;
}

export interface TailListener {
  readonly signal: AbortSignal;
  /** Completes before the first frame is delivered. */
  readonly onOpen: () => Promise<void>;
  /** Called for one frame at a time. An error ends the connection and is rethrown. */
  readonly onFrame: (text: string) => Promise<void>;
}

export function webSocketBase({ baseUrl }: Client): string {
  return baseUrl.replace(/^http/, "ws");
}

/**
 * Connects and passes each frame to the listener. Resolves with the close code and reason when the
 * connection ends.
 */
export async function receiveFrames(
  client: Client,
  target: string,
  { signal, onOpen, onFrame }: TailListener,
): Promise<CloseInfo> {
  const options = { headers: client.headers, ...client.transport };
  const socket = await openWebSocket(webSocketBase(client) + target, options);
  return await new Promise((resolve, reject) => {
    let opened = false;
    let queue = Promise.resolve();
    let closeTimer: ReturnType<typeof setTimeout> | undefined;
    const onStop = () => {
      socket.close(CLOSE_NORMAL);
      const closeInfo = { code: CLOSE_NORMAL, reason: "", opened };
      closeTimer = setTimeout(() => resolve(closeInfo), opened ? CLOSE_TIMEOUT_MS : 0);
    };
    if (signal.aborted) onStop();
    signal.addEventListener("abort", onStop, { once: true });
    const enqueue = (work: () => Promise<void>) => {
      queue = queue.then(work);
      queue.catch((error) => {
        socket.close(CLOSE_NORMAL);
        reject(error);
      });
    };
    socket.onopen = () => {
      opened = true;
      enqueue(onOpen);
    };
    socket.onmessage = ({ data }) => enqueue(() => onFrame(String(data)));
    socket.onclose = ({ code, reason }) => {
      signal.removeEventListener("abort", onStop);
      clearTimeout(closeTimer);
      void queue.then(() => resolve({ code, reason, opened }), reject);
    };
  });
}

/** Names of the RFC 6455 close codes, worded as logcli prints them. */
const CLOSE_CODE_NAMES: Readonly<Record<number, string>> = {
  1000: "normal",
  1001: "going away",
  1002: "protocol error",
  1003: "unsupported data",
  1005: "no status",
  1006: "abnormal closure",
  1007: "invalid payload data",
  1008: "policy violation",
  1009: "message too big",
  1010: "mandatory extension missing",
  1011: "internal server error",
  1015: "TLS handshake error",
};

/** Formats a close event, such as `close 1011 (internal server error): the reason`. */
export function formatClose({ code, reason }: CloseInfo): string {
  const name = CLOSE_CODE_NAMES[code] === undefined ? "" : ` (${CLOSE_CODE_NAMES[code]})`;
  return `close ${code}${name}${reason === "" ? "" : `: ${reason}`}`;
}

/**
 * Returns a message that explains a failed connection. The WebSocket API does not expose the
 * reason, so the request is repeated over plain HTTP.
 */
export async function diagnoseConnection(client: Client, target: string): Promise<string> {
  try {
    const signal = AbortSignal.timeout(DIAGNOSE_TIMEOUT_MS);
    const request = { headers: client.headers, ...client.transport, signal };
    const response = await fetchWithTransport(client.baseUrl + target, request);
    const text = excerpt(await response.text());
    const problem = `${client.baseUrl} returned ${response.status} instead of a WebSocket upgrade`;
    const details = text === "" ? "" : `: ${text}`;
    return problem + details + authHint(response.status, text);
  } catch (error) {
    return `cannot connect to ${client.baseUrl}: ${describeConnectionError(error)}`;
  }
}
