/**
 * Declares the settings of `memberlist`, the gossip protocol by which the processes of a cluster
 * share their hash rings without Consul or etcd.
 */

import { type KeyDefinition, setting } from "../key-definition.ts";
import { tlsIdentity } from "./grpc-client.ts";

const UNUSED_BY_MEMBERLIST = "memberlist does not use it";

export const MEMBERLIST: readonly KeyDefinition[] = [
  setting("node_name", "string", {
    default: "",
    flag: "memberlist.nodename",
    description: "This member's gossip name; the host name unless set",
  }),
  setting("randomize_node_name", "bool", {
    default: "true",
    flag: "memberlist.randomize-node-name",
    description: "Appends a random suffix to `node_name`",
  }),
  setting("stream_timeout", "duration", {
    default: "10s",
    flag: "memberlist.stream-timeout",
    description: "Timeout of a full state exchange",
    loki3Default: "2s",
  }),
  setting("retransmit_factor", "int", {
    default: "4",
    flag: "memberlist.retransmit-factor",
    description: "Scales how many times an update is repeated",
  }),
  setting("pull_push_interval", "duration", {
    default: "30s",
    flag: "memberlist.pullpush-interval",
    description: "Interval of full state exchanges with a random member",
  }),
  setting("gossip_interval", "duration", {
    default: "200ms",
    flag: "memberlist.gossip-interval",
    description: "Interval of gossip rounds",
  }),
  setting("gossip_nodes", "int", {
    default: "3",
    flag: "memberlist.gossip-nodes",
    description: "Members contacted in each round",
  }),
  setting("gossip_to_dead_nodes_time", "duration", {
    default: "30s",
    flag: "memberlist.gossip-to-dead-nodes-time",
    description: "How long a dead member still receives gossip, so that it can recover",
  }),
  setting("dead_node_reclaim_time", "duration", {
    default: "0s",
    flag: "memberlist.dead-node-reclaim-time",
    description: "Time after which another address may take a dead member's name; 0 for never",
  }),
  setting("compression_enabled", "bool", {
    default: "true",
    flag: "memberlist.compression-enabled",
    description: "Compresses gossip messages",
  }),
  setting("advertise_addr", "string", {
    default: "",
    flag: "memberlist.advertise-addr",
    description: "Gossip address advertised to other members",
  }),
  setting("advertise_port", "int", {
    default: "7946",
    flag: "memberlist.advertise-port",
    description: "Gossip port advertised; the bound port unless set",
  }),
  setting("cluster_label", "string", {
    default: "",
    flag: "memberlist.cluster-label",
    description:
      "Label on all gossip. Messages with another label are rejected, which keeps clusters apart",
  }),
  setting("cluster_label_verification_disabled", "bool", {
    default: "false",
    flag: "memberlist.cluster-label-verification-disabled",
    description:
      "Accepts messages with any cluster label, so that `cluster_label` can be changed in a running cluster",
  }),
  setting("join_members", "strings", {
    default: [],
    flag: "memberlist.join",
    description:
      "Members to contact at start: `host[:port]`, optionally with a `dns+` or `dnssrv+` prefix",
  }),
  setting("min_join_backoff", "duration", {
    default: "1s",
    flag: "memberlist.min-join-backoff",
    description: "First delay between attempts to join",
  }),
  setting("max_join_backoff", "duration", {
    default: "1m",
    flag: "memberlist.max-join-backoff",
    description: "Longest delay between attempts to join",
  }),
  setting("max_join_retries", "int", {
    default: "10",
    flag: "memberlist.max-join-retries",
    description: "Number of attempts to join",
  }),
  setting("abort_if_cluster_join_fails", "bool", {
    default: "false",
    flag: "memberlist.abort-if-join-fails",
    description: "Exits if no member could be joined",
  }),
  setting("rejoin_interval", "duration", {
    default: "0s",
    flag: "memberlist.rejoin-interval",
    description: "How often `join_members` are contacted again",
  }),
  setting("left_ingesters_timeout", "duration", {
    default: "5m",
    flag: "memberlist.left-ingesters-timeout",
    description: "How long the ring remembers that a member left",
  }),
  setting("leave_timeout", "duration", {
    default: "20s",
    flag: "memberlist.leave-timeout",
    description: "Time allowed for announcing that this member leaves",
  }),
  setting("message_history_buffer_bytes", "int", {
    default: "0",
    flag: "memberlist.message-history-buffer-bytes",
    ignored: UNUSED_BY_MEMBERLIST,
  }),
  setting("bind_addr", "strings", {
    default: [],
    flag: "memberlist.bind-addr",
    description: "Addresses of the gossip listener; empty for all interfaces",
  }),
  setting("bind_port", "int", {
    default: "7946",
    flag: "memberlist.bind-port",
    description: "Gossip port (TCP)",
  }),
  setting("packet_dial_timeout", "duration", {
    default: "2s",
    flag: "memberlist.packet-dial-timeout",
    description: "Timeout for connecting to a member",
  }),
  setting("packet_write_timeout", "duration", {
    default: "5s",
    flag: "memberlist.packet-write-timeout",
    description: "Timeout for sending a packet",
  }),
  setting("tls_enabled", "bool", {
    default: "false",
    flag: "memberlist.tls-enabled",
    description: "Connects with TLS",
  }),
  ...tlsIdentity("memberlist."),
  setting("tls_cipher_suites", "string", {
    default: "",
    flag: "memberlist.tls-cipher-suites",
    description: "Allowed cipher suites by their Go names, separated by commas",
  }),
  setting("tls_min_version", "string", {
    default: "",
    flag: "memberlist.tls-min-version",
    description: "Oldest TLS version allowed: `VersionTLS12` or `VersionTLS13`",
  }),
  setting("notify_interval", "duration", {
    default: "0s",
    flag: "memberlist.notify-interval",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
  setting("abort_if_cluster_fast_join_fails", "bool", {
    default: "false",
    flag: "memberlist.abort-if-fast-join-fails",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
  setting("abort_if_cluster_fast_join_fails_min_nodes", "int", {
    default: "1",
    flag: "memberlist.abort-if-fast-join-fails-min-nodes",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
  setting("rejoin_seed_nodes", "strings", {
    default: [],
    flag: "memberlist.rejoin-seed-nodes",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
  setting("obsolete_entries_timeout", "duration", {
    default: "30s",
    flag: "memberlist.obsolete-entries-timeout",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
  setting("broadcast_timeout_for_local_updates_on_shutdown", "duration", {
    default: "10s",
    flag: "memberlist.broadcast-timeout-for-local-updates-on-shutdown",
    description: "How long a shutdown waits for pending ring updates to be sent",
    addedInLoki3: true,
  }),
  setting("watch_prefix_buffer_size", "int", {
    default: "128",
    flag: "memberlist.watch-prefix-buffer-size",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
  setting("max_concurrent_writes", "int", {
    default: "3",
    flag: "memberlist.max-concurrent-writes",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
  setting("acquire_writer_timeout", "duration", {
    default: "250ms",
    flag: "memberlist.acquire-writer-timeout",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
  setting("zone_aware_routing.enabled", "bool", {
    default: "false",
    flag: "memberlist.zone-aware-routing.enabled",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
  setting("zone_aware_routing.instance_availability_zone", "string", {
    default: "",
    flag: "memberlist.zone-aware-routing.instance-availability-zone",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
  setting("zone_aware_routing.role", "string", {
    default: "member",
    flag: "memberlist.zone-aware-routing.role",
    ignored: UNUSED_BY_MEMBERLIST,
    addedInLoki3: true,
  }),
];
