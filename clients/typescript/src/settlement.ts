// Tells a worker which of its jobs a transaction has acknowledged, and which are suspended. Neither needs an ack.

/** The status of an ack in a transaction. */
export type Settlement = "completed" | "dlq";

const settled = new WeakMap<object, Settlement>();
const suspended = new WeakSet<object>();
const commits = new WeakMap<object, Promise<unknown>>();

/** Records that a transaction with the job's ack, or its suspension, is being committed. That settles it first. */
export function begin(job: object, commit: Promise<unknown>): void {
  const ended = Promise.allSettled([commits.get(job), commit]).then(() => {
    if (commits.get(job) === ended) {
      commits.delete(job);
    }
  });
  commits.set(job, ended);
}

/** Returns a promise for the end of the job's running commits, or undefined if there are none. It never rejects. */
export function runningCommit(job: object): Promise<unknown> | undefined {
  return commits.get(job);
}

/** Records that a committed transaction has acknowledged the job. */
export function settle(job: object, status: Settlement): void {
  settled.set(job, status);
}

/** Records that a suspension, or the last undo, has ended the job's delivery. */
export function settleAsSuspended(job: object): void {
  suspended.add(job);
}

/** Reports whether a committed transaction has acknowledged the job, or it is suspended. */
export function isSettled(job: object): boolean {
  return settled.has(job) || suspended.has(job);
}

/** Reports whether a suspension, or the last undo, has ended the job's delivery. */
export function isSuspended(job: object): boolean {
  return suspended.has(job);
}

/** Returns how a committed transaction has acknowledged the job, if one has. */
export function settlementOf(job: object): Settlement | undefined {
  return settled.get(job);
}
