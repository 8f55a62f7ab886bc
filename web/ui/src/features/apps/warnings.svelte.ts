// The warnings in the answer to the last change of an app. Its page shows them, because later answers no longer have them.
import type { AppStatus, AppWarning } from '../../lib/types';

let last = $state.raw<AppStatus | null>(null);

export function rememberWarnings(answer: AppStatus) {
  last = answer;
}

/** Returns the lasting warnings of an app, and those of the change that has made its present version. */
export function warningsOf(app: AppStatus): AppWarning[] {
  const lasting = app.warnings ?? [];
  const recent = last?.name === app.name && last.version === app.version ? (last.warnings ?? []) : [];
  return [...recent.filter((w) => !lasting.some((other) => other.code === w.code)), ...lasting];
}
