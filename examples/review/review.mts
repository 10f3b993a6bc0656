// A document service that undoes, listens and survives deploys. A program runs its worker with `app.worker().run()`.
import { App, SignalTimeoutError } from "waggle/tasks";

type Events = { comment: string; verdict: string };

const DAY_MS = 86_400_000;

export const app = new App("docs");

/** Stands for a payment provider. A step or an undo can run twice, so a real one needs the key. */
export const payments = {
  charge: async (doc: number, _idempotencyKey: string): Promise<string> => `charge-${doc}`,
  refund: async (charge: string): Promise<void> => console.log(`refunded ${charge}`),
};

export const ocr = app.task("ocr", ({ doc, page }: { doc: number; page: number }) => `page ${page} of ${doc}`);

export const review = app.task("review", async ({ doc, pages }: { doc: number; pages: number }, job) => {
  // The refund runs if the job fails for good or is cancelled.
  await job.step("charge", { retries: 3, undo: payments.refund }, () => payments.charge(doc, job.idempotencyKey));

  const jobs = Array.from({ length: pages }, (_, page) => ocr.job({ doc, page }));
  const texts = await job.run("pages", app.flow(jobs));

  // A later deploy added this step. The jobs that were already waiting for a verdict skip it.
  if (await job.patched("with-index")) {
    await job.step("index", () => texts.join(" ").length);
  }

  const until = new Date((await job.now("opened")).getTime() + DAY_MS);
  const comments: string[] = [];
  try {
    for (let n = 0; ; n++) {
      const { topic, value } = await job.receive<Events>(`event-${n}`, ["comment", "verdict"], { until });
      if (topic === "verdict") {
        return { verdict: value, comments };
      }
      comments.push(value);
    }
  } catch (error) {
    if (error instanceof SignalTimeoutError) {
      return { verdict: "expired", comments };
    }
    throw error;
  }
});

/** Starts a document's review, unless one is in progress. */
export function open(doc: number, pages: number): ReturnType<typeof review.submit> {
  return review.submit({ doc, pages }, { unique: `doc-${doc}` });
}

/** Sends a comment or the verdict to a document's review, and reports whether it has one in progress. */
export async function tell(doc: number, topic: keyof Events, text: string): Promise<boolean> {
  const handle = await review.find(`doc-${doc}`);
  await handle?.send(topic, text);
  return handle !== undefined;
}
