// The TypeScript SDK with its default options, which include key delivery.
import { Client, Worker } from "../../../clients/typescript/dist/index.js";

/** Returns the system for main.js. Each broker has one client, and a share of the producers and workers. */
export function connect({ urls, queues, workers, group }) {
  const clients = urls.map((url) => new Client({ urls: url }));
  const started = [];

  return {
    send(producer, name, items) {
      const queue = clients[producer % clients.length].queue(name);
      const [{ data, key }] = items;
      return items.length === 1 ? queue.send(data, { key }) : queue.sendMany(items);
    },

    prepare() {},

    work(concurrency, handle) {
      for (const name of queues) {
        for (let i = 0; i < workers; i++) {
          const worker = new Worker(clients[i % clients.length], name, handle, { group, concurrency });
          started.push(worker);
          void worker.run();
        }
      }
    },

    stop: () => Promise.all(started.splice(0).map((worker) => worker.stop())),
  };
}
