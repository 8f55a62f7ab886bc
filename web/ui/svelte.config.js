import { vitePreprocess } from '@sveltejs/vite-plugin-svelte';

// Svelte 5 has deprecated class: directives and {@const} tags, but still supports them. Many templates use them.
const deprecated = ['class_directive_deprecated', 'const_tag_deprecated'];

export default {
  preprocess: vitePreprocess({ style: false }),
  compilerOptions: { warningFilter: (warning) => !deprecated.includes(warning.code) },
};
