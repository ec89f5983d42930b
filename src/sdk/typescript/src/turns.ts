// SPDX-License-Identifier: Apache-2.0
// A first-in, first-out queue of operations, of which a limited number run at a time.
import type { CallOptions } from "./channel";
import { type Timer, startTimer } from "./clock";
import { KmsError } from "./errors";
import { within } from "./wait";

export class Turns {
  /** The functions that start the operations. The first `width` operations have a turn. */
  private readonly queue = new Set<() => void>();
  /** For a lock's waiters: when one of them last found it held, or took it. */
  seenHeldAt = Number.NEGATIVE_INFINITY;

  constructor(
    /** What an operation waits behind, for error messages. */
    private readonly others: string,
    private readonly width = 1,
    /** After this time the next operation starts, even if the previous operation still runs. */
    private readonly turnMsMax?: number,
  ) {}

  get length(): number {
    return this.queue.size;
  }

  get isIdle(): boolean {
    return this.queue.size === 0;
  }

  /** Runs the operation in its turn. The options limit only the wait. */
  async run<T>({ timeoutMs = 0, signal }: CallOptions, operation: () => Promise<T>): Promise<T> {
    let start = () => {};
    const turn = new Promise<boolean>((resolve) => {
      start = () => resolve(true);
    });
    const leave = () => {
      this.queue.delete(start);
      let count = 0;
      for (const next of this.queue) {
        if (++count === this.width) return next();
      }
    };
    let timer: Timer | undefined;
    try {
      if (this.queue.add(start).size > this.width && !(await within(turn, timeoutMs, signal))) {
        const when = `while it waited behind ${this.others}`;
        if (signal?.aborted) throw new KmsError("CANCELLED", `the call was cancelled ${when}`);
        throw new KmsError("DEADLINE_EXCEEDED", `the call timed out ${when}`);
      }
      if (this.turnMsMax) timer = startTimer(leave, this.turnMsMax);
      return await operation();
    } finally {
      timer?.stop();
      leave();
    }
  }
}

/** Runs one operation at a time for each key. A key has a queue only while it has operations. */
export class KeyTurns {
  private readonly queues = new Map<string, Turns>();

  /** The parameters are those of Turns. */
  constructor(
    private readonly others: string,
    private readonly turnMsMax?: number,
  ) {}

  get keyCount(): number {
    return this.queues.size;
  }

  /** Passes the key's queue to `body`, which must call its `run` before it awaits anything. */
  async use<T>(key: Uint8Array, body: (queue: Turns) => Promise<T>): Promise<T> {
    const id = Buffer.from(key).toString("latin1");
    const queue = this.queues.get(id) ?? new Turns(this.others, 1, this.turnMsMax);
    this.queues.set(id, queue);
    try {
      return await body(queue);
    } finally {
      if (this.queues.get(id)?.isIdle) this.queues.delete(id);
    }
  }
}
