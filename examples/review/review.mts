// A document service that undoes, listens and survives deploys. A program runs its worker with `app.worker().run()`.
import { App } from "waggle/tasks";

type Events = { comment: string; verdict: string };

const DAY_MS = 86_400_000;

export const app = new App("docs");

/** Stands for other systems. A step or an undo can run twice, so a payment provider needs the key. */
export const services = {
  pay: async (doc: number, _idempotencyKey: string): Promise<string> => `charge-${doc}`,
  refund: async (charge: string): Promise<void> => console.log("refunded", charge),
  notifyReviewers: async (doc: number): Promise<void> => console.log("please review document", doc),
};

export const ocr = app.task("ocr", ({ doc, page }: { doc: number; page: number }) => `page ${page} of document ${doc}`);

/** Without a verdict in 24 hours, the job fails. That refunds the charge, as a cancellation does. */
export const review = app.task("review", async ({ doc, page_count }: { doc: number; page_count: number }, job) => {
  await job.step("charge", { retries: 3, undo: services.refund }, () => services.pay(doc, job.idempotencyKey));
  const scans = Array.from({ length: page_count }, (_, page) => ocr.job({ doc, page }));
  const pages = await job.run("pages", app.flow(scans));

  // A deploy added this. Reviews that were already open skip it.
  if (await job.patched("notifications")) {
    await job.step("notify", () => services.notifyReviewers(doc));
  }

  const until = new Date((await job.now("opened")).getTime() + DAY_MS);
  const comments: string[] = [];
  for (let number = 0; ; number++) {
    const { topic, value } = await job.receive<Events>(`event-${number}`, ["comment", "verdict"], { until });
    if (topic === "verdict") {
      return { verdict: value, pages, comments };
    }
    comments.push(value);
  }
});
