// One process of the benchmark of tasks: `main.js MODULE sender` or `main.js MODULE worker HANDLERS`.
//
// A sender writes an empty line once it is ready. It then reads orders, and writes a receipt for each; see
// ../taskrun.go. A worker reports through starts.js. The variable BENCH_URL has the address of the server.
//
// A system's module has `work`, and `connect`, which returns the functions `submit` and `submitMany`.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "./starts.js";

/** The number of jobs in a call of submitMany. */
const BATCH = 100;

/** Runs the order one batch at a time. */
async function submitInBulk(sender, { first, count }) {
  for (let done = 0; done < count; done += BATCH) {
    const length = Math.min(BATCH, count - done);
    await sender.submitMany(Array.from({ length }, (_, index) => first + done + index));
  }
}

/** Runs the order in concurrent loops. If it has an interval, returns the time at which each submit began. */
async function submitSingly(sender, { first, count, submitters, intervalNanos }) {
  const start = now();
  const submits = [];

  async function submitShare(submitter) {
    for (let index = submitter; index < count; index += submitters) {
      if (intervalNanos > 0) {
        await sleep(Math.max(start + index * intervalNanos - now(), 0) / 1e6);
        submits.push(now());
      }
      await sender.submit(first + index);
    }
  }

  await Promise.all(Array.from({ length: submitters }, (_, submitter) => submitShare(submitter)));
  return submits;
}

/** Runs orders until the input ends. */
async function send(sender) {
  console.log();
  for await (const line of createInterface(process.stdin)) {
    const order = JSON.parse(line);
    const submit = order.mode === "bulk" ? submitInBulk : submitSingly;

    const start = now();
    const submitNanos = await submit(sender, order);
    console.log(JSON.stringify({ elapsedNanos: now() - start, submitNanos }));
  }
  process.exit();
}

const [module, role, handlers] = process.argv.slice(2);
const system = await import(`./${module}.js`);
if (role === "worker") {
  await system.work(process.env.BENCH_URL, Number(handlers));
} else {
  await send(await system.connect(process.env.BENCH_URL));
}
