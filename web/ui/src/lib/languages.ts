export const languages = { en: 'English', ru: 'Русский' } as const;
export type Lang = keyof typeof languages;
