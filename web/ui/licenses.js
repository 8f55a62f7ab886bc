import { readdirSync, readFileSync, writeFileSync } from 'node:fs';

/**
 * Returns a plugin that writes the licences of the bundled packages to a file. Releases include that file, and are built without npm.
 * @param {string} file
 * @returns {import('vite').Plugin}
 */
export function licenses(file) {
  return {
    name: 'licenses',
    generateBundle(_, bundle) {
      const modules = Object.values(bundle).flatMap((chunk) => (chunk.type === 'chunk' ? chunk.moduleIds : chunk.originalFileNames));
      const names = modules.flatMap((id) => /^\0(vite)\//.exec(id)?.[1] ?? /node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(id)?.[1] ?? []);
      const sections = [...new Set(names)].sort().flatMap((name) => {
        const files = readdirSync(`node_modules/${name}`).filter((f) => /^(licen[cs]e|notice)/i.test(f));
        if (files.length === 0) this.error(`${name} has no licence file`);
        return files.sort().map((f) => {
          // Only a helper of Vite itself is in the page, and none of the packages that its file goes on to list.
          const [text] = readFileSync(`node_modules/${name}/${f}`, 'utf8').split('\n# Licenses of bundled dependencies');
          return `\n\n======== ${name}, in the web page: ${f}\n\n${text}`;
        });
      });
      writeFileSync(file, sections.join('').replaceAll('\r\n', '\n'));
    },
  };
}
