/** `memberlist`: gossip between members. */
import { type KeyDefinition, setting } from "../key-definition.ts";

const UNUSED_BY_MEMBERLIST = "memberlist does not use it";

export const MEMBERLIST: readonly KeyDefinition[] = [
  setting("node_name", "string", "", "memberlist.nodename", {
    description: "This member's gossip name; the host name unless set",
  }),
  setting("randomize_node_name", "bool", "true", "memberlist.randomize-node-name", {
    description: "Appends a random suffix to the name",
  }),
  setting("stream_timeout", "duration", "10s", "memberlist.stream-timeout", {
    description: "Timeout of a full state exchange",
    newer: "2s",
  }),
  setting("retransmit_factor", "int", "4", "memberlist.retransmit-factor", {
    description: "Scales how many times an update is repeated",
  }),
  setting("pull_push_interval", "duration", "30s", "memberlist.pullpush-interval", {
    description: "Interval of full state exchanges with a random member",
  }),
  setting("gossip_interval", "duration", "200ms", "memberlist.gossip-interval", {
    description: "Interval of gossip rounds",
  }),
  setting("gossip_nodes", "int", "3", "memberlist.gossip-nodes", {
    description: "Members contacted in each round",
  }),
  setting("gossip_to_dead_nodes_time", "duration", "30s", "memberlist.gossip-to-dead-nodes-time", {
    description: "How long a dead member still receives gossip, so that it can recover",
  }),
  setting("dead_node_reclaim_time", "duration", "0s", "memberlist.dead-node-reclaim-time", {
    description: "Time after which another address may take a dead member's name; 0 for never",
  }),
  setting("compression_enabled", "bool", "true", "memberlist.compression-enabled", {
    description: "Compresses gossip messages",
  }),
  setting("advertise_addr", "string", "", "memberlist.advertise-addr", {
    description: "Gossip address advertised to other members",
  }),
  setting("advertise_port", "int", "7946", "memberlist.advertise-port", {
    description: "Gossip port advertised; the bound port unless set",
  }),
  setting("cluster_label", "string", "", "memberlist.cluster-label", {
    description:
      "Label on all gossip. Messages with another label are rejected, which keeps clusters apart",
  }),
  setting(
    "cluster_label_verification_disabled",
    "bool",
    "false",
    "memberlist.cluster-label-verification-disabled",
    { description: "Accepts any label, for changing it in a running cluster" },
  ),
  setting("join_members", "strings", [], "memberlist.join", {
    description:
      "Members to contact at start: `host[:port]`, optionally with a `dns+` or `dnssrv+` prefix",
  }),
  setting("min_join_backoff", "duration", "1s", "memberlist.min-join-backoff", {
    description: "First delay between attempts to join",
  }),
  setting("max_join_backoff", "duration", "1m", "memberlist.max-join-backoff", {
    description: "Longest delay between attempts to join",
  }),
  setting("max_join_retries", "int", "10", "memberlist.max-join-retries", {
    description: "Number of attempts to join",
  }),
  setting("abort_if_cluster_join_fails", "bool", "false", "memberlist.abort-if-join-fails", {
    description: "Exits if no member could be joined",
  }),
  setting("rejoin_interval", "duration", "0s", "memberlist.rejoin-interval", {
    description: "How often `join_members` are contacted again",
  }),
  setting("left_ingesters_timeout", "duration", "5m", "memberlist.left-ingesters-timeout", {
    description: "How long the ring remembers that a member left",
  }),
  setting("leave_timeout", "duration", "20s", "memberlist.leave-timeout", {
    description: "Time allowed for announcing that this member leaves",
  }),
  setting("message_history_buffer_bytes", "int", "0", "memberlist.message-history-buffer-bytes", {
    ignored: UNUSED_BY_MEMBERLIST,
  }),
  setting("bind_addr", "strings", [], "memberlist.bind-addr", {
    description: "Addresses of the gossip listener; empty for all interfaces",
  }),
  setting("bind_port", "int", "7946", "memberlist.bind-port", { description: "Gossip port (TCP)" }),
  setting("packet_dial_timeout", "duration", "2s", "memberlist.packet-dial-timeout", {
    description: "Timeout for connecting to a member",
  }),
  setting("packet_write_timeout", "duration", "5s", "memberlist.packet-write-timeout", {
    description: "Timeout for sending a packet",
  }),
  setting("tls_enabled", "bool", "false", "memberlist.tls-enabled", {
    description: "Connects with TLS",
  }),
  setting("tls_cert_path", "string", "", "memberlist.tls-cert-path", {
    description: "PEM file with the certificate presented to the peer",
  }),
  setting("tls_key_path", "string", "", "memberlist.tls-key-path", {
    description: "PEM file with that certificate's private key",
  }),
  setting("tls_ca_path", "string", "", "memberlist.tls-ca-path", {
    description: "PEM file with the authorities that verify the peer",
  }),
  setting("tls_server_name", "string", "", "memberlist.tls-server-name", {
    description: "Name expected in the peer's certificate, if not its host name",
  }),
  setting("tls_insecure_skip_verify", "bool", "false", "memberlist.tls-insecure-skip-verify", {
    description: "Accepts any certificate from the peer. Unsafe outside tests",
  }),
  setting("tls_cipher_suites", "string", "", "memberlist.tls-cipher-suites", {
    description: "Allowed cipher suites by their Go names, separated by commas",
  }),
  setting("tls_min_version", "string", "", "memberlist.tls-min-version", {
    description: "Oldest TLS version allowed: `VersionTLS12` or `VersionTLS13`",
  }),
  setting("notify_interval", "duration", "0s", "memberlist.notify-interval", {
    ignored: UNUSED_BY_MEMBERLIST,
    added: true,
  }),
  setting(
    "abort_if_cluster_fast_join_fails",
    "bool",
    "false",
    "memberlist.abort-if-fast-join-fails",
    { ignored: UNUSED_BY_MEMBERLIST, added: true },
  ),
  setting(
    "abort_if_cluster_fast_join_fails_min_nodes",
    "int",
    "1",
    "memberlist.abort-if-fast-join-fails-min-nodes",
    { ignored: UNUSED_BY_MEMBERLIST, added: true },
  ),
  setting("rejoin_seed_nodes", "strings", [], "memberlist.rejoin-seed-nodes", {
    ignored: UNUSED_BY_MEMBERLIST,
    added: true,
  }),
  setting("obsolete_entries_timeout", "duration", "30s", "memberlist.obsolete-entries-timeout", {
    ignored: UNUSED_BY_MEMBERLIST,
    added: true,
  }),
  setting(
    "broadcast_timeout_for_local_updates_on_shutdown",
    "duration",
    "10s",
    "memberlist.broadcast-timeout-for-local-updates-on-shutdown",
    { description: "How long a shutdown waits for pending ring updates to be sent", added: true },
  ),
  setting("watch_prefix_buffer_size", "int", "128", "memberlist.watch-prefix-buffer-size", {
    ignored: UNUSED_BY_MEMBERLIST,
    added: true,
  }),
  setting("max_concurrent_writes", "int", "3", "memberlist.max-concurrent-writes", {
    ignored: UNUSED_BY_MEMBERLIST,
    added: true,
  }),
  setting("acquire_writer_timeout", "duration", "250ms", "memberlist.acquire-writer-timeout", {
    ignored: UNUSED_BY_MEMBERLIST,
    added: true,
  }),
  setting("zone_aware_routing.enabled", "bool", "false", "memberlist.zone-aware-routing.enabled", {
    ignored: UNUSED_BY_MEMBERLIST,
    added: true,
  }),
  setting(
    "zone_aware_routing.instance_availability_zone",
    "string",
    "",
    "memberlist.zone-aware-routing.instance-availability-zone",
    { ignored: UNUSED_BY_MEMBERLIST, added: true },
  ),
  setting("zone_aware_routing.role", "string", "member", "memberlist.zone-aware-routing.role", {
    ignored: UNUSED_BY_MEMBERLIST,
    added: true,
  }),
];
