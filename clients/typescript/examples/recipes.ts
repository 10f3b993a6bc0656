// The recipes of docs/guides/jobs.md, which says how to run them.
import { setTimeout as sleep } from "node:timers/promises";
import { Client, type Job, Worker, WorkerPool } from "waggle";

type Signup = { user: string; plan: string };

/** Runs a worker until Ctrl-C. */
function run(worker: Pick<Worker, "run" | "stop">): Promise<void> {
  process.once("SIGINT", () => worker.stop());
  return worker.run();
}

function since(start: number): string {
  return `${((performance.now() - start) / 1000).toFixed(2)}s`;
}

/** Limits the rate and the concurrency of a whole group. */
async function limits(client: Client): Promise<void> {
  const calls = client.queue<number>("calls");
  await calls.sendMany(Array.from({ length: 8 }, (_, data) => ({ data })));

  const start = performance.now();
  await calls.configureGroup({ group: "crm", delivery: "message", ratePerSecond: 4, maxInFlight: 2 });

  async function call(): Promise<void> {
    console.log(`calling after ${since(start)}`);
    await sleep(200); // The work.
  }
  await run(new Worker(client, "calls", call, { group: "crm", delivery: "message" }));
}

/** Delivers each event to two groups, one of which has a filter. */
async function groups(client: Client): Promise<void> {
  const signups = client.queue<Signup>("signups");
  await signups.send({ user: "ada", plan: "free" }, { key: "ada" });
  await signups.send({ user: "bob", plan: "team" }, { key: "bob" });

  const welcome = (job: Job<Signup>): void => console.log("welcome got", job.data.user);
  const sell = (job: Job<Signup>): void => console.log("sales got", job.data.user);

  const pool = new WorkerPool(client);
  pool.serve("signups", welcome, { group: "welcome" });
  pool.serve("signups", sell, { group: "sales", filter: '@.payload.plan == "team"' });
  await run(pool);
}

const recipes = new Map(Object.entries({ limits, groups }));
const recipe = recipes.get(process.argv[2] ?? "");
if (recipe === undefined) {
  console.error("name one recipe of", ...recipes.keys());
  process.exit(1);
}

const client = new Client({ urls: process.env.WAGGLE_URL ?? "http://127.0.0.1:6632" });
try {
  await recipe(client);
} finally {
  await client.close();
}
