import * as svelte from 'prettier-plugin-svelte';

export default { plugins: [svelte], printWidth: 140, singleQuote: true };
