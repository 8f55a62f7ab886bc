// The names of the fields and parameters of the API's requests. The page recognizes them in refusals, and replaces them by labels.
import { readFileSync } from 'node:fs';

export function requestFields() {
  const api = JSON.parse(readFileSync(new URL('../../docs/openapi.json', import.meta.url), 'utf8'));
  const names = new Set();
  const seen = new Set();
  const visit = (node) => {
    if (typeof node !== 'object' || node === null || seen.has(node)) return;
    seen.add(node);
    if (node.$ref) visit(api.components.schemas[node.$ref.split('/').at(-1)]);
    for (const name of Object.keys(node.properties ?? {})) names.add(name);
    Object.values(node).forEach(visit);
  };
  for (const operation of Object.values(api.paths).flatMap(Object.values)) {
    for (const parameter of operation.parameters ?? []) if (parameter.in !== 'header') names.add(parameter.name);
    visit(operation.requestBody);
  }
  return [...names].filter(Boolean).sort();
}
