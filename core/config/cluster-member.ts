/**
 * The defaults of a server whose `ingester.lifecycler.membership` makes it a member of a cluster.
 * Both `--join` and the Helm chart set that key.
 */
import type { Config } from "./config.ts";
import { ConfigError } from "./config-error.ts";
import { hasClusterSecret } from "./validate-auth.ts";
import type { Layer, Value } from "./value.ts";

const MEMBER_LAYER: Layer = new Map<string, Value>([
  ["common.replication_factor", 3],
  // Gossip consists mostly of random tokens, which do not shrink.
  ["memberlist.compression_enabled", false],
  // One failed member must not keep a restarted one out of the load balancer.
  ["ingester.lifecycler.readiness_check_ring_health", false],
  ["ruler.enable_sharding", true],
]);

const ADDRESS_KEY = /^(common\.(ring\.)?instance_addr|ingester\.lifecycler\.address)$/;

export interface OwnAddress {
  readonly host: string;
  /** Set if other members may run on this machine, so that this one must listen on no other address. */
  readonly isExclusive: boolean;
}

/** `given` is made of the `explicit` layers and the default server's. */
export async function createMemberLayer(
  given: Config,
  explicit: readonly Layer[],
  findOwnAddress: ((config: Config) => Promise<OwnAddress>) | undefined,
): Promise<Layer> {
  const hasPeers = given.list("memberlist.join_members").length > 0;
  const membership = given.text("ingester.lifecycler.membership");
  if (membership === "auto" || (membership === "single" && !hasPeers)) return new Map();
  const layer = new Map(MEMBER_LAYER);
  if (given.text("common.path_prefix") !== "") layer.set("common.persist_tokens", true);
  if (!hasPeers) return layer;
  layer.set("common.ring.kvstore.store", "memberlist");
  const hasAddress = explicit.some((layer) => [...layer.keys()].some((k) => ADDRESS_KEY.test(k)));
  if (hasAddress || findOwnAddress === undefined) return layer;
  const { host, isExclusive } = await findOwnAddress(given);
  layer.set("common.instance_addr", host);
  // Unlike a host name, this is unique on one machine and among cloned ones. It appears in file names.
  const id = `${host.replaceAll(":", "-")}-${given.number("server.grpc_listen_port")}`;
  layer.set("common.ring.instance_id", id);
  if (isExclusive)
    layer.set("server.grpc_listen_address", host).set("memberlist.bind_addr", [host]);
  return layer;
}

/** Throws ConfigError if a server with `--join` would expose its logs, or keep them to itself. */
export function checkJoinFlag(config: Config, isDefaultServer: boolean): void {
  const problems: string[] = [];
  if (!hasClusterSecret(config) && config.text("cluster_auth.mode") !== "open")
    problems.push(
      "--join needs --secret-file, or anyone who reaches this machine can read its logs: create one with `openssl rand -hex 32`, and copy it to each member",
    );
  const ownFolder = `${config.text("common.path_prefix").replace(/\/$/, "")}/chunks`;
  if (
    isDefaultServer &&
    config.items("schema_config.configs")[0]!["object_store"] === "filesystem" &&
    config.text("storage_config.filesystem.directory") === ownFolder
  )
    problems.push(
      "--join needs a --store that all members share, such as s3://logs: `lokits compact migrate` copies a server's logs there",
    );
  if (problems.length > 0) throw new ConfigError("flag", problems.join("\n"));
}
