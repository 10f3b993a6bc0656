// An empty task on Graphile Worker, set up as https://worker.graphile.org/docs/performance describes.
import { Logger, makeWorkerUtils, run } from "graphile-worker";
import { record } from "./starts.js";

const TASK = "empty";
const SENDER_CONNECTIONS = 16;
const WORKER_CONNECTIONS = 25;
/** The worker claims this many jobs with one statement. */
const LOCAL_QUEUE = 500;

/** The default logger writes a line for each job. */
const logger = new Logger(() => (level, message) => {
  if (level === "error") {
    console.error(message);
  }
});

/** Creates the schema, and returns the sender for main.js. */
export async function connect(connectionString) {
  const utils = await makeWorkerUtils({ connectionString, maxPoolSize: SENDER_CONNECTIONS, logger });
  await utils.migrate();

  return {
    submit: (job) => utils.addJob(TASK, { job }),
    submitMany: (jobs) => utils.addJobs(jobs.map((job) => ({ identifier: TASK, payload: { job } }))),
  };
}

/** Runs jobs until the process is ended. */
export async function work(connectionString, concurrentJobs) {
  const worker = {
    connectionString,
    concurrentJobs,
    maxPoolSize: WORKER_CONNECTIONS,
    localQueue: { size: LOCAL_QUEUE },
    completeJobBatchDelay: 0,
    failJobBatchDelay: 0,
    logger,
  };
  const taskList = { [TASK]: ({ job }) => record(job) };

  const runner = await run({ preset: { worker }, taskList, noHandleSignals: true });
  await runner.promise;
}
