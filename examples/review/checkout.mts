// A checkout that continues where it stopped. A program runs its worker with `await app.worker().run()`.
import { App } from "waggle/tasks";

type Paid = { ok: boolean };

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

export const app = new App("shop");

/** Charges the card. A step can run twice, so a payment provider needs the key. */
async function pay(order: number, _idempotencyKey: string): Promise<string> {
  return `charge-${order}`;
}

export const ship = app.task("ship", ({ order, charge, paid }: { order: number; charge: string; paid: Paid }) =>
  paid.ok ? `shipped order ${order} (${charge})` : `order ${order} was declined`,
);

// The payment provider's webhook calls app.signal("paid:1234", { ok: true }).
export const checkout = app.task("checkout", async ({ order }: { order: number }, job) => {
  const charge = await job.step("charge", () => pay(order, job.idempotencyKey));
  const paid = await job.waitFor<Paid>(`paid:${order}`, { timeoutMs: HOUR_MS });
  await job.sleep("cooling-off", 14 * DAY_MS);
  return job.run("ship", ship.job({ order, charge, paid }));
});
