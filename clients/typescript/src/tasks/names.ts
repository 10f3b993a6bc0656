// The names that the clients of all languages share.
import { checkName } from "../check.js";
import { InvalidRequestError } from "../errors.js";

const MAX_NAME_BYTES = 120;

/** The consumer group of every app. */
export const GROUP = "tasks";
/** The header with the task's name. */
export const TASK_HEADER = "waggle-task";
/** The header that the broker gives the jobs of a flow: `ID/STAGE/POSITION`. */
export const FLOW_HEADER = "waggle-flow";

/** Selects one of an app's three queues. With backlogs, they start jobs in the proportion 16:4:1. */
export type Priority = "high" | "normal" | "low";

/** The weights of the priorities in a worker's pool. */
export const WEIGHTS: ReadonlyMap<Priority, number> = new Map([
  ["high", 16],
  ["normal", 4],
  ["low", 1],
]);

/** Refuses anything but a Priority. */
export function checkPriority(priority: Priority): Priority {
  if (!WEIGHTS.has(priority)) {
    throw new InvalidRequestError('priority must be "high", "normal" or "low"');
  }
  return priority;
}

/** Refuses what cannot be the name of an app or task. */
export function checkShortName(what: string, name: string): string {
  checkName(what, name);
  if (Buffer.byteLength(name) > MAX_NAME_BYTES || /[\s\p{Cc}]/u.test(name)) {
    throw new InvalidRequestError(
      `${what} must have 1 to ${MAX_NAME_BYTES} bytes, and no spaces or control characters`,
    );
  }
  return name;
}
