import { setTimeout } from "node:timers/promises";
import type { WireStep } from "../handle/step.js";
import type { MemoryQueues } from "./memory-queues.js";

/** The real time between two checks. A step that ends sooner wins against any wait that is not over. */
const INTERVAL_MS = 20;

/**
 * Responds to a running job that watches its waits, as it does while a step runs beside them. The step takes real
 * time. Meanwhile other jobs run, and the clock moves to a deadline once that much real time has passed.
 */
export async function watchWaits(
  queues: MemoryQueues,
  over: () => WireStep[],
  waits: readonly WireStep[],
  waitMs: number,
  signal: AbortSignal | undefined,
): Promise<WireStep[]> {
  const { clock } = queues;
  const beganAt = performance.now();
  const deadline = Math.min(...waits.map(({ dueAt = "" }) => Date.parse(dueAt)));

  for (let elapsedMs = 0; over().length === 0 && elapsedMs < waitMs;) {
    await setTimeout(INTERVAL_MS, undefined, { signal });
    elapsedMs = performance.now() - beganAt;

    const until = clock.now + elapsedMs >= deadline ? deadline : clock.now;
    await queues.run(until, () => signal?.aborted === true || over().length > 0);
    if (over().length === 0 && !signal?.aborted) {
      clock.now = Math.max(clock.now, until);
    }
  }
  return over();
}
