// The recipes of docs/guides/recipes.md, which says how to run them.
import { setTimeout as sleep } from "node:timers/promises";
import { Batch, type BatchEnd, Client, type Job, PreconditionError, Worker, WorkerPool } from "waggle";

type Signup = { user: string; plan: string };
type Page = { book: string; number: number };

const HOUR_MS = 3_600_000;

/** Runs a worker until Ctrl-C. */
function run(worker: Pick<Worker, "run" | "stop">): Promise<void> {
  process.once("SIGINT", () => worker.stop());
  return worker.run();
}

function since(start: number): string {
  return `${((performance.now() - start) / 1000).toFixed(2)}s`;
}

/** Fails a job until it is dead-lettered. The queue and the worker have their default settings. */
async function retries(client: Client): Promise<void> {
  const start = performance.now();
  await client.queue<string>("payouts").send("payout 7");

  function pay(job: Job<string>): void {
    console.log(`attempt ${job.attempt} after ${since(start)}`);
    throw new Error("the bank is down");
  }
  await run(new Worker(client, "payouts", pay, { group: "bank" }));
}

/** Delivers a job a second after it was sent. */
async function delay(client: Client): Promise<void> {
  const start = performance.now();
  await client.queue<string>("cart-reminders").send("cart 7", { delayMs: 1000 });

  function remind(job: Job<string>): void {
    console.log(`reminder for ${job.data} after ${since(start)}`);
  }
  await run(new Worker(client, "cart-reminders", remind, { group: "mailer", delivery: "message" }));
}

/** Moves a delayed job, and then cancels it. */
async function cancel(client: Client): Promise<void> {
  const timers = client.timers<string>("cart-reminders");
  for (const hours of [1, 2]) {
    const { status } = await timers.schedule("cart-8", "cart 8", { delayMs: hours * HOUR_MS });
    console.log(status);
  }
  console.log((await timers.cancel("cart-8")) ? "cancelled" : "absent");
}

/** Sends one transaction ID three times. */
async function unique(client: Client): Promise<void> {
  for (const key of ["ada", "ada", "bob"]) {
    const { status } = await client.queue<number>("invoices").send(42, { key, transactionId: "invoice-42" });
    console.log(`invoice-42 with key ${key}: ${status}`);
  }
}

/** Adds a job for the account, unless one is waiting to start. */
async function requestReindex(client: Client, account: string): Promise<void> {
  try {
    await client
      .transaction()
      .send("reindex", account, { key: account })
      .kvPutIfAbsent("reindex-pending", account, null, { ttlMs: HOUR_MS, required: true })
      .commit();
  } catch (error) {
    if (!(error instanceof PreconditionError)) {
      throw error;
    }
    console.log("already pending:", account);
  }
}

/** Turns a burst of requests into one job. */
async function pending(client: Client): Promise<void> {
  for (const account of ["acme", "acme", "acme"]) {
    await requestReindex(client, account);
  }

  async function reindex(job: Job<string>): Promise<void> {
    // Delete the marker first, so that a change made during the work gets a job of its own.
    await client.kv("reindex-pending").delete(job.data);
    console.log("reindexing", job.data);
  }
  await run(new Worker(client, "reindex", reindex, { group: "indexer" }));
}

/** Serves an urgent queue before one with older jobs. */
async function priorities(client: Client): Promise<void> {
  for (const queue of ["newsletters", "resets"]) {
    await client.queue<string>(queue).sendMany(Array.from({ length: 3 }, () => ({ data: queue })));
  }

  async function send(job: Job<string>): Promise<void> {
    console.log("sending one of the", job.data);
    await sleep(100); // The work.
  }
  const pool = new WorkerPool(client, { concurrency: 1 });
  pool.serve("resets", send, { group: "mailer", delivery: "message", priority: 1 });
  pool.serve("newsletters", send, { group: "mailer", delivery: "message" });
  await run(pool);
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

/** Splits a job into smaller ones. */
async function split(client: Client): Promise<void> {
  await client.queue<string[]>("albums").send(["a.jpg", "b.jpg", "c.jpg"]);

  async function splitAlbum(album: Job<string[]>): Promise<void> {
    const jobs = album.data.map((data, i) => ({ data, transactionId: `${album.transactionId}/${i}` }));
    await client.queue<string>("photos").sendMany(jobs);
  }
  const resize = (photo: Job<string>): void => console.log("resizing", photo.data);

  const pool = new WorkerPool(client);
  pool.serve("albums", splitAlbum, { delivery: "message" });
  pool.serve("photos", resize, { delivery: "message" });
  await run(pool);
}

/** Runs a follow-up job after three others. */
async function afterAllJobs(client: Client): Promise<void> {
  const transaction = client.transaction();
  for (const number of [1, 2, 3]) {
    transaction.send("pages", { book: "book-7", number });
  }
  await new Batch(client, "book-7", "books").start(3, { transaction, timeoutMs: HOUR_MS });

  async function scan(job: Job<Page>): Promise<void> {
    const batch = new Batch(client, job.data.book, "books");
    if (job.data.number === 2) {
      await batch.fail(job, "the page is torn");
    } else {
      console.log("scanned page", job.data.number);
      await batch.finish(job);
    }
  }

  async function bind({ data }: Job<BatchEnd>): Promise<void> {
    const failed = await client.kv<number>("batch").get(`${data.batch}/failed`);
    console.log(`binding ${data.batch}: ${failed?.value ?? 0} failed, timed out: ${data.timedOut}`);
  }

  const pool = new WorkerPool(client);
  pool.serve("pages", scan, { delivery: "message" });
  pool.serve("books", bind, { delivery: "message" });
  await run(pool);
}

const recipes = new Map(
  Object.entries({ retries, delay, cancel, unique, pending, priorities, limits, groups, split, batch: afterAllJobs }),
);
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
