export { watchDownloads } from './download';
export { explain, refusal } from './notes';
export { showAtFields } from './show';
