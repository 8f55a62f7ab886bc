import type { en } from './en';

const ru: typeof en = { nav: 'Жалобы' };

export default ru;
