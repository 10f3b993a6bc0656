interface CallOptions {
  timeoutMs?: number;
}
export interface SendOptions extends CallOptions {
  key?: string;
  delayMs?: number;
}
export type Delivery = "key" | "message";
export interface Job {
  id: string;
  attempt: number;
}
export interface Logger {
  warn(text: string): void;
}
export interface Result {
  offset: number;
}
export class Failure extends Error {}
export class Client {
  #open = true;
  private retries = 1;
  static connect(): void {}
  constructor(url: string, logger?: Logger) {}
  send(data: unknown, options?: SendOptions): Promise<{ ids: string[] }[]> {
    throw new Failure();
  }
  work(handler: (job: Job) => void, delivery?: Delivery): void {}
  share(other: Client): this {
    return this;
  }
  seek(to: string): void {}
  close(): void {}
}
