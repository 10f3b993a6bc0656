export function enqueue(queue: string, options?: { renamed?: string }): void {}
