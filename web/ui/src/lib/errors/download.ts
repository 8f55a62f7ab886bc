// Downloads the files that links name. The browser would say nothing on the page if the node refused one.
import { errorTexts } from '../../texts/errors';
import { ApiError, readAnswer } from '../api';
import { saveFile } from '../csv';
import { plain } from '../said';
import { explainError, ui } from '../ui.svelte';

/** A file that is known to be larger, in bytes, is left to the browser, which writes it to the disk as it arrives and shows its progress. */
const maxBuffered = 256 * 2 ** 20;

/** After how many ms a message says that a download is running. */
const slowMs = 1_000;

async function fetchFile(url: string, name: string): Promise<void> {
  const res = await fetch(url, { cache: 'no-store' });
  if (!res.ok) readAnswer(url, res.status, res.headers.get('Retry-After'), await res.text(), res.headers.get('Content-Type'));
  name ||= /filename="([^"]+)"/.exec(res.headers.get('Content-Disposition') ?? '')?.[1] ?? '';
  if (Number(res.headers.get('Content-Length')) > maxBuffered) {
    void res.body?.cancel();
    Object.assign(document.createElement('a'), { href: url, download: name }).click();
    return;
  }
  const file = await res.blob();
  saveFile(name, file, file.type);
}

async function download(link: HTMLAnchorElement): Promise<void> {
  const texts = errorTexts();
  link.setAttribute('aria-busy', 'true');
  const slow = setTimeout(() => ui.say(texts.downloading), slowMs);
  try {
    await fetchFile(link.href, link.download);
  } catch (e) {
    const { title, todo, fields } = e instanceof ApiError ? explainError(e) : { title: texts.interrupted, todo: '', fields: [] };
    ui.say(plain([texts.notDownloaded, title, ...fields, todo].join(' ')), 'bad');
  }
  clearTimeout(slow);
  link.removeAttribute('aria-busy');
}

/** Takes over every link with the attribute download that leads to the API. */
export function watchDownloads(): void {
  document.addEventListener('click', (e) => {
    const link = e.target instanceof Element ? e.target.closest<HTMLAnchorElement>('a[download]') : null;
    if (!link?.href.startsWith(`${location.origin}/v1/`)) return;
    e.preventDefault();
    if (!link.hasAttribute('aria-busy')) void download(link);
  });
}
