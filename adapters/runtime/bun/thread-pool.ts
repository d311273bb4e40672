/**
 * A worker thread pool. By default each thread runs the program's own file, so that an executable
 * needs no separate worker script; cmd/lokits.ts branches on `isMainThread`.
 */
import { availableParallelism, getPriority, platform, setPriority } from "node:os";
import { parentPort, Worker, workerData } from "node:worker_threads";
import { newJob, queryJob, RunQueue } from "../../../core/lib/concurrency/scheduler.ts";
import { Unavailable } from "../../../core/model/errors.ts";
import {
  deserializeError,
  type SerializedError,
  serializeError,
} from "../../../core/model/serialized-error.ts";
import type { Job, WorkClass } from "../../../core/ports/clock.ts";
import type { ReadInput, TaskHandler, Workers } from "../../../core/ports/workers.ts";

/** A message to a worker: a task to run, the ID of a cancelled task, or the reply to a read. */
type Request<Task> =
  | { readonly id: number; readonly task: Task }
  | { readonly cancelledId: number }
  | { readonly readReply: Reply<Uint8Array> };

/** A task's request for bytes. Each thread numbers its reads. */
interface ReadRequest {
  readonly id: number;
  readonly taskId: number;
  readonly range: Parameters<ReadInput>;
}

type Reply<Result> =
  | { readonly id: number; readonly result: Result }
  | { readonly id: number; readonly error: SerializedError };

/**
 * A submitted task and its callbacks. `job` is what its run time is charged to, such as its query,
 * so that threads are shared fairly.
 */
interface PendingTask<Task, Result> {
  readonly id: number;
  readonly task: Task;
  readonly job: Job;
  readonly read: ReadInput | undefined;
  done(result: Result): void;
  failed(error: unknown): void;
}

interface Thread<Task, Result> {
  readonly worker: Worker;
  /** The running tasks by their ID, with the time of their start from performance.now(). */
  readonly running: Map<number, { call: PendingTask<Task, Result>; startedMs: number }>;
}

/** The pool's options that are passed to each thread. See ThreadPoolOptions. */
interface ThreadData {
  readonly niceness: number;
  readonly role: WorkClass;
  readonly entry: string | undefined;
}

export interface ThreadPoolOptions<Task = unknown> {
  /** The file that a thread runs: it calls `serveTasks`. */
  readonly program?: string;
  /** Tells the program which tasks the thread serves. */
  readonly role?: WorkClass;
  /** Names the code that the thread loads, if that is not the usual code for its role. */
  readonly entry?: string;
  /** The maximum number of threads. It defaults to the number of available CPUs. */
  readonly maxThreads?: number;
  /**
   * Buffers to transfer with a prepared task instead of copying. They cannot be used afterwards.
   */
  readonly getTransferList?: (task: Task) => readonly ArrayBuffer[];
  /**
   * Prepares a task for sending. It runs only once a thread is free, since many tasks may be queued
   * at once.
   */
  readonly prepareTask?: (task: Task) => Task;
  /**
   * Whether a task joins a busy thread instead of waiting. It starts when that thread's task next
   * yields to its event loop.
   */
  readonly isUrgent?: (task: Task) => boolean;
  /** The nice(1) increment of the threads, on Linux. */
  readonly niceness?: number;
}

/** The file that this process runs. Inside an executable only Bun knows its name. */
export function mainFile(): string {
  return "Bun" in globalThis ? Bun.main : (process.argv[1] ?? "");
}

/**
 * Runs tasks on worker threads, which are started on demand. Tasks queue while all threads are
 * busy.
 */
export class ThreadPool<Task, Result> implements Workers<Task, Result> {
  /** The number of threads of all pools together. */
  static runningThreads = 0;
  readonly maxThreads: number;
  readonly #getTransferList: (task: Task) => readonly ArrayBuffer[];
  readonly #prepareTask: (task: Task) => Task;
  readonly #isUrgent: (task: Task) => boolean;
  readonly #program: string;
  readonly #role: WorkClass;
  readonly #entry: string | undefined;
  readonly #niceness: number;
  readonly #threads: Thread<Task, Result>[] = [];
  readonly #waiting = new RunQueue<PendingTask<Task, Result>>();
  #lastId = 0;

  constructor({
    program = mainFile(),
    maxThreads = availableParallelism(),
    getTransferList = () => [],
    prepareTask = (task) => task,
    isUrgent = () => false,
    niceness = 0,
    role = "query",
    entry,
  }: ThreadPoolOptions<Task> = {}) {
    this.#getTransferList = getTransferList;
    this.#prepareTask = prepareTask;
    this.#isUrgent = isUrgent;
    this.#program = program;
    this.#niceness = niceness;
    this.#role = role;
    this.#entry = entry;
    this.maxThreads = maxThreads;
  }

  run(task: Task, signal?: AbortSignal, read?: ReadInput): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const id = ++this.#lastId;
      const job = this.#role === "query" ? queryJob(signal) : newJob(this.#role);
      const onAbort = () => {
        this.#waiting.remove(job, call);
        const thread = this.#threads.find(({ running }) => running.has(id));
        thread?.worker.postMessage({ cancelledId: id } satisfies Request<Task>);
        reject(signal!.reason);
      };
      const cleanup = () => signal?.removeEventListener("abort", onAbort);
      const call: PendingTask<Task, Result> = {
        id,
        task,
        job,
        read,
        done: (result) => {
          cleanup();
          resolve(result);
        },
        failed: (error) => {
          cleanup();
          reject(error);
        },
      };
      signal?.addEventListener("abort", onAbort, { once: true });
      if (this.#isUrgent(task)) return this.#start(call, this.#findIdle() ?? this.#threads[0]!);
      this.#waiting.add(job, call);
      this.#dispatch();
    });
  }

  /** Terminates the threads and rejects their running tasks. */
  stop(): void {
    for (const thread of [...this.#threads]) {
      thread.worker.terminate();
      this.#removeThread(thread, "the process is exiting");
    }
  }

  #dispatch(): void {
    while (!this.#waiting.isEmpty) {
      const thread = this.#findIdle();
      if (thread === undefined) return;
      this.#start(this.#waiting.take()!, thread);
    }
  }

  #findIdle(): Thread<Task, Result> | undefined {
    return this.#threads.find(({ running }) => running.size === 0) ?? this.#spawn();
  }

  #start(call: PendingTask<Task, Result>, { worker, running }: Thread<Task, Result>): void {
    running.set(call.id, { call, startedMs: performance.now() });
    // Only busy threads keep the process alive.
    worker.ref();
    const request: Request<Task> = { id: call.id, task: this.#prepareTask(call.task) };
    worker.postMessage(request, [...this.#getTransferList(request.task)]);
  }

  #spawn(): Thread<Task, Result> | undefined {
    if (this.#threads.length >= this.maxThreads) return undefined;
    const workerData = {
      niceness: this.#niceness,
      role: this.#role,
      entry: this.#entry,
    } satisfies ThreadData;
    const started = new Worker(this.#program, { workerData });
    const thread: Thread<Task, Result> = { worker: started, running: new Map() };
    const { worker, running } = thread;
    worker.on("message", (reply: Reply<Result> | ReadRequest) => {
      if ("range" in reply)
        return void answerRead(worker, reply, running.get(reply.taskId)?.call.read);
      const ended = running.get(reply.id);
      running.delete(reply.id);
      if (running.size === 0) worker.unref();
      if (ended !== undefined) {
        const { call, startedMs } = ended;
        call.job.serviceMs += performance.now() - startedMs;
        if ("error" in reply) call.failed(deserializeError(reply.error));
        else call.done(reply.result);
      }
      this.#dispatch();
    });
    worker.on("error", ({ message }) => this.#removeThread(thread, message));
    worker.on("exit", (code) => this.#removeThread(thread, `exit code ${code}`));
    this.#threads.push(thread);
    ThreadPool.runningThreads++;
    return thread;
  }

  /** Removes a dead thread; the next task starts a new one. */
  #removeThread(thread: Thread<Task, Result>, reason: string): void {
    const index = this.#threads.indexOf(thread);
    if (index < 0) return;
    this.#threads.splice(index, 1);
    ThreadPool.runningThreads--;
    for (const { call } of thread.running.values())
      call.failed(new Unavailable(`a thread ended before its work was done: ${reason}`));
    thread.running.clear();
    this.#dispatch();
  }
}

async function answerRead(worker: Worker, { id, range }: ReadRequest, read: ReadInput | undefined) {
  try {
    if (read === undefined) throw new Unavailable("the task has ended, or has no inputs");
    // The bytes may be a view of a buffer that is still in use.
    const result = new Uint8Array(await read(...range));
    worker.postMessage({ readReply: { id, result } } satisfies Request<never>, [result.buffer]);
  } catch (error) {
    const readReply = { id, error: serializeError(error) };
    worker.postMessage({ readReply } satisfies Request<never>);
  }
}

const MAX_NICENESS = 19;

/** The worker's main loop. It is sent one task at a time, besides urgent ones. */
export function serveTasks<Task, Result>(
  doTask: TaskHandler<Task, Result>,
  getTransferList: (task: Task, result: Result) => ArrayBuffer[] = () => [],
): void {
  const { niceness = 0 } = (workerData ?? {}) as Partial<ThreadData>;
  // ID 0 means the calling thread on Linux, but the whole process elsewhere.
  if (niceness > 0 && platform() === "linux")
    setPriority(0, Math.min(MAX_NICENESS, getPriority(0) + niceness));
  const controllers = new Map<number, AbortController>();
  const reads = new Map<number, PromiseWithResolvers<Uint8Array>>();
  let lastReadId = 0;
  const requestRead = (taskId: number, ...range: Parameters<ReadInput>) => {
    const pending = Promise.withResolvers<Uint8Array>();
    reads.set(++lastReadId, pending);
    parentPort!.postMessage({ id: lastReadId, taskId, range } satisfies ReadRequest);
    return pending.promise;
  };
  parentPort!.on("message", async (request: Request<Task>) => {
    if ("readReply" in request) {
      const { readReply } = request;
      const { resolve, reject } = reads.get(readReply.id)!;
      reads.delete(readReply.id);
      if ("error" in readReply) reject(deserializeError(readReply.error));
      else resolve(readReply.result);
      return;
    }
    if ("cancelledId" in request) {
      // The caller cancelled the task.
      controllers.get(request.cancelledId)?.abort(new Error("cancelled"));
      return;
    }
    const { id, task } = request;
    const controller = new AbortController();
    controllers.set(id, controller);
    const read: ReadInput = (input, offset, length) => requestRead(id, input, offset, length);
    const reply: Reply<Result> = await doTask(task, controller.signal, read).then(
      (result) => ({ id, result }),
      (error) => ({ id, error: serializeError(error) }),
    );
    controllers.delete(id);
    parentPort!.postMessage(reply, "result" in reply ? getTransferList(task, reply.result) : []);
  });
}
