export { Client } from "./client.js";
export type { Delivery, Failure, Job, Logger, SendOptions } from "./client.js";
