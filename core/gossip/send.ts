/** Packets of a step, with as much news as they have room for. */
import { takeBroadcasts, tellMaxOf } from "./broadcasts.ts";
import { encodeMessage, type GossipMessage } from "./messages.ts";
import { COMPOUND_SIZE } from "./packet.ts";
import { dialled, type PeerAddress } from "./peer-address.ts";
import type { StepContext } from "./state.ts";

/** Members since this version check a CRC. */
const CRC_VERSION = 5;
const CRC_SIZE = 5;

/** A message, and news with it. */
export function sendTo(context: StepContext, to: PeerAddress, message: GossipMessage): void {
  const bytes = encodeMessage(message);
  const news = takeNews(context, bytes.length + COMPOUND_SIZE);
  const messages = [bytes, ...news];
  const node = [...context.state.nodes.values()].find(
    ({ address }) => dialled(address) === dialled(to),
  );
  context.effects.push({
    kind: "send",
    to,
    messages,
    crc: (node?.versions[1] ?? 0) >= CRC_VERSION,
  });
}

/** What is to be told now, and fits beside `taken` bytes: news of members first. */
export function takeNews({ state }: StepContext, taken: number): readonly Uint8Array[] {
  if (state.news.length === 0 && state.userNews.length === 0) return [];
  const { settings, sealSize, nodes } = state;
  const tellMax = tellMaxOf(settings.retransmitFactor, nodes.size);
  let size = settings.packetSizeMax - sealSize - CRC_SIZE - COMPOUND_SIZE - taken;
  const news = takeBroadcasts(state.news, { size, tellMax });
  state.news = news.rest;
  for (const { length } of news.messages) size -= length + COMPOUND_SIZE;
  const user = takeBroadcasts(state.userNews, { size, tellMax });
  state.userNews = user.rest;
  return [...news.messages, ...user.messages];
}
