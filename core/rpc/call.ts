/** Calls and their answers as values: `ask` and `askStream` on one side, `answering` and `streaming` on the other. */
import type { CallOptions, RpcHandler, RpcPeer, ServedCall } from "../ports/rpc.ts";
import type { Method } from "./methods.ts";
import { errorOf, failureOf } from "./status.ts";

/** Throws what the peer threw, as errorOf says. */
export async function ask<SQ, A>(
  peer: RpcPeer,
  { path, request, answer }: Method<unknown, SQ, A, unknown>,
  message: SQ,
  options?: CallOptions,
): Promise<A> {
  try {
    return answer.decode(await peer.unary(path, request.encode(message), options));
  } catch (error) {
    throw errorOf(error);
  }
}

/** One question that is answered with a stream. */
export function askStream<SQ, A>(
  peer: RpcPeer,
  method: Method<unknown, SQ, A, unknown>,
  message: SQ,
  options?: CallOptions,
): AsyncGenerator<A> {
  return converse(peer, method, one(message), options);
}

/** Streams both ways. */
export async function* converse<SQ, A>(
  peer: RpcPeer,
  { path, request, answer }: Method<unknown, SQ, A, unknown>,
  messages: AsyncIterable<SQ>,
  options?: CallOptions,
): AsyncGenerator<A> {
  const requests = encoded(messages, (message) => request.encode(message));
  try {
    for await (const bytes of peer.stream(path, requests, options)) yield answer.decode(bytes);
  } catch (error) {
    throw errorOf(error);
  }
}

/** Handlers by path, for a listener's table: `{ ...answering(QUERIER.label, …) }`. */
export function answering<Q, SA>(
  { path, request, answer }: Method<Q, unknown, unknown, SA>,
  reply: (message: Q, call: ServedCall) => Promise<SA>,
): Record<string, RpcHandler> {
  const unary = async (bytes: Uint8Array, call: ServedCall) => {
    try {
      return answer.encode(await reply(request.decode(bytes, REQUEST_MESSAGES_MAX), call));
    } catch (error) {
      throw failureOf(error);
    }
  };
  return { [path]: { unary } };
}

/** As `answering`, for a question that is answered with a stream. Bytes are a message that is encoded already. */
export function streaming<Q, SA>(
  method: Method<Q, unknown, unknown, SA>,
  reply: (message: Q, call: ServedCall) => AsyncIterable<NoInfer<SA> | Uint8Array>,
): Record<string, RpcHandler> {
  return conversing(method, async function* (messages, call) {
    for await (const message of messages) {
      yield* reply(message, call);
      return;
    }
  });
}

/** As `answering`, for streams both ways. */
export function conversing<Q, SA>(
  { path, request, answer }: Method<Q, unknown, unknown, SA>,
  reply: (messages: AsyncGenerator<Q>, call: ServedCall) => AsyncIterable<NoInfer<SA> | Uint8Array>,
): Record<string, RpcHandler> {
  const stream = async function* (requests: AsyncIterable<Uint8Array>, call: ServedCall) {
    const messages = encoded(requests, (bytes) => request.decode(bytes, REQUEST_MESSAGES_MAX));
    try {
      for await (const message of reply(messages, call))
        yield message instanceof Uint8Array ? message : answer.encode(message);
    } catch (error) {
      throw failureOf(error);
    }
  };
  return { [path]: { stream } };
}

async function* encoded<T, U>(
  messages: AsyncIterable<T>,
  change: (message: T) => U,
): AsyncGenerator<U> {
  for await (const message of messages) yield change(message);
}

export async function* one<T>(message: T): AsyncGenerator<T> {
  yield message;
}

/** An empty message is two bytes on the wire and an object in memory. */
const REQUEST_MESSAGES_MAX = 500_000;
