import type { BlockForm } from './blockForm';
import { findTargets, asTarget } from './find';
import { t } from './i18n.svelte';
import type { IconName } from './icons';
import { mayVisit, places, title } from './pages';
import { recipes, type Recipe } from './recipes';
import { router } from './router.svelte';
import { fleet } from './state.svelte';
import { parseTime } from './typedTime.svelte';
import { ui } from './ui.svelte';

/** A page or an action that the search field lists above the hits. */
export interface Command {
  icon: IconName;
  name: string;
  hint: string;
  run: () => void;
}

const verbs = ['block', 'заблокировать'];
/** Words that people type for each recipe. */
const words: Record<string, string[]> = { mail: ['mail', 'spam', 'почта'], abuse: ['abuse'], unpaid: ['unpaid'], attack: ['attack', 'атака'] };

/** Splits "guest3 mail 1d" into a recipe and the other words: a name, and perhaps a time. */
function readOrder(text: string): { recipe: Recipe | undefined; rest: string[] } {
  const all = text.split(/\s+/).filter(Boolean);
  const meant = all.map((word, i) => (i > 0 ? recipes().find((r) => words[r.id]?.includes(word.toLowerCase())) : undefined));
  const at = meant.findLastIndex(Boolean);
  return { recipe: meant[at], rest: all.filter((_, i) => i !== at) };
}

/** "2 days" and "until friday" are the end of a block. Any other text goes into the start, which shows if it is not understood. */
async function timeFields(text: string): Promise<Partial<BlockForm>> {
  if (!text) return {};
  const end = text.replace(/^(for|until|на|до) /i, '');
  return end !== text || (await parseTime(text)).duration ? { end } : { start: text };
}

/** Opens the block dialog, filled in. The name is the longest beginning of the text that matches something, and the rest is a time. */
async function order(text: string): Promise<void> {
  const { recipe, rest } = readOrder(text);
  try {
    for (let length = rest.length; length > 0; length--) {
      const { hits: [hit], note } = await findTargets(rest.slice(0, length).join(' '));
      if (length > 1 && (note || !hit)) continue;
      const fill = { ...recipe?.fill, ...(await timeFields(rest.slice(length).join(' '))) };
      return ui.openBlock((hit && asTarget(hit)) ?? undefined, hit?.name, fill);
    }
  } catch (e) {
    ui.fail(e);
  }
}

/** The pages and actions that fit a text. */
export function commandsFor(text: string): Command[] {
  const q = text.trim().toLowerCase();
  if (!q) return [];
  const [verb = '', ...rest] = q.split(/\s+/);
  const out: Command[] = [];
  if (verb.length > 1 && verbs.some((v) => v.startsWith(verb)) && fleet.sees(fleet.blockScope)) {
    const what = text.trim().slice(verb.length).trim();
    const { recipe, rest: subject } = readOrder(what);
    const name = `${t().block.open} ${subject.join(' ')}`.trim();
    out.push({ icon: 'ban', name, hint: recipe?.name ?? '', run: () => (rest.length ? void order(what) : ui.openBlock()) });
  }
  if (rest.length) return out;
  const pages = places.filter((p) => mayVisit(p.scope) && title(p.nav).toLowerCase().startsWith(q));
  return [...out, ...pages.map((p): Command => ({ icon: p.icon, name: title(p.nav), hint: t().search.page, run: () => router.go(p.to) }))];
}
