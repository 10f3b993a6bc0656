export function enqueue(queue: string, options?: { schema?: string }): void {}
