// The partitions of jobs without a key. The SDKs of all languages derive the same names.
import { createHash } from "node:crypto";
import type { RawJson } from "../json.js";
import { type TaskLimit, textOf, valuesOf } from "./limit.js";

const VALUE_PARTITIONS = 64;
/** How many jobs with one value go to the partitions that values share. */
const BULK_JOBS = 500;
const BULK_BYTES = 8;
const MAX_COUNTS = 10_000;

/** The jobs that this process has sent, by app, task and values. */
const counts = new Map<string, number>();

/**
 * Counts a job, and returns its partition. A broker need not read that while the task is held. A value with many jobs
 * gets a partition of its own, so that its backlog delays no other. The salt keeps a name from revealing the value.
 */
export function nextPartition(
  app: string,
  task: { readonly name: string; readonly limits: readonly TaskLimit[] },
  payload: RawJson,
  salt: string,
): string {
  const byValue = task.limits.filter(({ by }) => by !== undefined);
  if (byValue.length === 0) {
    return `task:${task.name}`;
  }

  const texts = valuesOf(byValue, payload).map(textOf);
  const sum = createHash("sha256").update(salt).update(texts.join("\n")).digest();
  const token = sum.toString("hex", 0, BULK_BYTES);

  if (count(`${app}\n${task.name}\n${token}`) > BULK_JOBS) {
    return `task=${token}:${task.name}`;
  }
  return `task.${sum.readUInt8(0) % VALUE_PARTITIONS}:${task.name}`;
}

/** Adds one to a count, and returns it. */
function count(key: string): number {
  const sent = (counts.get(key) ?? 0) + 1;
  if (sent === 1 && counts.size >= MAX_COUNTS) {
    counts.clear();
  }

  counts.set(key, sent);
  return sent;
}
