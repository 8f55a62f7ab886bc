import { language } from '../lib/i18n.svelte';

export const searchedPartly = (rows: string): string =>
  ({
    en: `Whole names were searched in all rows, and other words only in the first ${rows}.`,
    ru: `По полным именам проверены все строки, а по другим словам — только первые ${rows}.`,
  })[language.lang];
