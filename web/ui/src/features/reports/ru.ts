import type { en } from './en';

const ru: typeof en = { nav: 'Жалобы', fields: { keep_days: 'Дни' } };

export default ru;
