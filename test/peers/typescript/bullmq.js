// An empty task on BullMQ with Redis.
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { record } from "./starts.js";

const QUEUE = "bench";
const TASK = "empty";

function open(url) {
  return new Redis(url, { maxRetriesPerRequest: null });
}

/** Returns the sender for main.js. */
export async function connect(url) {
  const queue = new Queue(QUEUE, { connection: open(url), defaultJobOptions: { removeOnComplete: true } });
  await queue.waitUntilReady();

  return {
    submit: (job) => queue.add(TASK, { job }),
    submitMany: (jobs) => queue.addBulk(jobs.map((job) => ({ name: TASK, data: { job } }))),
  };
}

/** Runs jobs until the process is ended. */
export function work(url, concurrency) {
  const worker = new Worker(QUEUE, async ({ data }) => record(data.job), { connection: open(url), concurrency });
  worker.on("error", console.error);
}
