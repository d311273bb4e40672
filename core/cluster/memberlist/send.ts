/** Emits packets from the state machine, with queued broadcasts piggybacked on them. */
import { retransmitLimit, takeBroadcasts } from "./broadcasts.ts";
import { encodeMessage, type GossipMessage } from "./messages.ts";
import { COMPOUND_SIZE } from "./packet.ts";
import { type PeerAddress, toDialAddress } from "./peer-address.ts";
import type { StepContext } from "./state.ts";

/** Members verify a CRC since this protocol version. */
const CRC_VERSION = 5;
const CRC_SIZE = 5;

/** Sends a message with as many broadcasts as fit. */
export function sendTo(context: StepContext, to: PeerAddress, message: GossipMessage): void {
  const bytes = encodeMessage(message);
  const broadcasts = takePendingBroadcasts(context, bytes.length + COMPOUND_SIZE);
  const messages = [bytes, ...broadcasts];
  const node = [...context.state.nodes.values()].find(
    ({ address }) => toDialAddress(address) === toDialAddress(to),
  );
  context.effects.push({
    kind: "send",
    to,
    messages,
    crc: (node?.versions[1] ?? 0) >= CRC_VERSION,
  });
}

/**
 * Takes the broadcasts that fit into a packet with `usedBytes` already used. Membership messages go
 * first.
 */
export function takePendingBroadcasts(
  { state }: StepContext,
  usedBytes: number,
): readonly Uint8Array[] {
  if (state.broadcasts.length === 0 && state.userBroadcasts.length === 0) return [];
  const { settings, envelopeSize, nodes } = state;
  const transmitsMax = retransmitLimit(settings.retransmitFactor, nodes.size);
  let size = settings.packetSizeMax - envelopeSize - CRC_SIZE - COMPOUND_SIZE - usedBytes;
  const broadcasts = takeBroadcasts(state.broadcasts, { size, transmitsMax });
  state.broadcasts = broadcasts.rest;
  for (const { length } of broadcasts.messages) size -= length + COMPOUND_SIZE;
  const user = takeBroadcasts(state.userBroadcasts, { size, transmitsMax });
  state.userBroadcasts = user.rest;
  return [...broadcasts.messages, ...user.messages];
}
