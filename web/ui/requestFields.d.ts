export function requestFields(): string[];
