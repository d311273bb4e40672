/**
 * Declares the settings of `memberlist`, the gossip protocol by which the processes of a cluster
 * share their hash rings without Consul or etcd.
 */

import { type KeyDefinition, markAll, setting, withFlagPrefix } from "../key-definition.ts";
import { tlsIdentity } from "./grpc-client.ts";

const flagged = withFlagPrefix("memberlist.");

const UNUSED_BY_MEMBERLIST = "memberlist does not use it";

export const MEMBERLIST: readonly KeyDefinition[] = [
  setting("node_name", "string", {
    flag: "memberlist.nodename",
    description: "This member's gossip name; the host name unless set",
  }),
  flagged("randomize_node_name", "bool", {
    default: "true",
    description: "Appends a random suffix to `node_name`",
  }),
  flagged("stream_timeout", "duration", {
    default: "10s",
    description: "Timeout of a full state exchange",
    loki3Default: "2s",
  }),
  flagged("retransmit_factor", "int", {
    default: "4",
    description: "Scales how many times an update is repeated",
  }),
  setting("pull_push_interval", "duration", {
    default: "30s",
    flag: "memberlist.pullpush-interval",
    description: "Interval of full state exchanges with a random member",
  }),
  flagged("gossip_interval", "duration", {
    default: "200ms",
    description: "Interval of gossip rounds",
  }),
  flagged("gossip_nodes", "int", {
    default: "3",
    description: "Members contacted in each round",
  }),
  flagged("gossip_to_dead_nodes_time", "duration", {
    default: "30s",
    description: "How long a dead member still receives gossip, so that it can recover",
  }),
  flagged("dead_node_reclaim_time", "duration", {
    default: "0s",
    description: "Time after which another address may take a dead member's name; 0 for never",
  }),
  flagged("compression_enabled", "bool", {
    default: "true",
    description: "Compresses gossip messages",
  }),
  flagged("advertise_addr", "string", {
    description: "Gossip address advertised to other members",
  }),
  flagged("advertise_port", "int", {
    default: "7946",
    description: "Gossip port advertised; the bound port unless set",
  }),
  flagged("cluster_label", "string", {
    description:
      "Label on all gossip. Messages with another label are rejected, which keeps clusters apart",
  }),
  flagged("cluster_label_verification_disabled", "bool", {
    description:
      "Accepts messages with any cluster label, so that `cluster_label` can be changed in a running cluster",
  }),
  setting("join_members", "strings", {
    flag: "memberlist.join",
    description:
      "Members to contact at start: `host[:port]`, optionally with a `dns+` or `dnssrv+` prefix",
  }),
  flagged("min_join_backoff", "duration", {
    default: "1s",
    description: "First delay between attempts to join",
  }),
  flagged("max_join_backoff", "duration", {
    default: "1m",
    description: "Longest delay between attempts to join",
  }),
  flagged("max_join_retries", "int", {
    default: "10",
    description: "Number of attempts to join",
  }),
  setting("abort_if_cluster_join_fails", "bool", {
    flag: "memberlist.abort-if-join-fails",
    description: "Exits if no member could be joined",
  }),
  flagged("rejoin_interval", "duration", {
    default: "0s",
    description: "How often `join_members` are contacted again",
  }),
  flagged("left_ingesters_timeout", "duration", {
    default: "5m",
    description: "How long the ring remembers that a member left",
  }),
  flagged("leave_timeout", "duration", {
    default: "20s",
    description: "Time allowed for announcing that this member leaves",
  }),
  flagged("message_history_buffer_bytes", "int", {
    default: "0",
    ignored: UNUSED_BY_MEMBERLIST,
  }),
  flagged("bind_addr", "strings", {
    description: "Addresses of the gossip listener; empty for all interfaces",
  }),
  flagged("bind_port", "int", {
    default: "7946",
    description: "Gossip port (TCP)",
  }),
  flagged("packet_dial_timeout", "duration", {
    default: "2s",
    description: "Timeout for connecting to a member",
  }),
  flagged("packet_write_timeout", "duration", {
    default: "5s",
    description: "Timeout for sending a packet",
  }),
  flagged("tls_enabled", "bool", {
    description: "Connects with TLS",
  }),
  ...tlsIdentity("memberlist."),
  flagged("tls_cipher_suites", "string", {
    description: "Allowed cipher suites by their Go names, separated by commas",
  }),
  flagged("tls_min_version", "string", {
    description: "Oldest TLS version allowed: `VersionTLS12` or `VersionTLS13`",
  }),
  ...markAll({ ignored: UNUSED_BY_MEMBERLIST, addedInLoki3: true }, [
    flagged("notify_interval", "duration", {
      default: "0s",
    }),
    setting("abort_if_cluster_fast_join_fails", "bool", {
      flag: "memberlist.abort-if-fast-join-fails",
    }),
    setting("abort_if_cluster_fast_join_fails_min_nodes", "int", {
      default: "1",
      flag: "memberlist.abort-if-fast-join-fails-min-nodes",
    }),
    flagged("rejoin_seed_nodes", "strings"),
    flagged("obsolete_entries_timeout", "duration", {
      default: "30s",
    }),
  ]),
  flagged("broadcast_timeout_for_local_updates_on_shutdown", "duration", {
    default: "10s",
    description: "How long a shutdown waits for pending ring updates to be sent",
    addedInLoki3: true,
  }),
  ...markAll({ ignored: UNUSED_BY_MEMBERLIST, addedInLoki3: true }, [
    flagged("watch_prefix_buffer_size", "int", {
      default: "128",
    }),
    flagged("max_concurrent_writes", "int", {
      default: "3",
    }),
    flagged("acquire_writer_timeout", "duration", {
      default: "250ms",
    }),
    flagged("zone_aware_routing.enabled", "bool"),
    flagged("zone_aware_routing.instance_availability_zone", "string"),
    flagged("zone_aware_routing.role", "string", {
      default: "member",
    }),
  ]),
];
