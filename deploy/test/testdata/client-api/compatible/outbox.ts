export function enqueue(renamed: string, options?: { schema?: string } | { table: string }): void {}
