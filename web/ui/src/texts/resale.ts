// The texts about a block that ends on resale. They are loaded with the block's page, so that the first page stays small.
import { language, type Lang } from '../lib/i18n.svelte';

const en = { term: 'Ends by itself', when: 'when billing reports that another client has the address' };

const ru: typeof en = { term: 'Закончится сама', when: 'когда биллинг сообщит, что адрес у другого клиента' };

const all: Record<Lang, typeof en> = { en, ru };

/** The texts in the present language. */
export const resaleTexts = () => all[language.lang];
