// What lets a broker deliver by task. The SDKs of all languages derive the same values.
import { createHash } from "node:crypto";

/** The most tasks that a pop or a registration can name. */
export const MAX_TASKS = 1000;

const DIGEST_LENGTH = 6;
const NO_SCHEDULES = "-".repeat(DIGEST_LENGTH);

/** Returns the `taskDigests` of a worker's pops. With too many tasks there are none, and it receives every task. */
export function taskDigests(tasks: readonly string[]): string | undefined {
  if (tasks.length > MAX_TASKS) {
    return undefined;
  }

  const digests = tasks.map((task) => sha256(task).toString("base64url").slice(0, DIGEST_LENGTH));
  return digests.sort().join("");
}

/** Returns the `scheduleDigests` of a registration. A broker pauses the schedules that no live worker names. */
export function scheduleDigests(tasks: readonly string[]): string | undefined {
  return tasks.length === 0 ? NO_SCHEDULES : taskDigests(tasks);
}

function sha256(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}
