/**
 * The agent's `syslog` source: listens on TCP, TLS or UDP, parses the messages and passes them to
 * the job's pipeline.
 */

import { createSocket } from "node:dgram";
import { lookupService } from "node:dns/promises";
import { once } from "node:events";
import { type AddressInfo, createServer, isIPv6, type Socket } from "node:net";
import { createServer as createTlsServer, type TlsOptions } from "node:tls";
import { asMillis, asString } from "../../../core/agent/config/values.ts";
import { Entry } from "../../../core/agent/entry.ts";
import { LabelSet } from "../../../core/agent/label-set.ts";
import { SyslogFrames } from "../../../core/agent/sources/syslog-frames.ts";
import {
  parseSyslog,
  type SyslogMessage,
  wrapPlainText,
} from "../../../core/agent/sources/syslog-message.ts";
import { createTimeParser } from "../../../core/agent/stages/timestamp.ts";
import { relabelEntry } from "../../../core/agent/target.ts";
import type { Item } from "../../../core/config/value.ts";
import type { Label } from "../../../core/model/labels.ts";
import { formatAuthority } from "../../../core/ports/http-server.ts";
import { readSecret } from "../../platform/http-client.ts";
import { localZone } from "../../terminal/timezone.ts";
import { type JobSourceDeps, type Source, waitForAbort } from "./source.ts";

/** The size limit of the hostname and label set caches. */
const MAX_CACHE_SIZE = 4096;
/**
 * The limit on datagrams waiting for queue space. UDP has no backpressure, so further ones are
 * dropped.
 */
const MAX_WAITING_BYTES = 16 << 20;
/** The estimated memory overhead of each waiting datagram. */
const DATAGRAM_COST_BYTES = 512;
/** Text without a priority that comes later than this does not continue the message before it. */
const CONTINUATION_MS = 10_000;
const HOST_LABEL = "__syslog_connection_hostname";

export async function openSyslog(deps: JobSourceDeps): Promise<Source> {
  const { job, scrape, processor, logger, meter } = deps;
  const { settings, labels } = scrape.syslog!;
  const maxMessageBytes = Math.max(0, Number(settings["max_message_length"]));
  const createHandler = createMessageHandlers(deps);
  const resolveSender = createSenderResolver(deps);
  const controller = new AbortController();
  const connections = new Set<Promise<void>>();
  let datagramsProcessed = Promise.resolve();
  let waitingBytes = 0;
  const readConnection = async (chunks: AsyncIterable<Uint8Array>, peer: string) => {
    const frames = new SyslogFrames(maxMessageBytes);
    const handleMessage = createHandler(await resolveSender(peer));
    for await (const chunk of chunks) {
      for (const message of frames.add(chunk)) handleMessage(message);
      await processor.waitForCapacity(job, controller.signal);
    }
    for (const message of frames.end()) handleMessage(message);
  };
  const { address, close } = await listenSyslog(settings, {
    onError: (error) =>
      logger.log("warn", "syslog connection failed", { job: job.name, error: error.message }),
    onConnection: (chunks, peer) => {
      const reading: Promise<void> = readConnection(chunks, peer).finally(() =>
        connections.delete(reading),
      );
      connections.add(reading);
    },
    onDatagram: (bytes, peer) => {
      if (waitingBytes > MAX_WAITING_BYTES)
        return meter.count("logentry_dropped_lines_total", 1, { reason: "syslog_udp_overflow" });
      const cost = bytes.length + DATAGRAM_COST_BYTES;
      const messages = SyslogFrames.splitDatagram(bytes, maxMessageBytes);
      waitingBytes += cost;
      datagramsProcessed = datagramsProcessed.then(async () => {
        const handleMessage = createHandler(await resolveSender(peer));
        for (const message of messages) handleMessage(message);
        await processor.waitForCapacity(job, controller.signal);
        waitingBytes -= cost;
      });
    },
  });
  const endpoint = {
    address: formatAuthority(address.address, address.port),
    protocol: `${settings["listen_protocol"]}`,
  };
  logger.log("info", "syslog listening on address", endpoint);
  return {
    targets: () => [
      { job: job.name, type: "Syslog", isReady: true, labels, details: Object.entries(endpoint) },
    ],
    run: async (signal) => {
      await waitForAbort(signal);
      controller.abort();
      close();
      await Promise.all([...connections, datagramsProcessed]);
    },
  };
}

/** Returns a function that creates the handler of one connection's or datagram's messages. */
function createMessageHandlers({ job, scrape, processor, clock, meter }: JobSourceDeps) {
  const { settings, labels: staticLabels } = scrape.syslog!;
  const isOn = (name: string) => settings[name] === true;
  const keepsTime = isOn("use_incoming_timestamp");
  const parseRfc3164Time = keepsTime
    ? createTimeParser("Jan _2 15:04:05", localZone(), clock)
    : () => undefined;
  // A sender cannot be told that its message was dropped, and does not keep it.
  const jobLabel = LabelSet.from([["job", scrape.jobName || "syslog"]]);
  const labelCache = new Map<string, LabelSet | undefined>();
  const processMessage = (message: SyslogMessage, text: string, senderLabels: readonly Label[]) => {
    const line = isOn("use_rfc5424_message") ? text : message.text;
    meter.count(`promtail_syslog_${line === "" ? "empty_messages" : "target_entries"}_total`, 1);
    const messageLabels = [
      ...senderLabels,
      ...message.labels,
      ...(isOn("label_structured_data") ? message.data : []),
    ];
    const key = JSON.stringify(messageLabels);
    if (labelCache.size >= MAX_CACHE_SIZE) labelCache.clear();
    if (!labelCache.has(key))
      labelCache.set(
        key,
        relabelEntry(new Map([...staticLabels, ...messageLabels]), scrape.relabel, jobLabel),
      );
    const labels = labelCache.get(key);
    if (labels === undefined || line === "") return;
    const entry = new Entry(labels, processor.nextTimestamp(), line);
    if (keepsTime) entry.time = message.time ?? entry.time;
    processor.process(job, entry);
  };
  return (senderLabels: readonly Label[]) => {
    // The sender's first label is its IP address.
    const address = senderLabels[0]![1];
    let previous: { readonly message: SyslogMessage; readonly atMs: number } | undefined;
    return (text: string): void => {
      const message = parseSyslog(text, parseRfc3164Time);
      const atMs = clock.ticksMs();
      if (message !== undefined) previous = { message, atMs };
      else meter.count("promtail_syslog_target_parsing_errors_total", 1);
      const recent =
        previous && atMs - previous.atMs < CONTINUATION_MS ? previous.message : undefined;
      processMessage(message ?? wrapPlainText(text, address, recent), text, senderLabels);
    };
  };
}

/**
 * Returns a function that builds the labels for a sender's address. It does a reverse DNS lookup
 * only if a relabel rule may use the hostname.
 */
function createSenderResolver({
  scrape,
}: JobSourceDeps): (peer: string) => Promise<readonly Label[]> {
  const needsHostname = scrape.relabel.some(
    ({ source, action, regex }) =>
      source.includes(HOST_LABEL) || (action === "labelmap" && regex.test(HOST_LABEL)),
  );
  const names = new Map<string, Promise<string>>();
  return async (peer) => {
    const address = peer.replace(/^::ffff:/, "");
    if (names.size >= MAX_CACHE_SIZE) names.clear();
    if (needsHostname && !names.has(address))
      names.set(
        address,
        // `lookupService` requires a port, but only the hostname is used.
        lookupService(address, 0).then(
          ({ hostname }) => hostname,
          () => "",
        ),
      );
    return [
      ["__syslog_connection_ip_address", address],
      [HOST_LABEL, (await names.get(address)) ?? ""],
    ];
  };
}

export interface SyslogListener {
  readonly address: AddressInfo;
  /** Stops listening and closes all open connections. */
  close(): void;
}

export interface SyslogHandlers {
  /** Called for each TCP or TLS connection. The sender is blocked until its chunks are consumed. */
  readonly onConnection: (chunks: AsyncIterable<Uint8Array>, peer: string) => void;
  readonly onDatagram: (bytes: Uint8Array, peer: string) => void;
  readonly onError: (error: Error) => void;
}

const MAX_CONNECTIONS = 4096;
/** The kernel receive buffer, which holds datagrams while the agent is busy. */
const UDP_BUFFER_BYTES = 4 << 20;

/** Starts listening. Rejects if the settings are invalid or the address is in use. */
async function listenSyslog(settings: Item, handlers: SyslogHandlers): Promise<SyslogListener> {
  const address = asString(settings["listen_address"]);
  const protocol = settings["listen_protocol"];
  // Splits `host:port`, and drops the brackets of an IPv6 host.
  const [, name, portText] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  if (portText === undefined) throw new Error(`listen_address is "${address}", want host:port`);
  const host = name || "0.0.0.0";
  const port = Number(portText);
  const tls = readTlsOptions(settings);
  if (protocol === "udp") {
    if (tls !== undefined) throw new Error("tls_config needs the listen_protocol tcp");
    const socket = createSocket({
      type: isIPv6(host) ? "udp6" : "udp4",
      recvBufferSize: UDP_BUFFER_BYTES,
    });
    socket.on("message", (bytes, from) => handlers.onDatagram(bytes, from.address));
    await once(socket.bind(port, host), "listening");
    socket.on("error", handlers.onError);
    return { address: socket.address(), close: () => void socket.close() };
  }
  if (protocol !== "tcp") throw new Error(`listen_protocol is "${protocol}", want tcp or udp`);
  const sockets = new Set<Socket>();
  const track = (socket: Socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket)).on("error", () => {});
  };
  const accept = (socket: Socket) =>
    handlers.onConnection(
      readChunks(socket, asMillis(settings["idle_timeout"])),
      socket.remoteAddress ?? "",
    );
  const server = tls === undefined ? createServer(accept) : createTlsServer(tls, accept);
  server.maxConnections = MAX_CONNECTIONS;
  server
    .on("connection", track)
    .on("secureConnection", track)
    .on("tlsClientError", handlers.onError);
  await once(server.listen(port, host), "listening");
  server.on("error", handlers.onError);
  return {
    address: server.address() as AddressInfo,
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/**
 * Yields a socket's data and closes it when idle. Time spent waiting for the consumer does not
 * count as idle.
 */
async function* readChunks(socket: Socket, idleMs: number): AsyncGenerator<Uint8Array> {
  const startIdleTimer = () =>
    idleMs > 0 ? setTimeout(() => socket.destroy(), idleMs) : undefined;
  let idle = startIdleTimer();
  try {
    for await (const chunk of socket) {
      clearTimeout(idle);
      yield chunk as Uint8Array;
      idle = startIdleTimer();
    }
  } catch {
    // Syslog has no closing handshake, so a broken connection is a normal end.
  } finally {
    clearTimeout(idle);
  }
}

/** If a CA is configured, senders must present a certificate signed by it. */
function readTlsOptions(settings: Item): TlsOptions | undefined {
  const [cert, key, ca] = ["cert", "key", "ca"].map((name) =>
    readSecret(settings, `tls_config.${name}`),
  );
  if (!cert && !key && !ca) return undefined;
  if (!cert || !key) throw new Error("tls_config needs both cert_file and key_file");
  const minVersion = settings["tls_config.min_version"] === "TLS13" ? "TLSv1.3" : "TLSv1.2";
  return { cert, key, minVersion, ...(ca && { ca, requestCert: true, rejectUnauthorized: true }) };
}
