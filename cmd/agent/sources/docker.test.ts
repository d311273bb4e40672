/** Tests the Docker source against a fake Engine API on a temporary socket. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer as createHttpServer, type ServerResponse } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { type Harness, withHarness } from "../testing/harness.ts";
import { MockDocker } from "../testing/mock-docker.ts";

/** 2026-01-01T00:00:00Z. */
const BASE_UNIX_SECONDS = 1767225600;

const STDOUT = 1;
const STDERR = 2;

class FakeDaemon {
  /** The containers by ID, each with its log frames and their times, and its open log responses. */
  readonly containers = new Map<
    string,
    { State: string; frames: [bigint, Buffer][]; followers: ServerResponse[] }
  >();
  readonly server = createHttpServer(({ url }, response) =>
    this.#handle(new URL(url!, "http://docker"), response),
  );
  // The `lastListFilters` parameter of the last request for the container list.
  lastListFilters = "";
  /** A container that does not pass the filters. */
  filteredOutId = "";
  #linesWritten = 0;

  /** Appends a log line to stdout (1) or stderr (2). All timestamps fall within one second. */
  write(id: string, stream: 1 | 2, text: string): void {
    const container = this.containers.get(id) ?? { State: "running", frames: [], followers: [] };
    const nanos = String(++this.#linesWritten).padStart(9, "0");
    // A frame has a header of 8 bytes: the stream number, three zeros and the payload's length.
    const frame = Buffer.from(`${"\0".repeat(8)}2026-01-01T00:00:00.${nanos}Z ${text}`);
    frame[0] = stream;
    frame.writeUInt32BE(frame.length - 8, 4);
    this.containers.set(id, container);
    container.frames.push([BigInt(`${BASE_UNIX_SECONDS}${nanos}`), frame]);
    for (const follower of container.followers) follower.write(frame);
  }

  #handle({ pathname, searchParams }: URL, response: ServerResponse): unknown {
    if (pathname === "/networks") return response.end('[{"Id":"n1","Scope":"local"}]');
    if (pathname === "/containers/json") {
      this.lastListFilters = searchParams.get("filters")!;
      const sharedFields = {
        Created: 1,
        Labels: { "com.example": "x" },
        NetworkSettings: { Networks: { bridge: { NetworkID: "n1" } } },
      };
      const all = [...this.containers].map(([Id, { State }]) => ({
        Id,
        State,
        Names: [`/${Id}`],
        ...sharedFields,
      }));
      return response.end(JSON.stringify(all.filter(({ Id }) => Id !== this.filteredOutId)));
    }
    // Any other path is `/containers/<id>/logs`.
    const container = this.containers.get(pathname.split("/")[2]!);
    if (container === undefined || !pathname.endsWith("/logs"))
      return response.writeHead(404).end();
    const { frames, State, followers } = container;
    const since = BigInt(searchParams.get("since")!.replace(".", ""));
    response.flushHeaders();
    for (const [time, frame] of frames) if (time >= since) response.write(frame);
    return State === "running" && searchParams.get("follow") === "1"
      ? followers.push(response)
      : response.end();
  }
}

function withDaemon(
  use: (daemon: FakeDaemon, harness: Harness, source: string) => Promise<void>,
): Promise<void> {
  return withHarness(async (harness) => {
    const daemon = new FakeDaemon();
    const socket = join(harness.folder, "daemon.sock");
    await once(daemon.server.listen(socket), "listening");
    const source = `docker_sd_configs: [{host: "unix://${socket}", refresh_interval: 100ms, filters: [{name: label, values: [a=b]}, {name: constructor, values: [c]}]}]
  relabel_configs: [{action: labelmap, regex: "__meta_docker_(?:container_)?(name|log_stream|label_.*|network_scope)"}]`;
    await use(daemon, harness, source).finally(() => daemon.server.close());
  });
}

test("each line is sent once across new containers, broken streams and restarts", () =>
  withDaemon(async (daemon, { folder, withAgent, expectLines, server }, source) => {
    daemon.write("web", STDOUT, "l1\n");
    await withAgent(
      async () => {
        await expectLines("l1");
        // Break the open log connection, which the agent must then resume.
        daemon.containers.get("web")!.followers.pop()!.destroy();
        daemon.write("web", STDERR, "l2\n");
        daemon.write("db", STDOUT, "l3\n");
        await expectLines("l1", "l2", "l3");
      },
      { source },
    );
    assert.match(readFileSync(join(folder, "positions.yaml"), "utf8"), /cursor-web: "1767225600"/);
    daemon.write("web", STDOUT, "last words");
    daemon.containers.get("web")!.State = "exited";
    await withAgent(() => expectLines("l1", "l2", "l3", "last words"), { source });
    const labels =
      '{label_com_example="x", log_stream="stderr", name="/web", network_scope="local"}';
    assert.deepEqual(
      [server.received(labels), daemon.lastListFilters],
      [["l2"], '{"label":["a=b"],"constructor":["c"]}'],
    );
    assert.equal(server.lines[0]!.time, 1767225600_000_000_001n);
  }));

// This is more than the 256 concurrent requests that fetch would allow.
test("300 containers are followed at once", () =>
  withDaemon(async (daemon, { withAgent, expectLines }, source) => {
    const names = Array.from({ length: 300 }, (_, index) => `c${index}`);
    for (const name of names) daemon.write(name, STDOUT, `${name}\n`);
    await withAgent(() => expectLines(...names), { source });
  }));

test("a container's position is kept while it is filtered out, and removed when it is deleted", () =>
  withDaemon(async (daemon, { folder, withAgent, expectLines }, source) => {
    daemon.write("web", STDOUT, "l1\n");
    const web = daemon.containers.get("web")!;
    const isSaved = () =>
      readFileSync(join(folder, "positions.yaml"), "utf8").includes("cursor-web");
    await withAgent(
      async ({ agent }) => {
        await expectLines("l1");
        daemon.filteredOutId = "web";
        web.State = "exited";
        web.followers.pop()!.end();
        await until("the container is filtered out", () => agent.targets().length === 0);
        daemon.write("web", STDOUT, "l2\n");
        daemon.filteredOutId = "";
        await expectLines("l1", "l2");
        // Simulate a container that restarted and exited between two refreshes.
        daemon.write("web", STDOUT, "l3\n");
        await expectLines("l1", "l2", "l3");
        await until(
          "the position is saved",
          () => existsSync(join(folder, "positions.yaml")) && isSaved(),
        );
        daemon.containers.delete("web");
        await until("the position is forgotten", () => !isSaved());
      },
      { source },
    );
  }));

test("a restart loses no line that shares a time, was overtaken, or had arrived in part", () =>
  withHarness(async ({ folder, withAgent, expectLines, server }) => {
    const docker = new MockDocker();
    const source = `docker_sd_configs: [{host: "${await docker.listen(join(folder, "d.sock"))}"}]
  relabel_configs: [{action: labelmap, regex: "__meta_docker_container_(name)"}]`;
    const write = (name: string, text: string, ms: number, stream = "stdout") =>
      docker.write(name, text, {
        stream,
        time: BigInt(1000 * BASE_UNIX_SECONDS + ms) * 1_000_000n,
      });
    const part = "x".repeat(16 << 10);
    try {
      for (const name of ["a", "b"]) docker.start(name);
      write("a", "same\n", 5);
      write("b", part, 0);
      write("b", "between\n", 9000, "stderr");
      await withAgent(() => expectLines("same", "between"), { source });
      write("a", "same\n", 5);
      write("a", "overtaken\n", 4, "stderr");
      write("b", "rest\n", 0);
      write("b", "no newline", 9001);
      write("b", "next run\n", 9002);
      const later = ["same", "overtaken", `${part}rest`, "no newline", "next run"];
      await withAgent(() => expectLines("same", "between", ...later), { source });
      assert.equal(new Set(server.lines.map(({ time }) => time)).size, 7);
    } finally {
      docker.close();
    }
  }));

test("a burst is read to its end, whether its container stays or is removed at once", () =>
  withHarness(async ({ folder, withAgent, expectLines }) => {
    const docker = new MockDocker();
    const source = `docker_sd_configs: [{host: "${await docker.listen(join(folder, "d.sock"))}"}]
  relabel_configs: [{action: labelmap, regex: "__meta_docker_container_(name)"}]`;
    const names = ["stays", "removed"];
    const burst = Array.from({ length: 5000 }, (_, index) => `line ${index}`);
    for (const name of names) docker.start(name);
    const read = async () => {
      await until("both are followed", () => names.every((name) => docker.isFollowed(name)));
      for (const name of names) docker.write(name, `${burst.join("\n")}\n`);
      docker.remove("removed");
      await expectLines(...burst, ...burst);
    };
    await withAgent(read, { source }).finally(() => docker.close());
  }));

test("an old daemon's follower that stalls is replaced, and a clock that is set back loses no line", () =>
  withHarness(async ({ folder, withAgent, expectLines }) => {
    const docker = new MockDocker();
    docker.version = "Docker/20.10.24 (linux)";
    const source = `docker_sd_configs: [{host: "${await docker.listen(join(folder, "d.sock"))}"}]
  relabel_configs: [{action: labelmap, regex: "__meta_docker_container_(name)"}]`;
    const write = (line: string, hours: number) =>
      docker.write("web", `${line}\n`, { time: BigInt(Date.now() + hours * 3.6e6) * 1_000_000n });
    docker.start("web");
    const read = async () => {
      await until("it is followed", () => docker.isFollowed("web"));
      write("first", -1);
      await expectLines("first");
      docker.stall("web");
      write("held back", 0);
      await expectLines("first", "held back");
      await until("it is followed again", () => docker.isFollowed("web"));
      write("early", 1);
      write("set back", 0);
      await expectLines("first", "held back", "early", "set back");
    };
    await withAgent(read, { source }).finally(() => docker.close());
  }));
