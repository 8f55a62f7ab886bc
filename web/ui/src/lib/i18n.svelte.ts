import { en, type Texts } from '../texts/en';
import { features, type FeatureTexts } from './features';
import { languages, type Lang } from './languages';

export { languages, type Lang };

export function kept(key: string): string | null {
  try {
    return localStorage.getItem(key);
  } catch {
    return null; // storage is switched off
  }
}

export function keep(key: string, value: string): void {
  try {
    localStorage.setItem(key, value);
  } catch {
    // Then the value is lost when the page is closed.
  }
}

class Language {
  lang = $state<Lang>('en');
  texts = $state.raw<Texts>(en);
  /** Texts of features, by their English ones. */
  own = $state.raw(new Map<FeatureTexts, FeatureTexts>());

  async set(lang: Lang): Promise<void> {
    // Only the English texts come with the page.
    if (lang === 'en') {
      this.own = new Map();
      this.texts = en;
    } else {
      const [texts, ...own] = await Promise.all([import('../texts/ru'), ...features.map((f) => f.texts[lang]())]);
      this.own = new Map(features.map((f, i) => [f.texts.en, own[i]!.default]));
      this.texts = texts.ru;
    }
    this.lang = lang;
    document.documentElement.lang = lang;
    keep('lang', lang);
  }

  async begin(): Promise<void> {
    const want = kept('lang') ?? navigator.language.slice(0, 2);
    if (want === 'ru') await this.set('ru').catch(() => {});
  }
}

export const language = new Language();

/** The texts of the present language. */
export function t(): Texts {
  return language.texts;
}

/** The texts of a feature in the present language, by its English ones. */
export function own<T extends FeatureTexts>(english: T): T {
  return (language.own.get(english) ?? english) as T;
}

export type Theme = 'auto' | 'dark' | 'light';

class Look {
  theme = $state<Theme>('auto');
  /** Whether the system prefers dark colours. That may change while the page is open. */
  dark = $state(false);

  constructor() {
    const system = matchMedia('(prefers-color-scheme: dark)');
    this.dark = system.matches;
    system.addEventListener('change', () => (this.dark = system.matches));
    const k = kept('theme');
    if (k === 'dark' || k === 'light') this.set(k);
  }

  set(theme: Theme): void {
    this.theme = theme;
    keep('theme', theme);
    if (theme === 'auto') delete document.documentElement.dataset['theme'];
    else document.documentElement.dataset['theme'] = theme;
  }
}

export const look = new Look();
