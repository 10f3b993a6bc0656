// The shop's TypeScript worker. It receives only the two tasks that it defines, and never a charge.
import { setTimeout as sleep } from "node:timers/promises";
import { App } from "waggle/tasks";

type Order = { order: number; customer: string };

const app = new App("shop");

app.task("send_receipt", ({ order, customer }: Order) => {
  console.log(`order ${order}: sent the receipt to ${customer}`);
});

// The CRM allows two calls at a time for each customer. The brokers keep to that, however many workers run.
app.task("sync_crm", { limit: { concurrency: 2, by: "customer" } }, async ({ order, customer }: Order) => {
  console.log(`order ${order}: calling the CRM for ${customer}`);
  await sleep(250); // stands for the call
  console.log(`order ${order}: updated the CRM for ${customer}`);
});

const worker = app.worker();
for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => void worker.stop());
}
await worker.run();
