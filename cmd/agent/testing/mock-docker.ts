/**
 * A mock of the Docker Engine API's container list, logs and events, on a Unix socket. Like the
 * daemon, it splits lines at 16 KiB into parts with one timestamp, applies `since` only up to the
 * first line that passes, and sends frames unless the container has a TTY.
 */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";

const PART_BYTES = 16 << 10;

interface ContainerOptions {
  readonly labels?: Readonly<Record<string, string>>;
  readonly hasTty?: boolean;
  /** The logging driver `none`. */
  readonly hasNoLogs?: boolean;
}

interface Container extends ContainerOptions {
  readonly id: string;
  state: "running" | "exited";
  readonly parts: { time: bigint; bytes: Buffer }[];
  readonly followers: Set<ServerResponse>;
}

function containerId(name: string): string {
  return createHash("sha256").update(name).digest("hex");
}

export class MockDocker {
  readonly #containers = new Map<string, Container>();
  readonly #subscribers = new Set<ServerResponse>();
  readonly #server = createServer(({ url }, response) =>
    this.#handle(new URL(url!, "http://docker"), response.setHeader("Server", this.version)),
  );
  version = "Docker/28.0.0 (linux)";

  /** Returns the daemon's address. */
  async listen(socket: string): Promise<string> {
    await once(this.#server.listen(socket), "listening");
    return `unix://${socket}`;
  }

  close(): void {
    this.breakConnections();
    this.#server.close();
  }

  breakConnections(): void {
    const followers = [...this.#containers.values()].flatMap(({ followers }) => [...followers]);
    for (const response of [...followers, ...this.#subscribers]) response.destroy();
  }

  isFollowed(name: string): boolean {
    return this.#containers.get(name)!.followers.size > 0;
  }

  /** Leaves the requests that follow a log open, and sends them nothing more. */
  stall(name: string): void {
    this.#containers.get(name)!.followers.clear();
  }

  /** Creates or restarts a container. */
  start(name: string, options: ContainerOptions = {}): void {
    const created = { ...options, id: containerId(name), parts: [], followers: new Set<never>() };
    this.#containers.set(name, { ...created, ...this.#containers.get(name), state: "running" });
    this.#announce("start", name);
  }

  stop(name: string): void {
    const container = this.#containers.get(name)!;
    container.state = "exited";
    for (const response of container.followers) response.end();
    container.followers.clear();
    this.#announce("die", name);
  }

  remove(name: string): void {
    this.stop(name);
    this.#containers.delete(name);
    this.#announce("destroy", name);
  }

  /** Logs the container's output, which need not end with a newline. */
  write(
    name: string,
    output: string,
    { stream = "stdout", time = BigInt(Date.now()) * 1_000_000n } = {},
  ): void {
    const { hasTty, parts, followers } = this.#containers.get(name)!;
    const second = new Date(Number(time / 1_000_000n)).toISOString().slice(0, 19);
    const timestamp = Buffer.from(`${second}.${String(time).slice(-9)}Z `);
    for (const text of output.split(/(?<=\n)/)) {
      const line = Buffer.from(hasTty ? text.replace("\n", "\r\n") : text);
      for (let start = 0; start < line.length; start += PART_BYTES) {
        const payload = Buffer.concat([timestamp, line.subarray(start, start + PART_BYTES)]);
        const header = Buffer.alloc(8);
        header[0] = stream === "stdout" ? 1 : 2;
        header.writeUInt32BE(payload.length, 4);
        const bytes = hasTty ? payload : Buffer.concat([header, payload]);
        parts.push({ time, bytes });
        for (const response of followers) response.write(bytes);
      }
    }
  }

  #announce(Action: string, name: string): void {
    const Actor = { ID: containerId(name), Attributes: { name } };
    for (const response of this.#subscribers)
      response.write(`${JSON.stringify({ Type: "container", Action, Actor })}\n`);
  }

  #handle({ pathname, searchParams: query }: URL, response: ServerResponse): unknown {
    const fail = (status: number, message: string) =>
      response.writeHead(status).end(JSON.stringify({ message }));
    const keepOpen = (responses: Set<ServerResponse>) => {
      response.flushHeaders();
      responses.add(response.on("close", () => responses.delete(response)));
    };
    if (pathname === "/networks") return response.end("[]");
    if (pathname === "/events") return keepOpen(this.#subscribers);
    if (pathname === "/containers/json") {
      const listed = [...this.#containers]
        .filter(([, { state }]) => state === "running" || query.get("all") === "1")
        .map(([name, { id, state, labels = {} }]) => ({
          Id: id,
          Names: [`/${name}`],
          State: state,
          Labels: labels,
          Created: 1,
        }));
      return response.end(JSON.stringify(listed));
    }
    const container = [...this.#containers.values()].find(
      ({ id }) => pathname === `/containers/${id}/logs`,
    );
    if (container === undefined) return fail(404, "No such container");
    if (container.hasNoLogs) return fail(501, "configured logging driver does not support reading");
    const since = BigInt(query.get("since")!.replace(".", ""));
    const parts = container.parts.slice(-Number(query.get("tail")));
    const first = parts.findIndex(({ time }) => time >= since);
    if (first >= 0) response.write(Buffer.concat(parts.slice(first).map(({ bytes }) => bytes)));
    const follows = container.state === "running" && query.get("follow") === "1";
    return follows ? keepOpen(container.followers) : response.end();
  }
}
