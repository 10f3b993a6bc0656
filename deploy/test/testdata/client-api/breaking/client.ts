interface CallOptions {
  renamed?: number;
}
export interface SendOptions extends CallOptions {
  key: string;
  delayMs?: number;
}
export type Delivery = "key" | "renamed";
export interface Job {
  id: string;
}
export interface Logger {
  warn(text: string): void;
  debug(text: string): void;
}
export interface Result {
  offset: number;
}
export class Failure extends Error {}
export class Client {
  #open = true;
  private retries = 1;
  constructor(url: string, logger: Logger) {}
  send(data: unknown, options?: SendOptions): Promise<{ renamed: string[] }[]> {
    throw new Failure();
  }
  work(handler: (job: Job) => void, delivery?: Delivery): void {}
  share(): this {
    return this;
  }
  seek(to: string, partition: string): void {}
  private close(): void {}
}
