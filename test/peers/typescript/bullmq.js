// BullMQ on PostgreSQL, set up as https://docs.bullmq.io/guide/postgresql describes. It has no ordering by key.
//
// Completed jobs are kept, as by default, because the audit counts them. No system deletes jobs during a measurement.
import { createPostgresBackend, runMigrations, withBackend } from "bullmq";
import pg from "pg";

const { Queue, Worker } = withBackend(createPostgresBackend);

/** As many as River gets. */
const QUERY_CONNECTIONS = 24;

/**
 * Returns a pool for all queues and workers, since a pool each would exceed max_connections. As with BullMQ's own
 * pools, LISTEN has separate connections. Otherwise starting workers would take away those that are warmed up.
 */
function sharedPool(connectionString, listeners) {
  const config = { connectionString, options: "-c search_path=bullmq", idleTimeoutMillis: 0, keepAlive: true };
  const queries = new pg.Pool({ ...config, max: QUERY_CONNECTIONS });

  const pool = new pg.Pool({ ...config, max: listeners + 1 });
  pool.query = queries.query.bind(queries);
  return pool.setMaxListeners(0);
}

/** Returns the system for main.js. */
export async function connect({ urls, queues, workers }) {
  const connection = sharedPool(urls[0], queues.length * workers);
  const migrator = await connection.connect();
  await runMigrations(migrator);
  migrator.release();

  const producers = new Map(queues.map((name) => [name, new Queue(name, { connection })]));
  const started = [];
  let isWarmingUp = true;

  // This gives the planner the statistics that autovacuum would provide on a database that has run for longer.
  const analyze = () => connection.query("vacuum analyze job, event, meta");

  return {
    send(_producer, name, items) {
      const queue = producers.get(name);
      if (items.length === 1) {
        return queue.add("job", items[0].data);
      }
      return queue.addBulk(items.map(({ data }) => ({ name: "job", data })));
    },

    prepare: analyze,

    work(concurrency, handle) {
      for (const name of queues) {
        for (let i = 0; i < workers; i++) {
          started.push(new Worker(name, handle, { connection, concurrency }).on("error", console.error));
        }
      }
    },

    async stop() {
      await Promise.all(started.splice(0).map((worker) => worker.close()));

      // The planner would otherwise take the jobs of the warm-up for waiting ones.
      if (isWarmingUp) {
        isWarmingUp = false;
        await analyze();
      }
    },
  };
}
