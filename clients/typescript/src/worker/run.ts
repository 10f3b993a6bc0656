import type { Call } from "./call.js";
import type { Message } from "./compact.js";
import type { Lease } from "./lease.js";
import type { Delivery, Settings } from "./options.js";

/** Messages of one lease that one slot processes in order: those of a key, those of a partition, or a single one. */
export interface Run {
  readonly lease: Lease;
  /** What only one handler may work on at a time. It includes the group. */
  readonly subject: string;
  /** The messages that are not finished yet. */
  readonly messages: Message[];
  /** When the worker received the run, by the monotonic clock. */
  readonly receivedAt: number;
  /** Set if the lease may no longer hold the subject, because an ack was refused. The run must not move on. */
  isRefused: boolean;
  /** With partition delivery, how many of its messages a transaction has completed, which makes their acks needless. */
  completedByTransaction: number;
  /** How many of its messages are finished. */
  finished: number;
  /** The call that the run waits for. */
  call: Pick<Call<never>, "abortAndAbandon"> | undefined;
  /** The message that is handed back with the later ones instead of started; see firstDeferred. */
  deferred?: Message | undefined;
}

/** Divides the messages of a lease into runs. */
export function runsOf(lease: Lease, messages: readonly Message[], { group, delivery }: Settings): Run[] {
  const receivedAt = performance.now();
  const runs = new Map<string, Run>();

  for (const message of messages) {
    const subject = `${group}\0${subjectOf(message, delivery)}`;
    const run = runs.get(subject);
    if (run === undefined) {
      runs.set(subject, newRun(lease, subject, message, receivedAt));
    } else {
      run.messages.push(message);
    }
  }

  if (delivery === "partition") {
    for (const run of runs.values()) {
      run.deferred = firstDeferred(run.messages);
    }
  }
  return [...runs.values()];
}

function newRun(lease: Lease, subject: string, first: Message, receivedAt: number): Run {
  const messages = [first];
  return {
    lease,
    subject,
    messages,
    receivedAt,
    isRefused: false,
    completedByTransaction: 0,
    finished: 0,
    call: undefined,
  };
}

/**
 * Returns the message after the first one whose transaction ID occurs again. A partition's ack names only that ID, so
 * if it were repeated or overtaken, it would settle another message. Handing back ends the lease together with it.
 */
function firstDeferred(messages: readonly Message[]): Message | undefined {
  const lastIndex = new Map(messages.map((message, i) => [message.transactionId, i]));
  const repeated = messages.findIndex((message, i) => lastIndex.get(message.transactionId) !== i);
  return repeated < 0 ? undefined : messages[repeated + 1];
}

/** Reports whether later messages may be waiting for this one's ack. */
export function isOrdered(message: Message, delivery: Delivery): boolean {
  return delivery === "partition" || (delivery === "key" && message.orderingKey !== undefined);
}

function subjectOf(message: Message, delivery: Delivery): string {
  if (delivery === "partition") {
    return message.partitionId;
  }
  if (isOrdered(message, delivery)) {
    return `${message.partitionId} key ${message.orderingKey}`;
  }
  return `${message.partitionId} offset ${message.offset}`;
}
