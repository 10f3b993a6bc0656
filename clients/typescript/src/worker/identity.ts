import type { Message } from "./compact.js";

/** Returns the message ID that a job had before any replay. */
export function idempotencyKeyOf(message: Pick<Message, "id" | "transactionId" | "headers">): string {
  const { id, transactionId, headers } = message;

  // The header counts only on a replay's copy, because a handler may pass its headers on to other jobs.
  if (!transactionId.startsWith("dlq:")) {
    return id;
  }

  // The broker uses the transaction ID if the headers have no room. Its last part is text that a sender chose.
  const [ownPart = ""] = transactionId.split(":replay-of:", 1);
  const firstId = /:first-id:(.{36})/.exec(ownPart)?.[1];
  return firstId || headers["waggle-first-id"] || id;
}
