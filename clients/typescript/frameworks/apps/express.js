// A server that sends jobs from a route, and works them in the same process.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import express from "express";
import { Client, Worker } from "waggle";

const client = new Client({ urls: process.env.WAGGLE_URL });
const orders = client.queue(process.env.QUEUE);

const app = express();
app.post("/orders/:id", async (request, response) => {
  await orders.send({ id: request.params.id });
  response.sendStatus(202);
});
const server = app.listen(0, "127.0.0.1", () => console.log(`listening ${server.address().port}`));
const closed = once(server, "close");

async function ship(job) {
  console.log(`started ${job.data.id}`);
  await sleep(100);
  console.log(`shipped ${job.data.id}`);
}

const worker = new Worker(client, orders.name, ship, { group: "shipping", concurrency: 4 });
process.once("SIGTERM", () => {
  server.close();
  void worker.stop();
});

await Promise.all([worker.run(), closed]);
await client.close();
